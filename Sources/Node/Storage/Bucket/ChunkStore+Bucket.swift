import Chunks
package import Primitives

// The places where a store with a bucket differs from one without.

extension ChunkStore {
    /// The size that a bucket is reported to have.
    private static let bucketCapacity: UInt64 = 1 << 50

    /// Nil without a bucket.
    package var bucketStatistics: BucketStatistics? { bucket?.statistics }

    /// As in `bucketStatistics`, but never waits for the disk.
    package var coldReadFailure: StorageError? { bucket?.reader.status.failure }

    /// The space for file content. With a bucket it is nominal, unless uploads are failing or the disk is full.
    package func contentSpace() throws(StorageError) -> DiskSpace {
        let raw = try space()
        let disk = DiskSpace(capacity: raw.capacity, free: min(raw.capacity, raw.free + (options.readCache?.totalBytes ?? 0)))
        guard let usage = bucketStatistics else { return disk }
        let local = disk.free + usage.localBytes - usage.backlogBytes
        guard local > 0, usage.uploadFailure == nil else {
            return DiskSpace(
                capacity: usage.backlogLimit, free: min(local, usage.backlogLimit - min(usage.backlogLimit, usage.backlogBytes)))
        }
        return DiskSpace(capacity: Self.bucketCapacity + usage.storedBytes, free: Self.bucketCapacity)
    }

    /// Whether reading the chunks takes a request to the bucket. `getStored` does not use the memory cache for compressed chunks.
    package func isCold(_ ids: some Sequence<ChunkID>, usingMemory: Bool = true) -> Bool {
        guard let bucket else { return false }
        return ids.contains { id in !(usingMemory && cache.contains(id)) && (try? locate(id)).map(bucket.isCold) == true }
    }

    /// Whether the chunk is only in the bucket, and reads from there are failing. A reader then needs another replica's copy.
    package func isUnreachable(_ id: ChunkID) -> Bool {
        guard let bucket, isCold([id]), let pack = (try? locate(id)).flatMap({ bucket[$0.pack] }) else { return false }
        return bucket.reader.isFailing(pack)
    }

    /// A pack open for reading, on the disk or in the bucket; nil if it has been retired.
    func reader(_ number: UInt64) throws(StorageError) -> File? {
        bucket?.cache.use(.pack(number))
        return try files.reader(number) ?? bucket?.open(number)
    }

    /// After a read that failed verification: evicts the pack's local copies and opens it in the bucket. Nil if it is not uploaded.
    func uncachedReader(_ number: UInt64) -> File? {
        guard let bucket, let pack = bucket[number] else { return nil }
        bucket.cache.evict(pack)
        return bucket.open(number)
    }

    /// Runs `append` once the backlog has space for the frames. The writer lock must not be held, because uploads need it.
    func withBacklogSpace<Value>(for frames: [NewFrame], _ append: () throws(StorageError) -> Value) throws(StorageError) -> Value {
        guard let cache = bucket?.cache else { return try append() }
        let bytes = frames.reduce(0) { $0 + UInt64(ChunkFrame.frameSize(storedLength: $1.payload.count)) }
        try cache.reserve(bytes)
        defer { cache.release(bytes) }
        _ = cache.freeDisk(options.reserveBytes + bytes + options.packSize)
        return try append()
    }

    /// Removes a pack without live chunks from the disk and, later, from the bucket.
    func removePack(_ number: UInt64) throws(StorageError) {
        guard let bucket else { return try files.remove(number) }
        let barrier = options.mutant == .objectDeletedEarly ? 0 : newestPack
        bucket.ledger.lock()
        defer { bucket.ledger.unlock() }
        let uploaded = bucket[number]
        if uploaded == nil { bucket.postponeDeletions(waitingFor: number, to: barrier) }
        try bucket.remove(number)
        try files.remove(number)
        bucket.cache.forget(number)
        if let uploaded { bucket.schedule(.init(bucket.object(uploaded), barrier: barrier)) }
    }

    func addToIndex(_ pack: RemotePack, _ entries: [PackEntry], replacing: Bool) throws(StorageError) {
        let rows = entries.map { (id: $0.id, location: ChunkLocation(pack: pack.number, entry: $0)) }
        try index.add(rows, lengths: [pack.number: pack.size], replacing: replacing)
        try index.seal(pack.number, length: pack.size)
    }

    /// Registers the uploaded packs while opening. A corrupt stub is removed; its object is adopted again later.
    func loadStubs(_ numbers: [UInt64]) throws(StorageError) -> [UInt64: RemotePack] {
        let stubs = PackStubs(directory: directory + "/packs", system: system)
        for number in numbers {
            guard let bucket else {
                throw .invalid(
                    operation: "open \(directory)", what: "its packs are in a bucket; restore object_store in the node's configuration")
            }
            if let stub = try stubs.read(number) {
                guard stub.pack.keyID == nil || bucket.keys != nil else {
                    throw .key(
                        location: bucket.options.store.location + bucket.options.prefix, cause: "it is encrypted, and no key was given")
                }
                bucket.insert(stub.pack)
            } else {
                openFindings.append(StorageFinding(path: stubs.path(number), offset: 0, what: "the stub is corrupt"))
                try stubs.remove(number)
            }
        }
        return bucket?.uploaded ?? [:]
    }

    func requireOpen() throws(StorageError) {
        if state.withLock({ isClosed }) { throw .closed(path: directory) }
    }
}
