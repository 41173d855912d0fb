import Chunks
import Primitives

/// The chunk store on a disk. A chunk's id is the SHA-256 of its bytes. Any thread may call it, but calls block: never use the
/// cooperative pool.
///
/// A directory holds `store.json` (format version and id of the store), `lock`, `packs/` with the
/// append-only packs (`PackHeader`, `ChunkFrame`, `PackFooter`) and `index.sqlite`. The packs are the truth.
/// The index says where each chunk lies; it may lag and can always be rebuilt.
///
/// *A put*: hash, look up, compress if a sample shrinks, append to the active pack, `fdatasync`, then
/// acknowledge, then write the index row. Callers that wait for the disk at the same time share one
/// sync: the first becomes leader and syncs for all that was appended before, the others wait.
///
/// *A failed append* (a full disk) leaves the pack's tail where it was. *A failed sync* is worse: the
/// system may have dropped the pages, and a second sync that succeeds would prove nothing. So everything
/// not yet synced is declared lost to its callers, the pack is left for a new one, and whoever staged
/// something stages it again (`StageTicket`). So too where the disk fails a direct write, which goes over the end of earlier frames.
///
/// *An unreadable sector* is treated like corruption: the chunks in it are quarantined until another copy is stored.
/// *A disk error of the index* stops the store (`StoreFault.indexFailed`); the next open rebuilds the index.
///
/// *A crash* leaves the index behind and perhaps half a frame, or the zeros that fill up a direct write, at the tail: open scans from the last
/// covered offset, adds what is sound and cuts what is not.
///
/// *Garbage* is chosen by others (`ChunkStore+Sweep.swift`); the store knows which chunks were touched of
/// late, and never lets go of those.
///
/// *With a bucket*, sealed packs are uploaded and the disk is a cache (`PackBucket`). Puts are still acknowledged after the local sync.
///
/// Locks, in the order in which they are taken: `compactor`, `writer` (the active pack's tail), `touchGuard`,
/// `state` (everything else here), then the locks inside the index, the cache and the file table.
package final class ChunkStore: @unchecked Sendable {
    /// Format 2 adds stubs of packs that are in a bucket, format 3 the claim of its prefix, and format 4 encrypted packs.
    /// A store stays at format 1 until it is opened with a bucket, and at format 3 until it is opened with a key.
    package static let format: UInt64 = 4
    /// Rows that may wait for a failing index before puts are refused.
    static let unindexedLimit = 65_536
    /// Rows from which on whoever syncs writes them too, and does not leave that to others.
    static let unsettledLimit = 1_024

    package let directory: String
    package let options: ChunkStoreOptions
    /// What was found wrong, and dealt with, while opening.
    package internal(set) var openFindings: [StorageFinding] = []
    /// The store had packs when it was opened.
    package private(set) var hadPacksAtOpen = false

    let system: any FileSystem
    let lock: any DirectoryHold
    let identity: (high: UInt64, low: UInt64)
    let files: PackFiles
    let bucket: PackBucket?
    /// Assigned while opening only.
    var index: ChunkIndex
    let cache: ChunkCache
    let admission = CacheAdmission()
    let compressors: CompressorPool
    let workers: WorkerPool
    /// Copies what the cache has been lent. Always the same thread: the allocator gives what is freed only to threads of the same arena, so that
    /// the cache would take its size in each of them.
    let keeper = WorkerPool(threads: 1)

    /// A chunk that is appended, but not yet in the index.
    struct PendingChunk {
        let location: ChunkLocation
        let sequence: UInt64
    }
    struct UnindexedRow {
        let id: ChunkID
        let location: ChunkLocation
        let sequence: UInt64
        let checksum: ChunkChecksum?
    }

    let writer = Monitor()
    var active: ActivePack? { didSet { activeSince = options.now() } }
    private(set) var activeSince = Instant.zero
    let blocks = UncachedBlocks()
    var nextPack: UInt64 = 1
    /// Whether all that the index said when the store was opened is durable.
    var isIndexSettled = false

    let state = Monitor()
    var pending: [ChunkID: PendingChunk] = [:]
    var unindexed: [UnindexedRow] = []
    var syncingPack: ActivePack?
    var appended: UInt64 = 0
    var synced: UInt64 = 0
    var epoch: UInt64 = 1
    var isSyncing = false
    var isClosed = false
    var indexFailure: StorageError?
    var syncCount: UInt64 = 0
    var duplicateHits: UInt64 = 0

    let touchGuard = Monitor()
    var touches: RecentTouches
    var sweptChunks: UInt64 = 0
    var sweptBytes: UInt64 = 0
    /// Bytes that sweeps kept because of a touch, and the time of the newest such touch.
    var spared: (bytes: UInt64, touched: Instant)?

    let compactor = Monitor()
    var compaction: CompactionCursor?
    /// Small packs up to this number are being merged.
    var mergingUpTo: UInt64 = 0
    /// Read at the first step of the scrub.
    var scrubPosition: ScrubPosition?
    var freedBytes: UInt64 = 0
    var movedBytes: UInt64 = 0

    /// Guards the two properties below. No other lock is taken under it.
    let faults = Monitor()
    var faultHandler: (@Sendable (StoreFault) -> Void)?
    var fatalFailure: String?

    /// Opens the store in a directory, or makes one there.
    package init(_ directory: String, options: ChunkStoreOptions = ChunkStoreOptions(), system: any FileSystem = .posix)
        throws(StorageError)
    {
        precondition(options.packSize >= 4 << 10 && options.packSize <= 64 << 30, "packSize must be 4 KiB to 64 GiB")
        precondition(options.workers >= 1 && options.workers <= 64, "workers must be 1 to 64")
        self.directory = directory
        self.options = options
        self.system = system
        touches = RecentTouches(span: options.touchSpan, now: options.now())
        try system.makeDirectories(directory + "/packs")
        lock = try system.lock(directory)
        let minimumFormat: UInt64 = options.bucket.map { $0.keys.isEmpty ? 3 : 4 } ?? 1
        identity = try Self.openIdentity(directory, minimumFormat: minimumFormat, system: system)
        let files = PackFiles(directory + "/packs", system: system, mutant: options.mutant)
        self.files = files
        bucket = try options.bucket.map { settings throws(StorageError) in
            try PackBucket(directory, settings, store: options, files: files, system: system)
        }
        var findings: [StorageFinding] = []
        index = try Self.openIndex(directory, identity: identity, findings: &findings, system: system)
        cache = ChunkCache(capacity: options.cacheBytes)
        compressors = CompressorPool(level: options.compressionLevel)
        workers = WorkerPool(threads: options.workers)
        openFindings = findings
        watchIndex()
        do throws(StorageError) { try recover() } catch {
            guard SQLiteDatabase.meansDestroyed(error) else { throw error }
            try rebuildIndex()
            watchIndex()
            try recover()
        }
        if let bucket {
            try bucket.cache.load(uploaded: bucket.uploaded)
            try bucket.claim.load(self)
        }
        hadPacksAtOpen = nextPack > 1
    }

    /// Makes everything staged durable, seals nothing, and refuses what comes later.
    package func close() throws(StorageError) {
        defer {
            bucket?.cache.stalled("the node is stopping")
            // Waits for a stub that is being written.
            bucket?.ledger.withLock {}
            workers.stop()
            keeper.stop()
            lock.release()
        }
        state.lock()
        let alreadyClosed = isClosed
        state.unlock()
        guard !alreadyClosed else { return }
        defer {
            writer.withLock {
                try? active?.cutPadding()
                state.withLock { isClosed = true }
            }
        }
        try flush()
        try index.checkpoint()
    }

    /// The store's disk. What is kept back, so that names can be changed and space be given back, is not free.
    package func space() throws(StorageError) -> DiskSpace {
        var space = try system.space(directory)
        space.free -= min(space.free, options.reserveBytes)
        return space
    }

    package func statistics() throws(StorageError) -> ChunkStatistics {
        var statistics = ChunkStatistics()
        for pack in try index.packs() {
            statistics.packs += 1
            statistics.packBytes += pack.length
            statistics.storedBytes += pack.liveBytes
            statistics.rawBytes += pack.liveRaw
            statistics.chunks += pack.liveChunks
        }
        statistics.quarantined = try index.quarantineCount()
        let counters = cache.counters
        statistics.cacheBytes = counters.bytes
        statistics.cacheHits = counters.hits
        statistics.cacheMisses = counters.misses
        state.lock()
        defer { state.unlock() }
        for row in unindexed {
            statistics.chunks += 1
            statistics.rawBytes += UInt64(row.location.rawLength)
            statistics.storedBytes += UInt64(row.location.frameSize)
            statistics.packBytes += UInt64(row.location.frameSize)
        }
        statistics.syncs = syncCount
        statistics.sweptChunks = sweptChunks
        statistics.sweptBytes = sweptBytes
        statistics.freedBytes = freedBytes
        statistics.movedBytes = movedBytes
        statistics.duplicateHits = duplicateHits
        return statistics
    }
}
