import Chunks
import Primitives

/// The packs of one store in a bucket: which are there, which are in flight, and which are to be deleted.
///
/// A pack counts as uploaded once its stub is durable. A local copy is evicted only after that, and an object is deleted only after
/// its stub is durably gone. A crash can therefore leave an object without a stub, but never the reverse.
final class PackBucket: @unchecked Sendable {
    struct Deletion {
        let key: String
        /// The object's live chunks may have moved to any pack up to this one. It is deleted when those are in the bucket.
        var barrier: UInt64
        let unencryptedBytes: UInt64

        init(_ object: StoredObject, barrier: UInt64) {
            (key, self.barrier) = (object.key, barrier)
            unencryptedBytes = RemotePack.keyID(inName: key) == nil ? object.size : 0
        }
    }

    let options: BucketOptions
    /// Nil if no key is configured.
    let keys: PackKeys?
    let claim: PrefixClaim
    let stubs: PackStubs
    let cache: DiskCache
    /// Orders the changes of stubs. It is taken before `monitor` and the locks of the index and the cache.
    let ledger = Monitor()
    let reader: ColdReader

    private let monitor = Monitor()
    private var packs: [UInt64: RemotePack] = [:]
    private var uploading: Set<UInt64> = []
    /// Keys that have a stub, may be about to get one, or are queued for deletion.
    private var knownKeys: Set<String> = []
    private var deletions: [Deletion] = []
    private var counters = BucketStatistics()
    private var hasNewWork = false

    init(_ directory: String, _ settings: BucketOptions, store: ChunkStoreOptions, files: PackFiles, system: any FileSystem)
        throws(StorageError)
    {
        let stubs = PackStubs(directory: directory + "/packs", system: system)
        func uploaded() throws(StorageError) -> [RemotePack] {
            var packs: [RemotePack] = []
            for number in try files.listing().stubs { if let pack = try stubs.read(number)?.pack { packs.append(pack) } }
            return packs
        }
        let keys = try PackKeys.open(directory, settings, uploaded: uploaded, system: system)
        var options = settings
        options.store = EncryptedObjectStore(base: settings.store, keys: keys)
        self.options = options
        self.keys = keys
        claim = PrefixClaim(directory, options)
        self.stubs = stubs
        cache = DiskCache(directory + "/cache", options: options, files: files, system: system)
        reader = ColdReader(options: options, cache: cache, reserveBytes: store.reserveBytes, now: store.now)
    }

    var statistics: BucketStatistics {
        var statistics = monitor.withLock { counters }
        (statistics.localBytes, statistics.backlogBytes) = cache.usage
        if statistics.backlogBytes == 0 { statistics.uploadFailure = nil }
        statistics.backlogLimit = cache.backlogLimit
        statistics.areKeysPublished = keys?.isPublished
        (statistics.downloadedBytes, statistics.readFailure) = reader.status
        return statistics
    }

    func count(_ change: (inout BucketStatistics) -> Void) { monitor.withLock { change(&counters) } }

    // MARK: Uploaded packs

    var uploaded: [UInt64: RemotePack] { monitor.withLock { packs } }
    subscript(number: UInt64) -> RemotePack? { monitor.withLock { packs[number] } }
    func key(_ pack: RemotePack) -> String { pack.key(in: options.prefix) }
    func object(_ pack: RemotePack) -> StoredObject { StoredObject(key: key(pack), size: pack.size) }
    /// Whether the pack is in the bucket without encryption, or with another store's data key, although a key is configured.
    func needsEncryption(_ number: UInt64) -> Bool { keys != nil && self[number].map { $0.keyID != keys?.currentID } == true }
    func knows(_ key: String) -> Bool { monitor.withLock { knownKeys.contains(key) } }

    /// Registers a pack whose stub is durable.
    func insert(_ pack: RemotePack) {
        monitor.withLock {
            if packs.updateValue(pack, forKey: pack.number) == nil {
                counters.storedBytes += pack.size
                if pack.keyID == nil { counters.unencryptedBytes += pack.size }
            }
            knownKeys.insert(key(pack))
        }
    }

    /// Removes the pack's stub and cached copies, but not its object. The caller holds `ledger`.
    func remove(_ number: UInt64) throws(StorageError) {
        try stubs.remove(number)
        guard let pack = monitor.withLock({ packs.removeValue(forKey: number) }) else { return }
        count {
            $0.storedBytes -= pack.size
            if pack.keyID == nil { $0.unencryptedBytes -= pack.size }
        }
        cache.evict(pack)
    }

