import APISchema
import Chunks
import Primitives

/// Binds a bucket prefix to one data directory and one line of its history.
///
/// A claim is recorded in `bucket.json` first, and then written to the bucket as a `ClaimMarker`. The owner therefore never finds a
/// marker that is newer than its record. Any other directory does, and so does a copy that was made before the last claim.
///
/// - A pack is uploaded only after a claim that was recorded when the pack was already sealed. A directory that passes `check`
///   therefore knows the content of every pack in the prefix.
/// - An object is deleted only after `check`. That takes no claim, because a bucket that is over its quota accepts only deletions.
/// - A new claim is recorded only when the previous one is in the bucket. A directory whose writes fail cannot overtake its copy.
///
/// Of two copies that claim at once, at most one passes. A directory without a claim only checks at start, because the cluster may yet
/// refuse it.
final class PrefixClaim: @unchecked Sendable {
    private let path: String
    private let options: BucketOptions
    /// Held while a claim is made, across requests. It is taken before the bucket's ledger.
    private let claiming = Monitor()
    /// The generation of the last claim that this process completed. Guarded by `claiming`.
    private var completed: UInt64 = 0

    private let monitor = Monitor()
    private var current: ClaimMarker
    /// No pack that this directory has uploaded has a higher number.
    private var newestPack: UInt64 = 0
    /// Once the prefix is known to be another's, the store never uses it again.
    private var refusal: StorageError?

    init(_ directory: String, _ options: BucketOptions) {
        path = directory + "/bucket.json"
        self.options = options
        current = ClaimMarker(directory: options.owner, generation: 0, nonce: 0)
    }

    var hasClaimed: Bool { monitor.withLock { current.generation > 0 } }

    /// Reads the record while the store opens. A store of an earlier format gets one that covers the packs that it has now.
    func load(_ store: ChunkStore) throws(StorageError) {
        guard store.system.exists(path) else {
            newestPack = store.newestPack
            return try record(store)
        }
        guard let json = MetadataFile.parse(try store.system.file(path, .read).read(at: 0, count: 4_096)),
            let marker = json["claim"]?.text.flatMap({ ClaimMarker(name: $0) }), let newest = json["newest_pack"]?.uint64
        else {
            throw .invalid(
                operation: "open \(path)",
                what: "the file is corrupt; remove it, start the node, and set object_store.take_over as its refusal says")
        }
        (current, newestPack) = (ClaimMarker(directory: options.owner, generation: marker.generation, nonce: marker.nonce), newest)
    }

    /// Throws `.foreignPrefix` unless the prefix is this directory's. Changes nothing. Returns the prefix's markers.
    @discardableResult func check(_ store: ChunkStore) throws(StorageError) -> [ClaimMarker] {
        if let refusal = monitor.withLock({ self.refusal }) { throw refusal }
        let markers = ClaimMarker.all(in: try options.store.list(prefix: options.prefix + ClaimMarker.folder), prefix: options.prefix)
        let conflict = markers.isEmpty ? try conflictingPack(store) : conflictingMarker(among: markers)
        guard let conflict, conflict.name != options.takeOver, store.options.mutant != .prefixNotChecked else { return markers }
        let error = StorageError.foreignPrefix(
            location: options.store.location + options.prefix, object: conflict.name, isOldCopy: conflict.isOldCopy)
        monitor.withLock { refusal = error }
        throw error
    }

    /// Returns once the bucket has a claim that was recorded after this call began. Concurrent callers share one.
    func renew(_ store: ChunkStore) throws(StorageError) {
        let before = monitor.withLock { current.generation }
        claiming.lock()
        defer { claiming.unlock() }
        if completed > before || (completed > 0 && store.options.mutant == .claimNotRenewed) { return }
        var markers = try check(store)
        let target = max(before, markers.last?.generation ?? 0) + 1
        if current.generation > 0, !markers.contains(current) { try publish(store) }
        let (nonce, newest) = (options.nonce(), store.newestPack)
        monitor.withLock {
            current = ClaimMarker(directory: options.owner, generation: max(target, current.generation + 1), nonce: nonce)
            newestPack = max(newestPack, newest)
        }
        try publish(store)
        // Of two running copies that claim at the same moment, at most one passes this.
        markers = try check(store)
        completed = current.generation
        // The next claim deletes what is left. Oldest first, so that `takeOver` names the newest until the end.
        // Every check would have to scan past the delete markers that plain deletions leave in a versioned bucket.
        for marker in markers where marker != current {
            guard let isErased = try? options.store.erase(marker.key(in: options.prefix)) else { break }
            store.bucket?.count { $0.retainedClaims = isErased ? 0 : $0.retainedClaims + 1 }
        }
    }

    private func publish(_ store: ChunkStore) throws(StorageError) {
        try record(store)
        try options.store.put([], to: current.key(in: options.prefix))
    }

    private func record(_ store: ChunkStore) throws(StorageError) {
        store.bucket?.ledger.lock()
        defer { store.bucket?.ledger.unlock() }
        try store.requireOpen()
        try store.system.replace(
            path, with: MetadataFile.bytes([("claim", .string(current.name)), ("newest_pack", .unsigned(newestPack))]))
    }

    // MARK: Conflicts

    private struct Conflict {
        /// The newest object that this directory cannot account for.
        let name: String
        let isOldCopy: Bool
    }

    private func conflictingMarker(among markers: [ClaimMarker]) -> Conflict? {
        let own = monitor.withLock { current }
        return markers.last { $0 != own && ($0.directory != own.directory || $0.generation >= own.generation) }
            .map { Conflict(name: $0.name, isOldCopy: $0.directory == own.directory) }
    }

    /// A prefix without a marker, as format 2 left it, is judged by the packs that the store does not know.
    /// Those of an interrupted upload or deletion have the store's id and a number that it has used.
    private func conflictingPack(_ store: ChunkStore) throws(StorageError) -> Conflict? {
        let objects = try options.store.list(prefix: options.prefix)
        let newest = monitor.withLock { newestPack }
        for object in objects.reversed() where object.key.hasSuffix(".pack") && store.bucket?.knows(object.key) != true {
            guard let bytes = try options.store.get(object.key, range: 0..<UInt64(PackHeader.size)), bytes.count == PackHeader.size,
                let header = bytes.withMemory({ try? PackHeader($0) })
            else { continue }
            let isOwn = header.storeHigh == store.identity.high && header.storeLow == store.identity.low
            if isOwn, header.number <= newest { continue }
            return Conflict(name: String(object.key.dropFirst(options.prefix.count)), isOldCopy: isOwn)
        }
        return nil
    }
}
