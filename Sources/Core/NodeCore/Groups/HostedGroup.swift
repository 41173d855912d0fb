import Catalog
import Consensus
import Namespace
import Primitives

/// A replica of a group on this node: its state machine, who leads it, and what waits for it.
struct HostedGroup {
    let id: GroupID
    /// Nil for the catalog, and for what the disk held until the catalog has named it.
    var filesystem: FilesystemID? {
        didSet { noteProgress() }
    }
    private(set) var boxedMachine: Boxed<GroupMachine>
    // What is asked with each housekeeping, worked out when it changes: to look into the machine or a table copies much of the group.
    private(set) var version: VersionID?
    private(set) var knowsCluster = false
    /// The records of the live tree.
    private(set) var records = 0
    /// Parts of large commits are on their way.
    private(set) var hasUploads = false
    /// What this replica of a volume has; nil for other groups.
    private(set) var progress: VolumeProgress?
    /// The other replicas have not been told so.
    private(set) var hasNews = false
    private(set) var applied: UInt64
    private(set) var role = RaftRole.follower
    private(set) var term: UInt64 = 0
    private(set) var leader: NodeID?
    var configuration: RaftConfiguration
    var proposals = ProposalTable()
    /// Steps that wait until an index is applied.
    private(set) var appliedWaits: [(index: UInt64, token: WaitToken)] = []
    var snapshots: SnapshotSchedule
    var images = CloneImages()
    /// What is applied here was the newest at this moment, or newer things are applied since.
    var freshAsOf: Instant?
    /// Of a volume: how far its regions are.
    var lag = LagTable() {
        didSet { noteProgress() }
    }
    /// Of a leader with parts of large commits: when it proposes the next tick.
    var tickAt: Instant?
    /// The plan that this replica has last followed, and the leaders that Raft was told to prefer.
    var planRevision: UInt64 = 0
    var preferredLeaders: [NodeID] = []
    /// Set when the replica has halted. Raft no longer hosts the group then.
    private(set) var halt: GroupHalt?
    /// The digest that this replica has last reported for a check.
    var reportedDigest: (index: UInt64, digest: Digest)?
    /// The tombstone that a halted replica would leave.
    private(set) var tombstone: HardState?
    /// At the leader: no entry after this index stages a part of an upload.
    var uploadPartsThrough: UInt64 = 0
    /// At the leader: the check of the catalog that a change of the membership waits for.
    var catalogCheck: UInt64 = 0
    /// At the catalog's leader: the time since each running app's last heartbeat.
    var appLeases = LeaseAges<AppID>()
    /// At a file system's leader: the time since each owner of open-file holds was last used.
    var holdLeases = LeaseAges<UInt64>()
    /// At a network file system's leader: the seconds for which its snapshots have been waiting for the next tick.
    var snapshotTickAge: UInt32 = 0

    init(
        id: GroupID, filesystem: FilesystemID?, machine: GroupMachine, applied: UInt64, configuration: RaftConfiguration,
        snapshotIndex: UInt64
    ) {
        self.id = id
        self.filesystem = filesystem
        boxedMachine = Boxed(machine)
        self.applied = applied
        self.configuration = configuration
        snapshots = SnapshotSchedule(index: snapshotIndex, size: machine.loadedBytes, pagedRecords: machine.pagedRecords)
        noteMachine()
        noteMembers(configuration.members)
    }

    mutating func restart(from machine: GroupMachine, members: [NodeID]) {
        self.machine = machine
        reportedDigest = nil
        lag.joinedAt = OrderedTable()
        noteMembers(members)
    }

    /// Replaces the state with a snapshot from the leader.
    mutating func install(_ machine: GroupMachine, _ metadata: SnapshotMetadata) {
        restart(from: machine, members: metadata.configuration.members)
        (applied, configuration) = (metadata.index, metadata.configuration)
        snapshots.noteReceived(index: metadata.index, size: machine.loadedBytes, pagedRecords: machine.pagedRecords)
        (lag.incoming, lag.awaited) = (OrderedTable(), OrderedTable())
    }

    /// Takes the machine to which a job has applied the next entry.
    mutating func adopt(_ machine: GroupMachine, after entry: RaftEntry) {
        self.machine = machine
        applied = entry.index
        snapshots.noteApplied(bytes: entry.payload.count)
    }

    /// Returns whether the replica has led until now.
    mutating func changeRole(to role: RaftRole, term: UInt64, leader: NodeID?) -> Bool {
        defer { (self.role, self.term, self.leader) = (role, term, leader) }
        return isLeader
    }

