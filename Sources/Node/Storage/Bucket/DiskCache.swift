import Primitives

/// Bounds the local disk space of a store with a bucket.
///
/// Packs that are not uploaded yet are the *backlog*, which is never evicted. Uploaded packs and fetched blocks are evicted in LRU
/// order. The backlog may take three quarters of the capacity, so recently used data stays readable while the bucket is down.
final class DiskCache: @unchecked Sendable {
    enum Item: Hashable {
        case pack(UInt64)
        case block(RemotePack, UInt64)
    }

    let backlogLimit: UInt64
    private let options: BucketOptions
    private let directory: String
    private let files: PackFiles
    private let system: any FileSystem

    private let monitor = Monitor()
    private var backlog: [UInt64: UInt64] = [:]
    /// Includes the reservations of appends in flight.
    private var backlogBytes: UInt64 = 0
    /// A store that has just been given a bucket starts above the limit. Writes may then take half of the space that uploads free.
    private var excess: UInt64 = 0
    private var cached = LRUTable<Item, UInt64>()
    private var cachedBytes: UInt64 = 0
    /// Why the backlog is not shrinking. Writers do not wait while it is set.
    private var stall: String?

    init(_ directory: String, options: BucketOptions, files: PackFiles, system: any FileSystem) {
        self.directory = directory
        self.options = options
        self.files = files
        self.system = system
        backlogLimit = options.cacheBytes / 4 * 3
    }

    /// Accounts for the files of the last run. Blocks are never synced, so a crash can corrupt them; readers verify every chunk.
    func load(uploaded: [UInt64: RemotePack]) throws(StorageError) {
        try system.makeDirectories(directory)
        for name in try system.names(directory) {
            let fields = name.split(separator: "-")
            guard fields.count == 4, let pack = UInt64(fields[0]).flatMap({ uploaded[$0] }), let index = UInt64(fields[2]),
                "\(directory)/\(name)" == path(pack, index)
            else {
                try system.remove("\(directory)/\(name)")
                continue
            }
            insert(.block(pack, index), try system.file(path(pack, index), .read).size())
        }
        for number in try files.numbers() {
            let size = try files.reader(number)?.size() ?? 0
            if uploaded[number] == nil { record(number, size: size) } else { insert(.pack(number), size) }
        }
        excess = backlogBytes - min(backlogBytes, backlogLimit)
        trim()
    }

    var usage: (total: UInt64, backlog: UInt64) { monitor.withLock { (cachedBytes + backlogBytes, backlogBytes) } }

    // MARK: Backlog

    /// In ascending order.
    var backlogPacks: [UInt64] { monitor.withLock { backlog.keys.sorted() } }

    func isInBacklog(_ number: UInt64) -> Bool { monitor.withLock { backlog[number] != nil } }

    /// Makes space for an append, and waits for uploads if necessary. The caller must `release` it.
    func reserve(_ bytes: UInt64) throws(StorageError) {
        monitor.lock()
        defer { monitor.unlock() }
        let deadline = MonotonicClock.now + options.backlogTimeout
        while backlogBytes > 0, backlogBytes + bytes > backlogLimit + excess {
            if let stall { throw .backlogFull(cause: stall) }
            let left = deadline - MonotonicClock.now
            if left > .zero { monitor.wait(timeout: left) } else { stall = "uploads to \(options.store.location) are too slow" }
        }
        backlogBytes += bytes
        trim()
    }

    func release(_ bytes: UInt64) {
        monitor.withLock {
            backlogBytes -= bytes
            trim()
            monitor.broadcast()
        }
    }

    /// Sets the size of a pack in the backlog.
    func record(_ number: UInt64, size: UInt64) {
        monitor.withLock { backlogBytes = backlogBytes + size - (backlog.updateValue(size, forKey: number) ?? 0) }
    }

