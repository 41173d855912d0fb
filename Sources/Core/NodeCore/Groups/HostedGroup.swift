import Catalog
import Consensus
import Namespace
import Primitives

/// A replica of a group on this node: its state machine, who leads it, and what waits for it.
struct HostedGroup {
    /// Who is told when a proposal made here is applied.
    enum Proposer: Hashable {
        /// `since` is when it was made, where the answer is to say where its time went.
        case call(NodeID, CallID, since: Instant?)
        case nobody
    }

    /// A proposal in the log.
    struct Appended {
        let term: UInt64
        let who: Proposer
        /// When this node's log had it, where that is asked for and was before now.
        var synced: Instant?
    }

    let id: GroupID
    /// Nil for the catalog, and for what the disk held until the catalog has named it.
    var filesystem: FilesystemID? {
        didSet { noteProgress() }
    }
    private(set) var boxedMachine: Boxed<GroupMachine>
    // What is asked with each housekeeping, worked out when it changes: to look into the machine or a table copies much of the group.
    private(set) var version: VersionID?
    private(set) var knowsCluster = false
    /// Parts of large commits are on their way.
    private(set) var hasUploads = false
    /// What this replica of a volume has; nil for other groups.
    private(set) var progress: VolumeProgress?
    private(set) var tellsProgress = false
    /// The other replicas have not been told so.
    private(set) var hasNews = false
    var applied: UInt64
    var role = RaftRole.follower
    var term: UInt64 = 0
    var leader: NodeID?
    var configuration: RaftConfiguration
    /// Proposals given to Raft and not yet in its log; then those in the log, by index.
    var proposed = OrderedTable<UInt64, Proposer>()
    var appended = OrderedTable<UInt64, Appended>()
    /// Of them, those that this node's log has not synced yet and of which it is asked when; ascending.
    var unsynced: [UInt64] = []
    /// What entries that were proposed here have done to directories, by index, until their proposers have looked. Of the last ones only.
    private var changes: [(index: UInt64, directories: [ChangeInfo])] = []
    private static let changesKept = 256
    /// Steps that wait until an index is applied.
    var appliedWaits: [(index: UInt64, token: WaitToken)] = []
    /// Reads on their way, by the token given to Raft.
    var snapshotIndex: UInt64
    var snapshotInProgress = false
    /// What is applied here was the newest at this moment, or newer things are applied since.
    var freshAsOf: Instant?
    /// Of a volume: how far its regions are.
    var lag = LagTable() {
        didSet { noteProgress() }
    }
    /// Payload of entries applied since the last snapshot was begun.
    var bytesSinceSnapshot = 0
    /// Of a leader with parts of large commits: when it proposes the next tick.
    var tickAt: Instant?
    /// The revision of the plan, and the region, by which leaders are preferred.
    var planRevision: UInt64 = 0
    var leaderRegion: RegionID?
    /// Set when the replica has halted. Raft no longer hosts the group then.
    var halt: GroupHalt?
    /// At the leader: no entry after this index stages a part of an upload.
    var uploadPartsThrough: UInt64 = 0
    /// At the catalog's leader: the time since each running app's last heartbeat.
    var appLeases = LeaseAges<AppID>()
    /// At a file system's leader: the time since each owner of open-file holds was last used.
    var holdLeases = LeaseAges<UInt64>()

    init(
        id: GroupID, filesystem: FilesystemID?, machine: GroupMachine, applied: UInt64, configuration: RaftConfiguration,
        snapshotIndex: UInt64
    ) {
        self.id = id
        self.filesystem = filesystem
        boxedMachine = Boxed(machine)
        self.applied = applied
        self.configuration = configuration
        self.snapshotIndex = snapshotIndex
        noteMachine()
    }

    var isLeader: Bool { role == .leader }

    /// Applies the next entry; returns the result of a command. An entry that cannot be decoded leaves `applied` unchanged.
    mutating func apply(_ entry: RaftEntry, adopting: inout [ChunkReference]) -> Result<[UInt8]?, UndecodableEntry> {
        precondition(entry.index == applied + 1, "\(id): entry \(entry.index) after \(applied)")
        var result: [UInt8]?
        if entry.kind == .command {
            do throws(UndecodableEntry) {
                result = try machine.apply(entry.payload, index: entry.index, adopting: &adopting)
            } catch {
                return .failure(error)
            }
            bytesSinceSnapshot += entry.payload.count
            keepChanges(of: entry.index)
        }
        applied = entry.index
        return .success(result)
    }

    private mutating func keepChanges(of index: UInt64) {
        guard appended[index] != nil, let directories = machine.files?.lastChanges, !directories.isEmpty else { return }
        if changes.count == Self.changesKept { changes.removeFirst() }
        changes.append((index, directories))
    }

    mutating func takeChanges(of index: UInt64) -> [ChangeInfo] {
        guard let place = changes.firstIndex(where: { $0.index == index }) else { return [] }
        return changes.remove(at: place).directories
    }

    /// This node's log is synced through `index`. Whether more is waited for.
    mutating func noteSynced(through index: UInt64, at now: Instant) -> Bool {
        let count = unsynced.prefix { $0 <= index }.count
        for place in unsynced.prefix(count) { _ = appended.update(place) { $0.synced = now } }
        unsynced.removeFirst(count)
        return !unsynced.isEmpty
    }

    var machine: GroupMachine {
        _read { yield boxedMachine.value }
        _modify {
            defer { noteMachine() }
            yield &boxedMachine.value
        }
    }

    private mutating func noteMachine() {
        version = machine.files?.namespace.version
        knowsCluster = machine.catalog.cluster != nil
        hasUploads = machine.hasUploads
        noteProgress()
    }

    private mutating func noteProgress() {
        progress = filesystem?.kind == .volume ? version.map { lag.progress(of: id, applied: $0) } : nil
        tellsProgress = progress != nil
        hasNews = tellsProgress && progress != lag.told
    }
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

extension RaftRestored {
    /// The same, for a group that began with this configuration.
    func starting(from configuration: RaftConfiguration) -> RaftRestored {
        var copy = self
        copy.initialConfiguration = configuration
        return copy
    }
}