    mutating func keepTombstone(_ tombstone: HardState) { self.tombstone = tombstone }
    mutating func restoreHalt(from log: RaftRestored) { tombstone = log.tombstone }

    /// Returns the steps that wait for entries which the replica will now never apply.
    mutating func stop(_ halt: GroupHalt) -> [WaitToken] {
        self.halt = halt
        return takeWaits(satisfied: false)
    }

    mutating func addWait(_ token: WaitToken, for index: UInt64) { appliedWaits.append((index, token)) }

    mutating func takeWaits(satisfied: Bool) -> [WaitToken] {
        let applied = applied
        defer { appliedWaits.removeAll { ($0.index <= applied) == satisfied } }
        return appliedWaits.filter { ($0.index <= applied) == satisfied }.map { $0.token }
    }

    private mutating func noteMembers(_ members: [NodeID]) {
        var joinedAt = OrderedTable<NodeID, VersionID>()
        for member in members { joinedAt[member] = lag.joinedAt[member] ?? version ?? VersionID(0) }
        lag.formerMembers = (lag.formerMembers + lag.joinedAt.keys).filter { !joinedAt.contains($0) }
        lag.joinedAt = joinedAt
    }

    var isLeader: Bool { role == .leader }
    var tellsProgress: Bool { progress != nil }

    /// Applies the next entry; returns the result of a command. An entry that cannot be decoded leaves `applied` unchanged.
    mutating func apply(_ entry: RaftEntry, adopting: inout [ChunkReference]) -> Result<[UInt8]?, UndecodableEntry> {
        precondition(entry.index == applied + 1, "\(id): entry \(entry.index) after \(applied)")
        var result: [UInt8]?
        if entry.kind == .command {
            let before = version?.rawValue ?? 0
            let images = self.images.durable
            do throws(UndecodableEntry) {
                result = try machine.apply(entry.payload, index: entry.index, images: images, adopting: &adopting)
            } catch {
                return .failure(error)
            }
            if version?.rawValue == before + NamespaceState.lostVersionGap {
                // After a rebuild, chunks of earlier versions may never come. Waiting for them would hold back every later version.
                (lag.incoming, lag.awaited) = (OrderedTable(), OrderedTable())
            }
            noteApplied(bytes: entry.payload.count)
            adopting.removeRepeatedChunks()
            if proposals.isAwaited(entry.index), let directories = machine.files?.lastChanges {
                proposals.keepChanges(directories, of: entry.index)
            }
        }
        if entry.kind == .configuration, let new = try? RaftConfiguration(xdr: entry.payload) { noteMembers(new.members) }
        applied = entry.index
        return .success(result)
    }

    /// Counts a command towards the next snapshot, and keeps the hashing that its digest will need small.
    mutating func noteApplied(bytes: Int) {
        snapshots.noteApplied(bytes: bytes)
        if snapshots.takeHashingTurn(inodes: inodes) { _ = machine.files?.namespace.tree.digest }
    }

    /// The inodes of the live tree, with its root; 0 for the catalog.
    var inodes: UInt64 { boxedMachine.value.files?.namespace.tree.statistics.inodes ?? 0 }

    /// Equal in a file system and its clones; nil for the catalog.
    var salt: UInt64? { boxedMachine.value.files?.namespace.tree.salt }

    var machine: GroupMachine {
        _read { yield boxedMachine.value }
        _modify {
            defer { noteMachine() }
            yield &boxedMachine.value
        }
    }

    private mutating func noteMachine() {
        version = machine.files?.namespace.version
        records = machine.files?.namespace.tree.records.count ?? 0
        knowsCluster = machine.catalog.cluster != nil
        hasUploads = machine.hasUploads
        if applied < lag.restoredCommit, let version { lag.floor = version }
        noteProgress()
    }

    private mutating func noteProgress() {
        progress = filesystem?.kind == .volume ? version.map { lag.progress(of: id, applied: $0) } : nil
        hasNews = tellsProgress && progress != lag.told
    }
}

extension GroupMachine {
    /// The records of the live tree if `isPaged`; otherwise 0.
    var pagedRecords: Int { isPaged ? files?.namespace.tree.records.count ?? 0 : 0 }
}

extension RaftRole {
    /// The word for it in lists and logs.
    var word: String {
        switch self {
        case .follower: "follower"
        case .preCandidate: "pre-candidate"
        case .candidate: "candidate"
        case .leader: "leader"
        }
    }
}
