import FileAPI
import Namespace
import Primitives

/// A client's attachment to a volume: a snapshot of one version, and what it has staged on it.
/// Reads and staged writes ask nobody; `commit` publishes the staged changes at once.
struct VolumeSession {
    /// The snapshot that was taken, with what the session has published since; changes are computed against it.
    var base: NamespaceTree
    /// The snapshot with what this session has changed.
    var staged: NamespaceState
    /// The last version that the session loaded or published.
    var version: VersionID
    /// What `base` is made of, and the volume's numbers for what the session has published without moving.
    var origin: SnapshotOrigin
    var published = PublishedObjects()
    /// How the commit in progress encodes its change set.
    var commitForm = VolumeChanges.Form.original
    var sendsPatches = false
    /// Changes applied to `staged` since the snapshot.
    var changes: UInt64 = 0
    var handles = OrderedTable<HandleID, VolumeHandle>()
    /// Copies under way of the chunks that staged changes name.
    var placements: [UInt64] = []
    /// A commit or reload is under way; changes wait for it.
    var isChangingVersion = false
    /// A commit of which no result is known: the next one begins with it.
    var pending: PendingCommit?
    /// When the last background commit began, or the session.
    var lastCommit = Instant.zero
    /// Parts of a commit may lie in the log.
    var hasUpload = false
    /// Changes of others that lost to what was staged while a commit was on its way.
    var overtaken: [ConflictRecord] = []
    /// Where the session keeps numbers (`SessionOptions.keepsNumbers`).
    var numbers: SessionNumbers?
    /// Numbers that stand for what a file was when its session moved on, while it is open.
    var retired = OrderedTable<InodeID, Retired>()
    /// Where somebody keeps what is staged (`SessionOptions.journal`).
    var journal: VolumeJournal?
    /// The tree of a past version, which the session reads and never leaves.
    var pinned: NamespaceTree?
    /// How often the snapshot has been replaced.
    var reloads: UInt64 = 0

    /// What the session reads.
    var view: NamespaceTree { pinned ?? staged.tree }

    /// Files whose content is not to be published yet.
    var unfinished: [InodeID] {
        let writers = handles.filter { $0.value.isWritable }
        let synced = Set(writers.filter(\.value.isSynced).compactMap { $0.value.inode })
        var open = writers.compactMap { $0.value.inode }.filter { !synced.contains($0) }
        open.sort()
        return open
    }

    /// Nil where the version that the options name is not kept.
    init?(_ state: NamespaceState, options: SessionOptions) {
        if options.keepsNumbers { numbers = SessionNumbers() }
        guard let wanted = options.version else {
            version = options.startsAt ?? state.version
            origin = SnapshotOrigin(version: version)
            var rebuilt: NamespaceTree?
            if let wanted = options.origin, wanted.last == version, !wanted.ownVersions.isEmpty {
                rebuilt = try? state.tree(at: wanted.version, adding: wanted.ownVersions)
                if rebuilt != nil { origin = wanted }
            }
            guard let tree = rebuilt ?? (version == state.version ? state.tree : try? state.tree(at: version)) else { return nil }
            base = tree
            staged = state.session(on: tree)
            return
        }
        guard let tree = try? state.tree(at: wanted) else { return nil }
        base = tree
        staged = state.session()
        version = wanted
        origin = SnapshotOrigin(version: wanted)
        pinned = tree
    }

    /// Gives a new session inode numbers that its commits keep, and that no other session is likely to use.
    mutating func startStableNumbers(_ session: SessionID, on node: NodeID, at time: WallTime) {
        let owner = SeededGenerator.mix(SeededGenerator.mix(session.rawValue) ^ UInt64(node.rawValue))
        staged.startStableNumbers(seed: owner ^ UInt64(bitPattern: time.nanoseconds))
    }

    /// The change set that publishes `tree`. `latest` is the newest tree of the volume on this node.
    func changeSet(to tree: NamespaceTree, latest: NamespaceTree?) -> VolumeChanges {
        var changes: VolumeChanges =
            published.isEmpty && origin.ownVersions.isEmpty
            ? .between(base: base, staged: tree, version: version, form: commitForm)
            : published.changes(base: base, staged: tree, version: version, latest: latest ?? base, form: commitForm)
        // Stable numbers prove that the cluster's level allows the incremental form, even if this node's catalog lags behind.
        if changes.form == .original, changes.refersToStableNumbers { changes.form = .incremental }
        if sendsPatches, let latest { changes.patchContent(against: latest) }
        return changes
    }

    /// Takes note of its own commit and stays on its snapshot. False where it cannot stay (`PublishedObjects.record`).
    mutating func stay(after pending: PendingCommit, _ commit: VolumeCommit, result: NamespaceTree) -> Bool {
        guard published.record(commit, base: base, published: pending.tree, result: result) else { return false }
        base = pending.tree
        version = commit.version
        origin.add(commit.version)
        changes = staged.tree.records.isIdentical(to: base.records) ? 0 : 1
        placements = changes == 0 ? [] : placements.filter { !pending.placed.contains($0) }
        return true
    }
}

/// An open file of a volume session. It keeps its inode though the session reloads.
struct VolumeHandle {
    let id: HandleID
    let path: FilePath
    let mode: OpenMode
    /// Nil while a replaced file is not published.
    var inode: InodeID?
    var stage: StageID?
    /// End of the furthest write since the last flush.
    var writtenEnd: UInt64 = 0
    var size: UInt64
    /// Synced since it was opened: what it had then may be published.
    var isSynced = false
    var reads = SequentialReads()
    /// The snapshot that reads see, after a reload has moved the session on.
    var pinned: NamespaceTree?
    /// The number by which the session shows it, where it keeps numbers; and whether that stands for the past by now.
    var shown: InodeID?
    var isRetired = false

    var replaces: Bool {
        if case .replace = mode { return true }
        return false
    }

    var isWritable: Bool {
        switch mode {
        case .read: false
        case .write, .create, .replace: true
        }
    }
}
