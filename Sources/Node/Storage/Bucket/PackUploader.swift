import Chunks
import Primitives

/// Moves a store's sealed packs to its bucket and deletes retired ones there. It has no thread; any number may call it at once.
package struct PackUploader: Sendable {
    private let store: ChunkStore
    private let bucket: PackBucket

    /// Nil if the store has no bucket.
    package init?(_ store: ChunkStore) {
        guard let bucket = store.bucket else { return nil }
        self.store = store
        self.bucket = bucket
    }

    /// Uploads one pack or deletes one object. Returns false if there was nothing to do.
    package func step() throws(StorageError) -> Bool {
        try store.requireOpen()
        try sealActive(olderThan: bucket.options.sealAfter)
        // Each is tried even if the other fails: a bucket that is over its quota accepts only deletions.
        let deleted = Result { () throws(StorageError) in try bucket.deleteOne(of: store) }
        if try uploadOne() { return true }
        return try deleted.get()
    }

    package func waitForWork(timeout: Duration) { bucket.waitForWork(timeout: timeout) }

    /// Seals the active pack, so that it can be uploaded.
    package func sealActive(olderThan age: Duration = .zero) throws(StorageError) {
        store.writer.lock()
        defer { store.writer.unlock() }
        guard let pack = store.active, store.options.now() - store.activeSince >= age else { return }
        if store.state.withLock({ pack.isBroken }) { store.abandon(pack) } else { try store.seal(pack) }
    }

    private func uploadOne() throws(StorageError) -> Bool {
        let sealed = store.writer.withLock { bucket.cache.backlogPacks.filter { $0 != store.active?.number } }
        guard let number = bucket.beginUpload(among: sealed) else { return false }
        defer { bucket.endUpload(number) }
        do throws(StorageError) { try upload(number) } catch {
            bucket.count { $0.uploadFailure = error }
            bucket.cache.stalled(error.description)
            throw error
        }
        return true
    }

    private func upload(_ number: UInt64) throws(StorageError) {
        guard bucket.cache.isInBacklog(number) else { return }
        if store.state.withLock({ store.unindexed.contains { $0.location.pack == number } }) { try store.flush() }
        guard let file = try store.files.reader(number) else { return bucket.cache.forget(number) }
        try bucket.claim.renew(store)
        try bucket.keys?.publish(store)
        let size = try file.size()
        let (bytes, footer) = try Self.content(of: file, size: size)
        let created = try bucket.create(number, size: UInt64(bytes.count), keyID: bucket.keys?.currentID) { key throws(StorageError) in
            do throws(StorageError) { try bucket.options.store.put(bytes, to: key) } catch {
                guard store.options.mutant == .uploadNotConfirmed else { throw error }
            }
            return true
        }
        guard let pack = created else { return }
        bucket.count {
            $0.uploadedBytes += pack.size
            $0.uploadFailure = nil
        }
        let newest = store.newestPack
        bucket.ledger.lock()
        defer { bucket.ledger.unlock() }
        try store.requireOpen()
        // Compaction may have retired the pack meanwhile.
        guard bucket.cache.isInBacklog(number) else { return bucket.schedule(.init(bucket.object(pack), barrier: newest)) }
        try store.index.add([], lengths: [number: size])
        try store.index.seal(number, length: size)
        try store.index.checkpoint()
        try bucket.stubs.write(pack, footer: footer)
        bucket.insert(pack)
        bucket.cache.uploaded(number)
    }

    /// Every object ends in a footer. A pack that has none, as after a disk error, gets one that lists its intact frames.
    private static func content(of file: File, size: UInt64) throws(StorageError) -> (bytes: [UInt8], footer: [UInt8]) {
        var (bytes, isIntact) = try file.readZeroingUnreadable(at: 0, count: Int(size))
        if isIntact, let entries = try PackScanner.footerEntries(file) {
            return (bytes, Array(bytes.suffix(PackFooter.size(entries: entries.count))))
        }
        var scanner = try PackScanner(file, from: 0, depth: .checksums)
        var entries: [PackEntry] = []
        while let item = try scanner.next() {
            if case .frame(let entry) = item { entries.append(entry) }
        }
        while bytes.count < PackHeader.size || bytes.count % ChunkFrame.alignment != 0 { bytes.append(0) }
        let footer = PackFooter.bytes(at: UInt64(bytes.count), entries: entries)
        return (bytes + footer, footer)
    }
}
