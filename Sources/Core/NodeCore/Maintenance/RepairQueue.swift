import Primitives

/// Missing chunks that wait to be fetched, with limits on concurrency and bandwidth.
struct RepairQueue {
    /// Batches in flight. Between regions a batch waits for round trips, not for bandwidth.
    private static let batchLimit = 4

    /// Chunks that do not fit are found again by the next round.
    private var missing = BoundedQueue<(group: GroupID, chunk: ChunkReference)>(capacity: 65_536)
    private var batchesInFlight = 0
    private var nextBatchAt = Instant.zero

    var hasWaiting: Bool { !missing.isEmpty }
    var isIdle: Bool { missing.isEmpty && batchesInFlight == 0 }

    mutating func add(_ chunks: [ChunkReference], of group: GroupID) { for chunk in chunks where !missing.push((group, chunk)) { break } }

    /// The next chunks of one group, if the limits allow another batch.
    mutating func beginBatch(bytesPerSecond: UInt64, now: Instant) -> (group: GroupID, chunks: [ChunkReference])? {
        guard batchesInFlight < Self.batchLimit, nextBatchAt <= now, let first = missing.first else { return nil }
        var batch: [ChunkReference] = []
        var bytes: UInt64 = 0
        while batch.count < 64, let next = missing.first, next.group == first.group, bytes < 8 << 20 {
            _ = missing.pop()
            batch.append(next.chunk)
            bytes += UInt64(next.chunk.length)
        }
        batchesInFlight += 1
        nextBatchAt = now + .microseconds(Int64(bytes * 1_000_000 / max(1, bytesPerSecond)))
        return (first.group, batch)
    }

    /// Takes bandwidth for a fetch outside this queue, and returns when it may begin. Nil if that would be after `latest`.
    mutating func reserve(_ bytes: UInt64, bytesPerSecond: UInt64, now: Instant, latest: Instant) -> Instant? {
        let start = max(now, nextBatchAt)
        guard start <= latest else { return nil }
        nextBatchAt = start + .microseconds(Int64(bytes * 1_000_000 / max(1, bytesPerSecond)))
        return start
    }

    mutating func endBatch() { batchesInFlight -= 1 }
}
