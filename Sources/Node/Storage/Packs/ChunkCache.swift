import Primitives

/// Raw chunks in memory, the least recently used leaving first; bounded by bytes.
///
/// What was just written may be *lent*: it stays in the requests that brought it until it is read or `adopt` is called. To copy it takes new
/// memory, whose pages the system has to clear first, and the writer shall not wait for that. A quarter of the capacity may be lent, on top of it.
final class ChunkCache: @unchecked Sendable {
    private let monitor = Monitor()
    private let capacity: Int
    private var chunks = LRUTable<ChunkID, [UInt8]>()
    private var used = 0
    private var lent: [ChunkID: [SharedBytes]] = [:]
    private var lentBytes = 0
    private var hits: UInt64 = 0
    private var misses: UInt64 = 0

    init(capacity: Int) { self.capacity = capacity }

    func get(_ id: ChunkID) -> [UInt8]? {
        if let bytes = look(id) { return bytes }
        countMisses(1)
        return nil
    }

    func countMisses(_ count: Int) { monitor.withLock { misses += UInt64(count) } }

    /// For those who ask again where it is not there: that is no miss yet.
    func look(_ id: ChunkID) -> [UInt8]? {
        let (bytes, parts) = monitor.withLock { (find(id), lent[id]) }
        guard bytes == nil, let parts else { return bytes }
        monitor.withLock { hits += 1 }
        return adopt(id, parts)
    }

    func contains(_ id: ChunkID) -> Bool { monitor.withLock { chunks.contains(id) || lent[id] != nil } }

    /// Where too much is lent already it is copied at once.
    func lend(_ id: ChunkID, _ parts: [SharedBytes]) {
        let count = parts.byteCount
        guard takes(count) else { return }
        let isTaken = monitor.withLock {
            guard !chunks.contains(id), lent[id] == nil else { return true }
            guard lentBytes + count <= capacity / 4 else { return false }
            lent[id] = parts
            lentBytes += count
            return true
        }
        if !isTaken { put(id, parts.joined()) }
    }

    /// Copies those of them that are still lent. The requests are given back after the last copy, so that their memory, which is
    /// in use already, goes to the next ones.
    func adopt(_ ids: [ChunkID]) {
        let found = monitor.withLock { ids.compactMap { id in lent[id].map { (id, $0) } } }
        withExtendedLifetime(found) {
            for (id, parts) in found where monitor.withLock({ lent[id] != nil }) { _ = adopt(id, parts) }
        }
    }

    private func adopt(_ id: ChunkID, _ parts: [SharedBytes]) -> [UInt8] {
        let bytes = parts.joined()
        // Unless it was removed meanwhile.
        monitor.withLock { if endLoan(id) { insert(id, bytes) } }
        return bytes
    }

    /// Drops those of them that are still lent.
    func giveBack(_ ids: [ChunkID]) { monitor.withLock { for id in ids { endLoan(id) } } }

    @discardableResult private func endLoan(_ id: ChunkID) -> Bool {
        guard let parts = lent.removeValue(forKey: id) else { return false }
        lentBytes -= parts.byteCount
        return true
    }

    private func find(_ id: ChunkID) -> [UInt8]? {
        guard let bytes = chunks.use(id) else { return nil }
        hits += 1
        return bytes
    }

    /// One chunk must not drive out everything else.
    func takes(_ count: Int) -> Bool { count <= capacity / 2 }

    /// Whether the cache has it now.
    @discardableResult func put(_ id: ChunkID, _ bytes: [UInt8]) -> Bool {
        guard takes(bytes.count) else { return false }
        monitor.withLock { insert(id, bytes) }
        return true
    }

    private func insert(_ id: ChunkID, _ bytes: [UInt8]) {
        guard !chunks.contains(id) else { return }
        while used + bytes.count > capacity, let oldest = chunks.oldest?.key { evict(oldest) }
        chunks.insert(id, bytes)
        used += bytes.count
    }

    private func evict(_ id: ChunkID) { if let bytes = chunks.remove(id) { used -= bytes.count } }

    func remove(_ id: ChunkID) {
        monitor.lock()
        defer { monitor.unlock() }
        endLoan(id)
        evict(id)
    }

    var counters: (bytes: Int, hits: UInt64, misses: UInt64) { monitor.withLock { (used + lentBytes, hits, misses) } }
}
