package import Primitives

/// What one call of `ChunkStore.sweep` did.
package struct SweepStep: Hashable, Sendable {
    package var chunks = 0
    /// Bytes of their frames: dead now, free after compaction.
    package var bytes: UInt64 = 0
    package init() {}
}

// Reclaiming: who collects garbage asks for chunks that nobody has stored or vouched for within some
// time, decides which of them nobody names, and has those deleted that are still untouched then.

extension ChunkStore {
    /// Keeps chunks from being taken for garbage, and says which of them are here for good, as `has` does.
    package func vouch(_ ids: [ChunkID]) throws(StorageError) -> [Bool] {
        // First the touch, then the look-up: a sweep between the two sees the touch, one before both
        // has the look-up say "no".
        touch(ids)
        return try has(ids)
    }

    /// Touches the chunks, stores those that are only in the read cache, and returns whether each is durable here.
    package func claim(_ ids: [ChunkID]) throws(StorageError) -> [Bool] { addingCached(ids, to: try vouch(ids)) }

    /// As `claim`, for a node that is about to free its own copies: a chunk counts only if it can be read from its pack.
    package func verify(_ ids: [ChunkID]) throws(StorageError) -> [Bool] {
        let intact = try intactCopies(among: zip(ids, try vouch(ids)).filter(\.1).map(\.0))
        return addingCached(ids, to: ids.map(intact.contains))
    }

    private func addingCached(_ ids: [ChunkID], to areStored: [Bool]) -> [Bool] {
        let added = storeCached(zip(ids, areStored).filter { !$1 }.map(\.0))
        return zip(ids, areStored).map { $1 || added.contains($0) }
    }

    func isIntact(_ id: ChunkID) throws(StorageError) -> Bool {
        do throws(StorageError) { _ = try load(id, isScan: true) } catch {
            switch error {
            case .corruptChunk, .missingChunk: return false
            default: throw error
            }
        }
        return true
    }

    /// Whether a sweep with this `idle` could delete each chunk.
    package func areIdle(_ ids: [ChunkID], for idle: Duration) -> [Bool] {
        let horizon = options.now() - idle
        return touchGuard.withLock { ids.map { touches.isIdle($0, since: horizon) } }
    }

    package func touch(_ ids: [ChunkID]) {
        let now = options.now()
        touchGuard.withLock { for id in ids { touches.touch(id, now: now) } }
    }

    func touch(_ id: ChunkID) {
        let now = options.now()
        touchGuard.withLock { touches.touch(id, now: now) }
    }

    /// Separates earlier touches from later ones: a sweep whose `idle` reaches back to just after this call ignores the earlier ones.
    package func beginTouchEpoch() {
        touchGuard.withLock { touches.endGeneration(now: options.now()) }
    }

    /// Bytes that sweeps have kept since the last call because they were touched, and the time since the newest of those touches.
    /// The time is a lower bound and can be negative.
    package func takeSpared() -> (bytes: UInt64, age: Duration)? {
        guard let taken = touchGuard.withLock({ spared.take() }) else { return nil }
        return (taken.bytes, options.now() - taken.touched)
    }

    /// Chunks behind `after`, in the order of their names, that nobody has touched within `idle`; of the
    /// next `limit` that are stored or quarantined. `next` is nil at the end. A negative `idle` lists them all.
    package func listIdle(after: ChunkID?, limit: Int, idle: Duration) throws(StorageError) -> (ids: [ChunkID], next: ChunkID?) {
        var page = try index.rows(after: after, limit: limit).map(\.id)
        let quarantined = try index.quarantinedChunks(after: after, limit: limit)
        if !quarantined.isEmpty { page = Array(Set(page + quarantined).sorted().prefix(limit)) }
        let horizon = options.now() - idle
        touchGuard.lock()
        defer { touchGuard.unlock() }
        if idle >= .zero { touches.horizon = horizon }
        let ids = page.filter { idle < .zero || touches.isIdle($0, since: horizon) }
        return (ids, page.count < limit ? nil : page.last)
    }

    /// Deletes those of the chunks that nobody has touched within `idle`. A crash at any point leaves each
    /// of them whole or gone. Keep the batches small: touches wait meanwhile.
    package func sweep(_ ids: [ChunkID], idle: Duration) throws(StorageError) -> SweepStep {
        let horizon = options.now() - idle
        var step = SweepStep()
        touchGuard.lock()
        defer { touchGuard.unlock() }
        let victims = ids.filter { touches.isIdle($0, since: horizon) }
        for id in ids where victims.count < ids.count && !touches.isIdle(id, since: horizon) {
            guard let location = try index.lookup(id) else { continue }
            let touched = touches.lastTouch(id)
            let earlier = spared ?? (bytes: 0, touched: touched)
            spared = (earlier.bytes + UInt64(location.frameSize), max(earlier.touched, touched))
        }
        guard !victims.isEmpty else { return step }
        let removed = try index.delete(victims)
        for id in victims { cache.remove(id) }
        step.chunks = removed.count
        step.bytes = removed.reduce(0) { $0 + UInt64($1.frameSize) }
        state.withLock {
            sweptChunks += UInt64(step.chunks)
            sweptBytes += step.bytes
        }
        return step
    }
}