    /// Chooses a new key and lets `write` create its object. Returns nil if `write` returns false.
    func create(_ number: UInt64, size: UInt64, keyID: String?, _ write: (String) throws(StorageError) -> Bool) throws(StorageError)
        -> RemotePack?
    {
        let pack = RemotePack(number: number, nonce: options.nonce(), size: size, keyID: keyID)
        monitor.withLock { _ = knownKeys.insert(key(pack)) }
        var isCreated = false
        defer { if !isCreated { forget(key(pack)) } }
        isCreated = try write(key(pack))
        return isCreated ? pack : nil
    }

    func forget(_ key: String) { monitor.withLock { _ = knownKeys.remove(key) } }

    // MARK: Work for the upload threads

    /// Claims the first of the packs that no other thread is uploading.
    func beginUpload(among numbers: [UInt64]) -> UInt64? { monitor.withLock { numbers.first { uploading.insert($0).inserted } } }
    func endUpload(_ number: UInt64) { monitor.withLock { _ = uploading.remove(number) } }

    func schedule(_ deletion: Deletion) {
        monitor.withLock {
            knownKeys.insert(deletion.key)
            deletions.append(deletion)
            counters.pendingDeletions += 1
            counters.unencryptedBytes += deletion.unencryptedBytes
        }
        notify()
    }

    /// Compaction has moved the chunks of a pack in the backlog again, to packs up to `barrier`.
    func postponeDeletions(waitingFor number: UInt64, to barrier: UInt64) {
        monitor.withLock {
            for index in deletions.indices where deletions[index].barrier >= number {
                deletions[index].barrier = max(deletions[index].barrier, barrier)
            }
        }
    }

    /// Deletes one object that is due. Returns false if there is none.
    func deleteOne(of store: ChunkStore) throws(StorageError) -> Bool {
        let due: Deletion? = monitor.withLock {
            let oldest = cache.backlogPacks.first ?? .max
            return deletions.firstIndex { $0.barrier < oldest }.map { deletions.remove(at: $0) }
        }
        guard let due else { return false }
        do throws(StorageError) {
            try claim.check(store)
            try options.store.delete(due.key)
        } catch {
            monitor.withLock { deletions.append(due) }
            throw error
        }
        forget(due.key)
        count {
            $0.pendingDeletions -= 1
            $0.unencryptedBytes -= due.unencryptedBytes
        }
        return true
    }

    func notify() {
        monitor.withLock {
            hasNewWork = true
            monitor.broadcast()
        }
    }

    func waitForWork(timeout: Duration) {
        monitor.withLock {
            if !hasNewWork { monitor.wait(timeout: timeout) }
            hasNewWork = false
        }
    }

    // MARK: Reading

    /// The pack, if it is in the bucket only.
    private func evicted(_ number: UInt64) -> RemotePack? { cache.use(.pack(number)) ? nil : self[number] }

    /// Whether reading the frame takes a request.
    func isCold(_ location: ChunkLocation) -> Bool {
        evicted(location.pack).map { !reader.isCached($0, location.offset..<location.end) } ?? false
    }

    func open(_ number: UInt64) -> File? { self[number].map { File(options.store.location + key($0), RemoteFile($0, in: self)) } }

    private final class RemoteFile: OpenFile {
        private static let readOnly = StorageError.invalid(operation: "write", what: "an uploaded pack cannot be changed")
        private let pack: RemotePack
        private let bucket: PackBucket

        init(_ pack: RemotePack, in bucket: PackBucket) {
            self.pack = pack
            self.bucket = bucket
        }

        func size() -> UInt64 { pack.size }
        func read(at offset: UInt64, into out: UnsafeMutableRawBufferPointer) throws(StorageError) -> Int {
            try bucket.reader.read(pack, at: offset, into: out, evicted: bucket.evicted)
        }
        func write(_ parts: [UnsafeRawBufferPointer], at offset: UInt64) throws(StorageError) { throw Self.readOnly }
        func truncate(to length: UInt64) throws(StorageError) { throw Self.readOnly }
        func sync() {}
        func startWriteback(at offset: UInt64, count: Int) {}
    }
}
