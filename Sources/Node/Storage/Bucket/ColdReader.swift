import Primitives

/// Reads evicted packs from the bucket in aligned blocks, through the disk cache. Concurrent readers of a block share one request.
final class ColdReader: @unchecked Sendable {
    /// Blocks that are remembered to detect sequential readers.
    private static let historyLength = 64

    private struct Block: Hashable {
        let pack: RemotePack
        let index: UInt64
    }

    private final class Fetch: @unchecked Sendable {
        var result: Result<SharedBytes, StorageError>?
    }

    private let options: BucketOptions
    private let cache: DiskCache
    private let reserveBytes: UInt64
    private let now: @Sendable () -> Instant
    private let prefetchers: WorkerPool?

    private let monitor = Monitor()
    private var fetches: [Block: Fetch] = [:]
    private var history: [Block] = []
    private var failure: (error: StorageError, time: Instant)?
    /// Packs whose object was missing or truncated at the last read.
    private var missing: Set<RemotePack> = []
    private var hasNewLoss = false
    private var downloadedBytes: UInt64 = 0

    init(options: BucketOptions, cache: DiskCache, reserveBytes: UInt64, now: @escaping @Sendable () -> Instant) {
        self.options = options
        self.cache = cache
        self.reserveBytes = reserveBytes
        self.now = now
        prefetchers = options.readaheadBlocks > 0 ? WorkerPool(threads: 2 * options.readaheadBlocks) : nil
    }

    /// A failure is reported for a minute at most, because there may be no later read.
    var status: (downloadedBytes: UInt64, failure: StorageError?) {
        monitor.withLock { (downloadedBytes, failure.flatMap { now() - $0.time < .seconds(60) ? $0.error : nil }) }
    }

    func takeNewLoss() -> Bool { monitor.withLock { exchange(&hasNewLoss, with: false) } }

    func isFailing(_ pack: RemotePack) -> Bool { status.failure != nil || monitor.withLock { missing.contains(pack) } }

    func isCached(_ pack: RemotePack, _ range: Range<UInt64>) -> Bool {
        (range.lowerBound / options.blockBytes...(range.upperBound - 1) / options.blockBytes).allSatisfy { cache.use(.block(pack, $0)) }
    }

    /// As `OpenFile.read`. `evicted` finds a neighbouring pack by number, for readahead.
    func read(_ pack: RemotePack, at offset: UInt64, into out: UnsafeMutableRawBufferPointer, evicted: (UInt64) -> RemotePack?)
        throws(StorageError) -> Int
    {
        let total = Int(min(UInt64(out.count), pack.size - min(pack.size, offset)))
        var done = 0
        while done < total {
            let (index, start) = (offset + UInt64(done)).quotientAndRemainder(dividingBy: options.blockBytes)
            let count = min(total - done, Int(options.blockBytes - start))
            let part = UnsafeMutableRawBufferPointer(rebasing: out[done..<done + count])
            let block = Block(pack: pack, index: index)
            readAhead(of: block, evicted)
            if !cache.read(pack, block: index, at: start, into: part) {
                try bytes(of: block)[Int(start)..<Int(start) + count].withMemory { part.copyMemory(from: $0) }
            }
            done += count
        }
        return total
    }

    private func bytes(of block: Block) throws(StorageError) -> SharedBytes {
        let (fetch, isNew) = monitor.withLock { join(block) }
        if isNew { run(fetch, block) }
        monitor.lock()
        defer { monitor.unlock() }
        while true {
            if let result = fetch.result { return try result.get() }
            monitor.wait()
        }
    }

    private func join(_ block: Block) -> (fetch: Fetch, isNew: Bool) {
        if let running = fetches[block] { return (running, false) }
        let fetch = Fetch()
        fetches[block] = fetch
        return (fetch, true)
    }

    private func run(_ fetch: Fetch, _ block: Block) {
        let range = block.index * options.blockBytes..<min((block.index + 1) * options.blockBytes, block.pack.size)
        let result = Result { () throws(StorageError) in try download(block.pack, range) }
        monitor.withLock {
            fetch.result = result
            monitor.broadcast()
        }
        if case .success(let bytes) = result { cache.store(bytes, block.pack, block: block.index, keepingFree: reserveBytes) }
        monitor.withLock { fetches[block] = nil }
    }

    /// Reads from the bucket, past the cache.
    func download(_ pack: RemotePack, _ range: Range<UInt64>) throws(StorageError) -> SharedBytes {
        if let failure = monitor.withLock({ failure }), now() - failure.time < options.readBackoff { throw failure.error }
        let key = pack.key(in: options.prefix)
        let found: SharedBytes?
        do throws(StorageError) { found = try options.store.get(key, range: range) } catch {
            monitor.withLock { failure = (error, now()) }
            throw error
        }
        monitor.withLock {
            failure = nil
            if found?.count == range.count { missing.remove(pack) } else if missing.insert(pack).inserted { hasNewLoss = true }
            downloadedBytes += UInt64(found?.count ?? 0)
        }
        // Only the inventory gives up a pack. Quarantining its chunks would let compaction delete an object that may reappear.
        guard let found, found.count == range.count else { throw .objectStore("\(options.store.location)\(key) is missing or truncated") }
        return found
    }

    /// Follows a reader in either direction, because a replica receives a file from its end.
    private func readAhead(of block: Block, _ evicted: (UInt64) -> RemotePack?) {
        guard let prefetchers else { return }
        let earlier: [Block] = monitor.withLock {
            guard !history.suffix(options.readaheadBlocks).contains(block) else { return [] }
            history = history.suffix(Self.historyLength) + [block]
            return history
        }
        guard !earlier.isEmpty else { return }
        let (before, after) = (neighbour(of: block, forwards: false, evicted), neighbour(of: block, forwards: true, evicted))
        guard let origin = earlier.last(where: { $0 == before || $0 == after }) else { return }
        var position = block
        for _ in 0..<options.readaheadBlocks {
            guard let next = neighbour(of: position, forwards: origin == before, evicted) else { return }
            position = next
            guard !cache.use(.block(next.pack, next.index)),
                case (let fetch, true)? = monitor.withLock({ fetches.count < 2 * options.readaheadBlocks ? join(next) : nil })
            else { continue }
            _ = prefetchers.submit { [self] in run(fetch, next) }
        }
    }

    private func neighbour(of block: Block, forwards: Bool, _ evicted: (UInt64) -> RemotePack?) -> Block? {
        func last(_ pack: RemotePack) -> UInt64 { (pack.size - 1) / options.blockBytes }
        if forwards {
            if block.index < last(block.pack) { return Block(pack: block.pack, index: block.index + 1) }
            return evicted(block.pack.number &+ 1).map { Block(pack: $0, index: 0) }
        }
        if block.index > 0 { return Block(pack: block.pack, index: block.index - 1) }
        return evicted(block.pack.number &- 1).map { Block(pack: $0, index: last($0)) }
    }
}
