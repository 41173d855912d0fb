import Primitives

/// Collects what a merge by path tells its session, and knows which content that session has seen.
struct MergeReport {
    private struct Key: Hashable {
        let path: [UInt8]
        let reason: ConflictReason
    }

    private let index: ChangeIndex
    private let latest: VersionID
    private let time: WallTime
    private var conflicts: [ConflictRecord] = []
    private var listed: Set<Key> = []  // looked up only
    private var lost: Set<InodeID> = []  // looked up only
    private var overlaps: [[UInt8]] = []
    var renumbering: [VolumeCommit.Renumbering] = []
    var filesChanged: UInt64 = 0
    var bytesAdded: UInt64 = 0

    init(_ index: ChangeIndex, latest: VersionID, time: WallTime) { (self.index, self.latest, self.time) = (index, latest, time) }

    /// A conflict that takes nothing away from the latest version.
    mutating func note(_ reason: ConflictReason, at path: [UInt8]) { add(reason, path, nil) }

    /// An object of the latest version has lost its content or its place there. The conflict keeps that version.
    mutating func lose(_ id: InodeID, at place: EntryName?, _ reason: ConflictReason) {
        lost.insert(id)
        add(reason, path(of: place), index.before.inode(id).map { ConflictRecord.Losing(version: latest, id: id, inode: $0) })
    }

    func hasLost(_ id: InodeID) -> Bool { lost.contains(id) }

    /// Both sides have changed a place of the latest version. Nil is the root.
    mutating func overlap(at place: EntryName?) { overlaps.append(Array(path(of: place).suffix(ConflictRecord.pathBytes))) }

    func path(of place: EntryName?) -> [UInt8] { place.map { index.before.path(of: $0) ?? $0.name } ?? [] }

    private mutating func add(_ reason: ConflictReason, _ path: [UInt8], _ losing: ConflictRecord.Losing?) {
        let end = Array(path.suffix(ConflictRecord.pathBytes))
        guard losing != nil || listed.insert(Key(path: end, reason: reason)).inserted else { return }
        conflicts.append(ConflictRecord(id: 0, path: end, reason: reason, version: latest, time: time, author: "", losing: losing))
    }

    func outcome(_ state: NamespaceState) -> MergeOutcome {
        var sorted = conflicts
        sorted.sortByPath()
        var known = Set(conflicts.map(\.path))
        return MergeOutcome(
            state: state, renumbering: renumbering.sorted { $0.provisional < $1.provisional }, conflicts: sorted,
            overlaps: overlaps.filter { known.insert($0).inserted }, filesChanged: filesChanged, bytesAdded: bytesAdded)
    }
}

extension ChangeIndex {
    /// A retained object with the content and extended attributes that the session saw in `id`, whose `editID` was `edit` then.
    func original(of id: InodeID, edit: UInt64) -> (tree: NamespaceTree, id: InodeID)? {
        let candidates = [(id, edit)] + (equivalent(of: id).map { [($0.other, $0.otherEdit)] } ?? [])
        for (id, edit) in candidates {
            for case let tree? in [before, base] where tree.inode(id)?.editID == edit { return (tree, id) }
        }
        return nil
    }

    /// Whether `current`, in the latest version, has the content that the session saw in `id`.
    func hasSeen(_ current: InodeID, as id: InodeID, edit: UInt64) -> Bool {
        original(of: id, edit: edit).map { $0.tree.hasSameContent($0.id, as: current, in: before) } ?? false
    }
}
