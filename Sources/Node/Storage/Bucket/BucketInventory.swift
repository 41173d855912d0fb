import Chunks
import Primitives

/// Compares a store with its bucket, and takes over packs that no store owns.
///
/// An unknown pack is never just deleted. It may be the remainder of a crash, but also the only copy in the region after a lost disk.
/// It is adopted, and garbage collection decides. Adoption copies the object, so two stores may safely adopt the same one.
/// Nothing is compared or adopted unless the store owns its prefix (`PrefixClaim`).
///
/// A removed node's packs are adopted only if the newest marker, if any, names the directory that the catalog recorded for that node. An
/// object without a valid footer is left alone and tried again every 30 s; the node logs `adoption is incomplete`.
package struct BucketInventory: Sendable {
    private let store: ChunkStore
    private let bucket: PackBucket
    private var objects: any ObjectStore { bucket.options.store }

    /// Nil if the store has no bucket.
    package init?(_ store: ChunkStore) {
        guard let bucket = store.bucket else { return nil }
        self.store = store
        self.bucket = bucket
    }

    /// Claims the store's prefix, so that every earlier copy of the directory is refused. Throws `.foreignPrefix` if it is another's.
    /// It also restores the prefix's data keys if they are missing or outdated.
    package func claim() throws(StorageError) {
        try bucket.claim.renew(store)
        try bucket.keys?.publish(store, verifying: true)
    }

    /// As `claim`, but makes no first claim: the cluster may yet refuse the directory.
    package func confirmClaim() throws(StorageError) {
        if bucket.claim.hasClaimed { try claim() } else { try bucket.claim.check(store) }
    }

    /// Whether a read has found an object missing since the last call. Until `dropMissing` runs, writes deduplicate against it.
    package func takeNewLoss() -> Bool { bucket.reader.takeNewLoss() }

    /// Finds uploaded packs that the bucket has lost. They are uploaded again if they are cached; otherwise their chunks count as missing.
    package func dropMissing() throws(StorageError) -> [StorageFinding] {
        try bucket.claim.check(store)
        let expected = bucket.uploaded.values.sorted { $0.number < $1.number }
        let listed = Set(try objects.list(prefix: bucket.options.prefix))
        var findings: [StorageFinding] = []
        for pack in expected where !listed.contains(bucket.object(pack)) {
            // Some stores list new objects late.
            guard try objects.get(bucket.key(pack), range: pack.size - 1..<pack.size)?.count != 1, let what = try drop(pack) else {
                continue
            }
            findings.append(StorageFinding(path: objects.location + bucket.key(pack), offset: 0, what: what))
        }
        return findings
    }

    private func drop(_ pack: RemotePack) throws(StorageError) -> String? {
        store.compactor.lock()
        defer { store.compactor.unlock() }
        bucket.ledger.lock()
        defer { bucket.ledger.unlock() }
        try store.requireOpen()
        guard bucket[pack.number] == pack else { return nil }
        let isCached = bucket.cache.requeue(pack.number)
        let lost = isCached ? 0 : try store.index.drop(pack: pack.number, scanningRows: true)
        try bucket.remove(pack.number)
        bucket.forget(bucket.key(pack))
        return isCached ? "the object is missing and will be uploaded again" : "the object is missing with \(lost) chunks"
    }

    /// The packs below `prefix` that this store does not know, oldest first. No other running store may own the prefix.
    /// Throws if a data directory other than `owner` has claimed it.
    package func orphans(in prefix: String, of owner: UInt64) throws(StorageError) -> [StoredObject] {
        try bucket.claim.check(store)
        let listed = try objects.list(prefix: prefix)
        let packs = listed.filter { $0.key.hasSuffix(".pack") && !bucket.knows($0.key) }
        let isForeign = ClaimMarker.all(in: listed, prefix: prefix).last.map { $0.directory != owner } ?? false
        guard packs.isEmpty || !isForeign else {
            throw .invalid(
                operation: "adopt \(objects.location)\(prefix)",
                what: "its packs belong to another data directory than the node had in this cluster; move them elsewhere")
        }
        return packs
    }

    /// Adds an orphan's chunks to the store without downloading them. Throws `.corrupt`, and leaves it alone, if it is not a pack.
    /// A chunk that the store has already is given up only after the store's own copy has been verified.
    package func adopt(_ orphan: StoredObject) throws(StorageError) {
        try store.requireOpen()
        guard let (footer, entries) = try footer(of: orphan) else { return }
        var needed = entries.map(\.id)
        // Another orphan can bring the same chunk at the same time. Its copy must then be verified too.
        for _ in 0..<3 {
            let intact = try store.intactCopies(among: needed)
            needed.removeAll(where: intact.contains)
            guard !needed.isEmpty else { break }
            guard let number = try copy(orphan, footer: footer, entries) else { return }
            needed = zip(needed, try store.index.lookup(needed)).filter { $1?.pack != number }.map(\.0)
        }
        guard needed.isEmpty else { throw .objectStore("\(objects.location)\(orphan.key) competes with other packs for its chunks") }
        // The rows that make the orphan redundant must survive a crash.
        try store.index.checkpoint()
        bucket.schedule(.init(orphan, barrier: store.newestPack))
    }

    /// Makes a copy of the object a pack of this store, and returns its number. Nil if the object is gone.
    private func copy(_ orphan: StoredObject, footer: [UInt8], _ entries: [PackEntry]) throws(StorageError) -> UInt64? {
        let number = try store.writer.withLock { () throws(StorageError) in try store.takePackNumber() }
        // Reading the footer has made the orphan's data key known.
        try bucket.keys?.publish(store)
        let copy = try bucket.create(number, size: orphan.size, keyID: RemotePack.keyID(inName: orphan.key)) { key throws(StorageError) in
            try objects.copy(orphan.key, to: key)
        }
        guard let copy else { return nil }
        store.touch(entries.map(\.id))
        try bucket.ledger.withLock { () throws(StorageError) in
            try store.requireOpen()
            try bucket.stubs.write(copy, footer: footer)
            bucket.insert(copy)
            try store.addToIndex(copy, entries, replacing: false)
        }
        bucket.count { $0.adoptedPacks += 1 }
        return number
    }

    /// Nil if the object is gone.
    private func footer(of object: StoredObject) throws(StorageError) -> ([UInt8], [PackEntry])? {
        let invalid = StorageError.corrupt(path: objects.location + object.key, offset: 0, what: "the object has no valid pack footer")
        guard object.size >= PackFooter.trailerSize else { throw invalid }
        guard let trailer = try objects.get(object.key, range: object.size - UInt64(PackFooter.trailerSize)..<object.size) else {
            return nil
        }
        guard let place = trailer.withMemory({ try? PackFooter.locate(trailer: $0, fileSize: object.size) }) else { throw invalid }
        guard let footer = try objects.get(object.key, range: place.offset..<object.size) else { return nil }
        guard let entries = footer.withMemory({ try? PackFooter.entries($0, at: place.offset) }) else { throw invalid }
        return (footer.array, entries)
    }
}
