import Primitives
import Synchronization

/// Decides when a chunk is worth loading into the cache: once the reads that bypassed the cache have cost twice as much as that would.
final class CacheAdmission: Sendable {
    private static let chunksMax = 4_096
    /// A shorter read costs about as much as one of this many bytes.
    private static let readBytesMin = 32 << 10

    /// Bytes read from each of the most recently read chunks.
    private let costs = Mutex(LRUTable<ChunkID, Int>())

    /// Counts a read of `bytes` that has missed the cache.
    func admits(_ chunk: ChunkReference, reading bytes: Int) -> Bool {
        costs.withLock { costs in
            let cost = costs.remove(chunk.id) ?? 0
            guard cost < 2 * Int(chunk.length) else { return true }
            costs.insert(chunk.id, cost + max(bytes, Self.readBytesMin))
            if costs.count > Self.chunksMax, let oldest = costs.oldest { costs.remove(oldest.key) }
            return false
        }
    }
}
