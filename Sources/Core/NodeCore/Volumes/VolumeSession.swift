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
    /// Whether the commit in progress sends only the changed extents of files.
    var sendsPatches = false
    /// Changes applied to `staged` since the snapshot.
    var changes: UInt64 = 0
    var handles = OrderedTable<HandleID, VolumeHandle>()
    /// The handles that have a stage, or a store in flight.
    var dirty: [HandleID] = []
    var openFiles = OpenFiles()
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
    /// Where the session keeps numbers (`SessionOptions.keepsNumbers`).
    var numbers: SessionNumbers?
    /// Numbers that stand for what a file was when its session moved on, while it is open.
    var retired = OrderedTable<InodeID, Retired>()
    /// The numbers of the orphans in `staged`, by the numbers that the client knows.
    var orphans = OrderedTable<InodeID, InodeID>()
    var earlier = EarlierViews()
    /// Where somebody keeps what is staged (`SessionOptions.journal`).
    var journal: VolumeJournal?
    /// The tree of a past version, which the session reads and never leaves.
    var pinned: NamespaceTree?
    /// How often the snapshot has been replaced.
    var reloads: UInt64 = 0

    /// What the session reads.
    var view: NamespaceTree { pinned ?? staged.tree }

    /// What a commit that leaves out open files publishes.
    func settledTree(at time: WallTime) -> NamespaceTree {
        var named = staged
        for (_, orphan) in orphans { named.dropOrphan(orphan) }
        return openFiles.tree(settling: named, base: base, time: time)
    }

    /// Nil if a version that the options name is not kept.
    init?(_ state: NamespaceState, options: SessionOptions) {
        if options.keepsNumbers { numbers = SessionNumbers() }
        guard let wanted = options.version else {
            version = options.startsAt ?? state.version
            origin = SnapshotOrigin(version: version)
            guard let tree = version == state.version ? state.tree : try? state.tree(at: version) else { return nil }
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
        numbers?.startFreshNumbers(seed: owner ^ UInt64(bitPattern: time.nanoseconds))
    }

    /// `tree` is the session's tree before the open created or truncated the file.
    mutating func add(_ handle: VolumeHandle, before tree: NamespaceTree) {
        handles[handle.id] = handle
        if handle.isWritable, let inode = handle.inode { openFiles.open(inode, before: tree) }
    }

    /// With `settles`, the file's present state may be published although other handles still write it.
    mutating func remove(_ id: HandleID, settles: Bool) {
        dirty.removeAll { $0 == id }
        guard let handle = handles.remove(id), handle.isWritable, let inode = handle.inode else { return }
        if settles { openFiles.settle(inode, in: staged.tree) }
        openFiles.close(inode)
    }

    /// The change set that publishes `tree`. `latest` is the newest tree of the volume on this node.
    func changeSet(to tree: NamespaceTree, latest: NamespaceTree?) -> VolumeChanges {
        var changes = published.changes(base: base, staged: tree, version: version, latest: latest ?? base)
        if sendsPatches, let latest { changes.patchContent(against: latest) }
        return changes
    }

    /// Takes note of its own commit and stays on its snapshot. False where it cannot stay (`PublishedObjects.record`).
    mutating func stay(after pending: PendingCommit, _ commit: VolumeCommit, result: NamespaceTree) -> Bool {
        guard published.record(commit, base: base, published: pending.tree, result: result) else { return false }
        if journal?.loaded == nil { journal?.loaded = (version, base) }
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
    /// The writes since the last store began.
    var stage: StageID?
    /// The token of the store in flight. The handle has no stage meanwhile.
    var store: WaitToken?
    var size: UInt64
    /// How many stores have failed, how many of those a flush has reported, and why the last one failed.
    var failures = (count: 0, reported: 0, last: FileFailure?.none)
    /// Whether a store has put content into the tree.
    var hasStored = false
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