    /// Makes the pack evictable.
    func uploaded(_ number: UInt64) {
        monitor.withLock {
            if let size = leaveBacklog(number) { insert(.pack(number), size) }
            trim()
        }
    }

    func stalled(_ cause: String) {
        monitor.withLock {
            stall = cause
            monitor.broadcast()
        }
    }

    /// Returns an uploaded pack to the backlog. False if it has been evicted.
    func requeue(_ number: UInt64) -> Bool {
        monitor.withLock {
            guard let size = cached.remove(.pack(number)) else { return backlog[number] != nil }
            cachedBytes -= size
            backlogBytes += size
            backlog[number] = size
            return true
        }
    }

    func forget(_ number: UInt64) { monitor.withLock { _ = leaveBacklog(number) } }

    private func leaveBacklog(_ number: UInt64) -> UInt64? {
        guard let size = backlog.removeValue(forKey: number) else { return nil }
        backlogBytes -= size
        excess = backlogBytes <= backlogLimit ? 0 : excess - min(excess, size / 2)
        stall = nil
        monitor.broadcast()
        return size
    }

    // MARK: Evictable files

    /// Whether the item is cached. Marks it as recently used.
    @discardableResult func use(_ item: Item) -> Bool { monitor.withLock { cached.use(item) != nil } }

    /// Fills `out` from a cached block. False if that is not possible.
    func read(_ pack: RemotePack, block: UInt64, at offset: UInt64, into out: UnsafeMutableRawBufferPointer) -> Bool {
        guard use(.block(pack, block)) else { return false }
        if (try? system.file(path(pack, block), .read).read(at: offset, into: out)) == out.count { return true }
        monitor.withLock { evict(.block(pack, block)) }
        return false
    }

    /// Caches a block if there is space. Only one thread at a time may store a given block.
    func store(_ bytes: SharedBytes, _ pack: RemotePack, block: UInt64, keepingFree reserve: UInt64) {
        let size = UInt64(bytes.count)
        guard !use(.block(pack, block)), freeDisk(reserve + size) else { return }
        let fits = monitor.withLock {
            cachedBytes += size
            return trim()
        }
        let path = path(pack, block)
        let isStored = fits && bytes.withMemory { (try? system.file(path, .create).write([$0], at: 0)) != nil }
        if !isStored { try? system.remove(path) }
        monitor.withLock {
            cachedBytes -= size
            if isStored { insert(.block(pack, block), size) }
        }
    }

    /// Evicts every local copy of an uploaded pack.
    func evict(_ pack: RemotePack) {
        monitor.withLock {
            evict(.pack(pack.number))
            for block in 0...pack.size / options.blockBytes { evict(.block(pack, block)) }
        }
    }

    /// Evicts until the disk has this much free space, for a disk that is smaller than the cache. False if it never does.
    func freeDisk(_ bytes: UInt64) -> Bool {
        while let free = try? system.space(directory).free {
            if free >= bytes { return true }
            guard monitor.withLock({ evictOldest() }) else { break }
        }
        return false
    }

    private func path(_ pack: RemotePack, _ block: UInt64) -> String { "\(directory)/\(pack.name)-\(block)-\(options.blockBytes)" }

    private func insert(_ item: Item, _ size: UInt64) {
        cached.insert(item, size)
        cachedBytes += size
    }

    /// Returns whether the cache is within its capacity.
    @discardableResult private func trim() -> Bool {
        while cachedBytes + backlogBytes > options.cacheBytes {
            guard evictOldest() else { return false }
        }
        return true
    }

    private func evictOldest() -> Bool {
        guard let oldest = cached.oldest?.key else { return false }
        evict(oldest)
        return true
    }

    /// A file that cannot be removed is counted again at the next start.
    private func evict(_ item: Item) {
        guard let size = cached.remove(item) else { return }
        cachedBytes -= size
        switch item {
        case .pack(let number): try? files.unlink(number)
        case .block(let pack, let block): try? system.remove(path(pack, block))
        }
    }
}
