package import Chunks
package import Primitives

/// Stores a stream of bytes: feed it in any pieces, then `finish` for the extents of the file.
///
/// The feeding thread finds the cuts; the store's workers take a few chunks at a time, which are hashed and appended faster
/// together, and look them up and compress them; one sync at the end makes all of it durable. At most `ingestBytes` are in
/// flight: a feed that is faster than the disk waits. One thread feeds at a time.
///
/// Bytes stay in the request buffer that brought them. They are copied only where a chunk spans two buffers or the write is short.
package final class ChunkIngest: @unchecked Sendable {
    /// Of a long stream the beginning alone stays in the cache: it must not drive out all that others read.
    private static let keptBytes: UInt64 = 32 << 20
    /// Shorter feeds are copied together: each would keep alive whatever it came in.
    private static let shortFeed = 64 << 10

    /// A chunk as it was fed.
    private struct Cut: Sendable {
        let slot: Int
        let offset: UInt64
        let parts: [SharedBytes]
        let count: Int
    }

    private let store: ChunkStore
    private let start: UInt64
    /// What lies before this offset stays in the store's cache.
    private let keptEnd: UInt64
    private let monitor = Monitor()
    private var chunker: Chunker

    // Touched by the feeding thread only.
    /// Of the chunk under way; `gathered` comes behind them.
    private var parts: [SharedBytes] = []
    private var gathered: [UInt8] = []
    private var offset: UInt64
    private var isFinished = false

    // Guarded by the monitor.
    private var waiting: [Cut] = []
    /// The workers have a job of this stream that none has begun. It takes what waits then.
    private var isCalled = false
    /// Bytes that wait or are being stored.
    private var flying = 0
    /// What the cache has been lent.
    private var lent: [ChunkID] = []
    private var results: [Extent?] = []
    private var ticket = StageTicket.durable
    private var failure: StorageError?
    private var newBytes: UInt64 = 0
    private var mayUseReserve = false

    /// `offset` is where the stream begins in its file; `keeps`, whether its bytes stay in the store's cache, for whoever reads them soon.
    package init(_ store: ChunkStore, policy: ChunkPolicy = .standard, offset: UInt64 = 0, keeps: Bool = false) {
        self.store = store
        start = offset
        keptEnd = keeps ? offset + Self.keptBytes : 0
        self.offset = offset
        chunker = Chunker(policy)
    }

    deinit { store.cache.giveBack(lent) }

    /// Whether the chunks that are stored from now on may use the disk's reserve.
    package var usesReserve: Bool {
        get { monitor.withLock { mayUseReserve } }
        set { monitor.withLock { mayUseReserve = newValue } }
    }

    /// Takes bytes in; waits where too much is in flight. Throws what went wrong with earlier ones.
    package func feed(_ bytes: SharedBytes) throws(StorageError) {
        precondition(!isFinished, "an ingest that has finished takes no bytes")
        var rest = bytes
        while rest.count > 0 {
            let end = rest.withMemory { chunker.next(in: $0) }
            let taken = rest[0..<(end ?? rest.count)]
            rest = rest[taken.count..<rest.count]
            if bytes.count < Self.shortFeed {
                taken.withMemory { gathered += $0 }
            } else {
                endGathering()
                parts.append(taken)
            }
            if end != nil { try endChunk() }
        }
    }

    package func feed(_ bytes: [UInt8]) throws(StorageError) { try feed(SharedBytes(bytes)) }

    /// The next byte lies at this offset of the file: the chunk under way ends here.
    package func seek(to offset: UInt64) throws(StorageError) {
        if chunker.finish() > 0 { try endChunk() }
        self.offset = offset
    }

    /// Stores the last chunk and waits until all are durable: the extents, in order, without gaps but
    /// those of `seek`.
    package func finish() throws(StorageError) -> [Extent] {
        let stored = try end()
        try store.sync(through: stored.ticket)
        keepStored()
        return stored.extents
    }

    /// The same without the sync: they are durable when the store has synced through the ticket. `keepStored` is left to the caller.
    package func end() throws(StorageError) -> (extents: [Extent], ticket: StageTicket) {
        precondition(!isFinished, "an ingest finishes once")
        isFinished = true
        if chunker.finish() > 0 { cut() }
        // Who waits for the last chunks need not wake another thread for them.
        while let cuts = monitor.withLock({ take(isLast: true) }) { work(cuts) }
        monitor.lock()
        while flying > 0 { monitor.wait() }
        let (failure, ticket, results) = (failure, ticket, results)
        monitor.unlock()
        if let failure { throw failure }
        return (results.map { $0! }, ticket)
    }

    /// Stops early. What was stored stays without a name until garbage collection removes it.
    package func cancel() {
        isFinished = true
        monitor.lock()
        flying -= waiting.reduce(0) { $0 + $1.count }
        waiting = []
        while flying > 0 { monitor.wait() }
        monitor.unlock()
        store.cache.giveBack(takeLent())
    }

    /// Chunks that have been stored so far; nothing names them yet. Waits for the batches that workers hold, so that the list has
    /// every chunk on which the stream already relies. Call it from the feeding thread.
    package var storedChunks: [ChunkID] {
        monitor.lock()
        defer { monitor.unlock() }
        while flying > waiting.reduce(0, { $0 + $1.count }) { monitor.wait() }
        return results.compactMap { $0?.chunk.id }
    }

    /// Raw bytes that were new to the store, so far.
    package var newByteCount: UInt64 { monitor.withLock { newBytes } }

    /// Has the cache copy what it has been lent, on a thread of the store: for a moment when nobody waits.
    package func keepStored() {
        let ids = takeLent()
        if !ids.isEmpty { _ = store.keeper.submit { [cache = store.cache] in cache.adopt(ids) } }
    }

    private func takeLent() -> [ChunkID] {
        monitor.withLock {
            defer { lent = [] }
            return lent
        }
    }

    // MARK: The feeding thread

    private func endGathering() {
        guard !gathered.isEmpty else { return }
        parts.append(SharedBytes(gathered))
        gathered = []
    }

    private func cut() {
        endGathering()
        let count = parts.byteCount
        monitor.withLock {
            waiting.append(Cut(slot: results.count, offset: offset, parts: parts, count: count))
            results.append(nil)
            flying += count
        }
        parts = []
        offset += UInt64(count)
    }

    private func endChunk() throws(StorageError) {
        cut()
        callWorker()
        try monitor.withLock { () throws(StorageError) in
            // A chunk that waits alone is taken by nobody.
            while flying > store.options.ingestBytes, waiting.count > 1 || flying > waiting.last?.count ?? 0, failure == nil {
                monitor.wait()
            }
            if let failure { throw failure }
        }
    }

    // MARK: Workers

    /// Whether enough chunks wait for a worker. Long chunks would stop the feed before they fill a batch. The monitor must be held.
    private var hasBatch: Bool {
        waiting.count >= store.options.ingestBatch.lowerBound
            || waiting.count > 1 && waiting.reduce(0) { $0 + $1.count } >= store.options.ingestBytes / 2
    }

    /// Where a batch waits for which none has been called.
    private func callWorker() {
        let isDue = monitor.withLock {
            guard hasBatch, !isCalled else { return false }
            isCalled = true
            return true
        }
        guard isDue, !store.workers.submit({ self.job() }) else { return }
        monitor.withLock {
            if failure == nil { failure = .closed(path: store.directory) }
            monitor.broadcast()
        }
    }

    /// One batch, so that other streams have their turns.
    private func job() {
        let cuts = monitor.withLock {
            isCalled = false
            return take(isLast: false)
        }
        guard let cuts else { return }
        callWorker()
        work(cuts)
    }

    /// A worker's share of what waits. `isLast`: no more will come. The monitor must be held.
    private func take(isLast: Bool) -> [Cut]? {
        guard isLast ? !waiting.isEmpty : hasBatch else { return nil }
        let batch = store.options.ingestBatch
        var share = min(max(waiting.count / store.options.workers, batch.lowerBound), batch.upperBound, waiting.count)
        // The last one of all is not worth an append of its own.
        if isLast, waiting.count == share + 1 { share += 1 }
        defer { waiting.removeFirst(share) }
        return Array(waiting[..<share])
    }

    private func work(_ cuts: [Cut]) {
        if let failure = monitor.withLock({ failure }) { return land(cuts, .failure(failure)) }
        let bytes = cuts.map { $0.parts.count > 1 ? SharedBytes($0.parts.joined()) : $0.parts[0] }
        let last = cuts[cuts.count - 1]
        let isLong = store.options.directBytes.map { last.offset + UInt64(last.count) >= start + $0 } ?? false
        let mayBeDirect = isLong && last.offset < keptEnd
        let outcome = Result { () throws(StorageError) in try store.stage(bytes, mayBeDirect: mayBeDirect, usingReserve: usesReserve) }
        if case .success(let staged) = outcome {
            for (cut, chunk) in zip(cuts, staged) where cut.offset < keptEnd {
                store.cache.lend(chunk.reference.id, cut.parts)
                monitor.withLock { lent.append(chunk.reference.id) }
            }
        }
        land(cuts, outcome)
    }

    private func land(_ cuts: [Cut], _ outcome: Result<[StagedChunk], StorageError>) {
        monitor.lock()
        defer { monitor.unlock() }
        do throws(StorageError) {
            for (cut, staged) in zip(cuts, try outcome.get()) {
                ticket = try ticket.merged(with: staged.ticket)
                if staged.isNew { newBytes += UInt64(cut.count) }
                results[cut.slot] = Extent(offset: cut.offset, length: UInt64(cut.count), chunk: staged.reference, chunkOffset: 0)
            }
        } catch {
            if failure == nil { failure = error }
        }
        flying -= cuts.reduce(0) { $0 + $1.count }
        monitor.broadcast()
    }
}
