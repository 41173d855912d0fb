package import Consensus
package import Namespace
package import NodeCore
package import Primitives
package import Storage
import Synchronization

/// The space that a node's page segments take.
package struct PageUsage: Hashable, Sendable {
    package let pages: Int
    package let segments: Int
    package let bytes: Int
    package let liveBytes: Int
    /// The bytes of the live leaves, and of those that are in memory.
    package let leafBytes: Int
    package let cachedBytes: Int
    /// The pages that are known to be missing, corrupt or unreadable, and are not in memory.
    package let damagedPages: Int
}

/// How often a damaged page has been found, and replaced by another node's copy.
package struct PageRepairs: Sendable {
    package var found = 0
    package var repaired = 0
}

/// The result of verifying one page segment.
package struct PageScrubStep: Sendable {
    package let bytes: Int
    /// The damage that was found and repaired.
    package let repaired: StorageError?
}

/// The snapshots and images of a node's replicas, with the pages that they refer to.
///
/// A snapshot becomes durable in this order: its pages, its manifest, and the log record that names it. Only then are its predecessors
/// deleted. A manifest *holds* its pages for as long as the log could name it.
///
/// Calls block. `load` may run on any thread; the other calls that change something must not overlap.
package final class ReplicaSnapshots: Sendable {
    private struct Hold {
        /// Nil for an image.
        let index: UInt64?
        let name: String
        let roots: [Digest]
    }

    private struct State {
        var holds: [GroupID: [Hold]] = [:]
        /// The leaves of unfinished transfers.
        var staged: [GroupID: [Digest]] = [:]
        /// The groups of the log that have not been loaded; nil before the log is known.
        var unloaded: Set<GroupID>?
    }

    package let files: SnapshotStore
    let pages: PageStore
    private let isReadOnly: Bool
    private let mutant: StorageMutant?
    private let state = Mutex(State())

    package init(
        _ directory: String, system: any FileSystem = .posix, segmentBytes: Int = 32 << 20, leaves: LeafOptions = LeafOptions(),
        mutant: StorageMutant? = nil
    )
        throws(StorageError)
    {
        files = try SnapshotStore(directory, system: system, mutant: mutant)
        pages = try PageStore(files.pages, segmentBytes: segmentBytes, leaves: leaves)
        (isReadOnly, self.mutant) = (false, mutant)
    }

    /// Loading changes no file.
    package init(reading directory: String, leaves: LeafOptions) throws(StorageError) {
        files = SnapshotStore(reading: directory)
        pages = try PageStore(files.pages, segmentBytes: 0, leaves: leaves)
        (isReadOnly, mutant) = (true, nil)
    }

    package var usage: PageUsage { pages.usage }
    package func page(at address: Digest) -> AddressedPage? { pages.page(at: address) }
    package func isLoading(_ group: GroupID) -> Bool { state.withLock { $0.unloaded?.contains(group) == true } }

    // MARK: The cache of leaves

    /// The leaves that have been read from the disk.
    package var leafReads: UInt64 { pages.cache.usage.reads }
    package var cachedBytes: Int { pages.cache.usage.cachedBytes }

    /// Whether reading a tree may wait for the disk.
    package var hasColdLeaves: Bool {
        let usage = pages.cache.usage
        return usage.cachedBytes < usage.leafBytes
    }

    /// Any thread may call it.
    package func resizeCache(to bytes: Int) { pages.cache.resize(to: bytes) }

    /// Fills the cache, with the live trees first. Any thread may call it.
    package func warmCache() {
        let holds = state.withLock { $0.holds }.sorted { $0.key < $1.key }.flatMap(\.value)
        pages.warm(holds.flatMap { $0.roots.prefix(1) } + holds.flatMap { $0.roots.dropFirst() })
    }

    // MARK: Loading

    /// Call once, with all groups of the log, before `load`. No page is freed until each of them has been loaded.
    package func beginLoading(_ recovered: [RecoveredGroup]) throws(StorageError) {
        // The node stopped while it deleted these groups. Their pages will be freed, so a returning replica must not find their images.
        let needed = Set(recovered.filter { $0.snapshot != nil || !$0.entries.isEmpty }.map(\.group))
        for group in try files.groups() where !isReadOnly && !needed.contains(group) {
            if try files.hasImages(group) { try files.deleteImages(group) }
        }
        state.withLock { $0.unloaded = Set(recovered.map(\.group)) }
    }

    func endLoading(_ group: GroupID) { _ = state.withLock { $0.unloaded?.remove(group) } }

    /// Gives up on a group that cannot be loaded, and is about to be deleted.
    package func abandonLoading(_ group: GroupID) {
        pages.abandonLoad()
        endLoading(group)
    }

    /// Decodes a file while reading it, so that it is never in memory as a whole. Throws if it or one of its pages is unreadable or
    /// corrupt; returns a failure if all is intact and cannot be decoded. With `readsLeaves` false, it neither reads nor verifies leaves.
    package func load(_ info: SnapshotInfo, readsLeaves: Bool = true) throws(StorageError) -> Result<GroupMachine, MachineSnapshotError> {
        let reader = SnapshotReader(info, in: files)
        var (loader, roots) = (PageLoader(pages, group: info.group), [Digest]())
        func root(_ reference: PageReference) -> AddressedPage? {
            roots.append(reference.address)
            return loader.tree(reference)
        }
        let decoded = Result { () throws(MachineSnapshotError) in
            try GroupMachine(
                snapshotLength: Int(clamping: info.length), group: info.group, pages: info.pagedSize == nil ? nil : root, read: reader.read)
        }
        // A corrupt manifest names pages that do not exist, so its own error comes first.
        try reader.finish()
        if let failure = loader.failure { throw failure }
        if readsLeaves { try pages.verifyLeaves(under: roots) }
        if case .success = decoded, !roots.isEmpty {
            pages.retain(roots)
            hold(Hold(index: info.name.hasSuffix(".seed") ? nil : info.index, name: info.name, roots: roots), for: info.group)
        }
        return decoded
    }

    // MARK: Saving

    /// Writes a snapshot, has `record` append it to the log, and then deletes older ones. Returns the bytes of its content and of the
    /// pages that it has added, or nil if `record` says that the group has left this node.
    package func save(_ group: GroupID, _ metadata: SnapshotMetadata, _ machine: GroupMachine, record: () throws(StorageError) -> Bool)
        throws(StorageError) -> (content: UInt64, pages: UInt64)?
    {
        let written = try write(machine, of: group, index: metadata.index) { () throws(StorageError) in
            try files.begin(group, index: metadata.index, term: metadata.term, meta: metadata.xdrBytes, pagedSize: machine.pagedSize)
        }
        if mutant == .pagesFreedEarly {
            release(group) { $0.index.map { $0 < metadata.index } == true }
            try collect()
        }
        // After an error the record may still become durable, so the hold stays.
        guard try record() else { return nil }
        // The log begins with this snapshot now, so the save has succeeded. The next one deletes what this one cannot.
        try? deletePredecessors(of: group, before: metadata.index, withImages: !machine.acceptsImages)
        return written
    }

    private func deletePredecessors(of group: GroupID, before index: UInt64, withImages: Bool) throws(StorageError) {
        try files.deleteOlder(group, than: index)
        release(group) { $0.index.map { $0 < index } == true }
        guard withImages, state.withLock({ $0.holds[group]?.contains { $0.index == nil } == true }) else { return }
        try files.deleteImages(group)
        release(group) { $0.index == nil }
    }

    package func saveImage(_ image: GroupMachine, of group: GroupID) throws(StorageError) {
        guard let size = image.pagedSize else { throw .invalid(operation: "save a seed", what: "it has no pages") }
        _ = try write(image, of: group, index: nil) { () throws(StorageError) in
            try files.beginImage(image.digest, of: group, pagedSize: size)
        }
    }

    private func write(_ machine: GroupMachine, of group: GroupID, index: UInt64?, begin: () throws(StorageError) -> SnapshotWriter)
        throws(StorageError) -> (content: UInt64, pages: UInt64)
    {
        let writer = try begin()
        let roots = machine.roots
        let bytes = try pages.save(roots, of: group)
        do throws(StorageError) {
            try machine.encodeSnapshot(asManifest: machine.isPaged) { (piece) throws(StorageError) in try writer.write(piece) }
        } catch {
            pages.release(roots.map(\.address))
            throw error
        }
        // The file may get its name although this fails, and replace one that the log names. It then has that one's state.
        if !roots.isEmpty { hold(Hold(index: index, name: writer.name, roots: roots.map(\.address)), for: group) }
        _ = try writer.finish()
        return (writer.written, UInt64(bytes))
    }

    /// Takes over one reference to each root.
    private func hold(_ new: Hold, for group: GroupID) {
        release(group) { $0.name == new.name && $0.roots == new.roots }
        state.withLock { $0.holds[group, default: []].append(new) }
    }

    private func release(_ group: GroupID, where isReleased: (Hold) -> Bool) {
        let holds = state.withLock { $0.holds[group] ?? [] }
        let kept = holds.filter { !isReleased($0) }
        state.withLock { $0.holds[group] = kept.isEmpty ? nil : kept }
        for hold in holds where isReleased(hold) { pages.release(hold.roots) }
    }

    // MARK: Receiving

    /// Stores leaves that have arrived before the rest of their tree, so that they can leave memory. They stay until `unstage`.
    package func stage(_ leaves: [AddressedPage], of group: GroupID) throws(StorageError) {
        _ = try pages.save(leaves, of: group)
        state.withLock { $0.staged[group, default: []] += leaves.map(\.address) }
    }

    package func unstage(_ group: GroupID) { pages.release(state.withLock { $0.staged.removeValue(forKey: group) } ?? []) }

    // MARK: Sending

    /// The newest snapshot that can be sent, and the roots of its trees if it is a manifest. A manifest that the log did not name at
    /// the start may have lost its pages.
    package func latest(_ group: GroupID) throws(StorageError) -> (info: SnapshotInfo, roots: [AddressedPage])? {
        let holds = state.withLock { $0.holds[group] ?? [] }
        for info in try files.list(group).reversed() {
            guard info.pagedSize != nil else { return (info, []) }
            if let hold = holds.last(where: { $0.name == info.name }) { return (info, hold.roots.compactMap(pages.page)) }
        }
        return nil
    }

    // MARK: Freeing

    /// Call once the log has forgotten the group.
    package func deleteAll(_ group: GroupID) throws(StorageError) {
        unstage(group)
        if try files.hasImages(group) { try files.deleteImages(group) }
        try files.deleteAll(group)
        release(group) { _ in true }
    }

    /// Deletes the images of a replica whose snapshot has its tree.
    func dropImages(_ group: GroupID) throws(StorageError) { if !isReadOnly, try files.hasImages(group) { try files.deleteImages(group) } }

    private var mayFree: Bool { !isReadOnly && (state.withLock { $0.unloaded?.isEmpty == true } || mutant == .pagesFreedWhileLoading) }

    /// Frees the memory and the disk space of the pages that no snapshot holds. Call it after a save, a deletion and the last load.
    package func collect() throws(StorageError) { if mayFree { try pages.collect() } }

    /// Also removes every remaining page of the groups that have left this node, except those that a clone shares. Returns false
    /// if it has to wait for a load.
    package func eraseRemovedGroups() throws(StorageError) -> Bool {
        guard mayFree else { return false }
        try pages.collect()
        let present = Set(try files.groups())
        try pages.erase { !present.contains($0) }
        return true
    }

    // MARK: Repairing

    /// Verifies the next page segment, and rewrites it if it is damaged. Returns nil at the end of a round.
    package func scrub() throws(StorageError) -> PageScrubStep? { mayFree ? try pages.scrub() : nil }

    /// Lets the scrub continue at this share of the segments, from 0 to 1.
    package func moveScrub(to share: Double) { pages.moveScrub(to: share) }

    /// The pages that only another node can repair.
    package var damagedPages: [(address: Digest, cause: StorageError)] { pages.damaged }
    package var repairs: PageRepairs { pages.repairs }

    /// The verified bytes of a page; nil if this node has no intact copy.
    package func bytes(ofPageAt address: Digest) -> [UInt8]? {
        var writer = XDRWriter()
        guard let page = pages.page(at: address), (try? pages.cache.encode(page, to: &writer)) != nil else { return nil }
        return writer.bytes
    }

    /// Stores those of the copies that replace a damaged page, and returns their number.
    package func repair(with copies: [ArraySlice<UInt8>]) throws(StorageError) -> Int { try pages.repair(with: copies) }
}
