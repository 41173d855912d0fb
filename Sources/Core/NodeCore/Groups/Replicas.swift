import Catalog
import Consensus
import Primitives

/// This node's replicas, the Raft instances that feed them, and the tombstones of those that were deleted.
///
/// No group has both a replica and a tombstone. Raft does not run a halted replica. A job applies an entry only to a replica that exists.
struct Replicas: Sequence {
    private var table = OrderedTable<GroupID, HostedGroup>()
    private(set) var raft: MultiRaft
    /// Effects of Raft that only `NodeState` can execute. Empty between events.
    private(set) var postponedEffects: [MultiRaftEffect] = []
    /// The logs of groups that were on the disk and have not been started.
    private var restored = OrderedTable<GroupID, RaftRestored>()
    /// The groups that the host is still reading from the disk, with the other replicas' reports. They have no replica here until then.
    private var loading = OrderedTable<GroupID, OrderedTable<NodeID, VolumeProgress>>()
    /// The tombstones of deleted replicas. Each stays until its group returns or its file system is destroyed.
    private(set) var tombstones = OrderedTable<GroupID, HardState>()
    /// The groups whose plan had changed before the node stopped, according to the catalog's log.
    private var replanned: Set<GroupID> = []
    /// These replicas receive nothing from their groups.
    var departing = Departures()
    var catalogChecks = CatalogChecks()
    /// Groups led here with timed proposals that the local log has not synced.
    private var unsynced: [GroupID] = []
    /// The catalog has been current here at some time since the start.
    private(set) var catalogWasKnown = false
    private(set) var isHandingOver = false
    /// The large entries and proposals that jobs are working on.
    private(set) var applying = OrderedTable<GroupID, PendingEntry>()
    private(set) var inspections = OrderedTable<WaitToken, PendingInspection>()
    /// Empty without `NodeSettings.revealsAppliedEntries`.
    private var revealed: [(group: GroupID, entry: RaftEntry)] = []

    init(raft: MultiRaft) { self.raft = raft }

    func checkInvariants() {
        precondition(postponedEffects.isEmpty, "an event has left effects of Raft unexecuted")
        for id in tombstones.keys { precondition(!contains(id), "\(id) has both a replica and a tombstone") }
        for id in loading.keys { precondition(!contains(id), "\(id) has a replica before its state was loaded") }
        for id in applying.keys { precondition(contains(id), "an entry is being applied to \(id), which is gone") }
        for id in keys(where: { $0.halt != nil }) { precondition(!raft.contains(id), "Raft runs \(id), which has halted") }
    }

    // MARK: Access, inlined because a call could copy every table

    @inline(__always) var keys: [GroupID] { table.keys }
    @inline(__always) func keys(where isWanted: (HostedGroup) -> Bool) -> [GroupID] { table.keys(where: isWanted) }
    @inline(__always) func contains(_ id: GroupID) -> Bool { table.contains(id) }
    @inline(__always) func makeIterator() -> OrderedTable<GroupID, HostedGroup>.Iterator { table.makeIterator() }
    /// A copy of the replica. `with` and `update` work in place.
    @inline(__always) subscript(id: GroupID) -> HostedGroup? { table[id] }
    @inline(__always) func with<Result>(_ id: GroupID, _ body: (HostedGroup) -> Result) -> Result? { table.with(id, body) }
    @inline(__always) mutating func update<Result>(_ id: GroupID, _ body: (inout HostedGroup) -> Result) -> Result? {
        table.update(id, body)
    }
    @inline(__always) func leads(_ id: GroupID) -> Bool { with(id) { $0.isLeader } ?? false }
    @inline(__always) func leader(of id: GroupID) -> NodeID? { with(id) { $0.leader } ?? nil }
    @inline(__always) func files(of id: GroupID) -> FilesMachine? { with(id) { $0.machine.files } ?? nil }

    // MARK: Life cycle

    /// Adds what the disk held when the node started.
    mutating func restore(_ stored: NodeState.Restored) {
        for id in stored.loading { loading[id] = OrderedTable() }
        for (id, log, machine) in stored.groups {
            let reports = loading.remove(id)
            restore(id, log, machine)
            if let reports { _ = table.update(id) { $0.lag.reports = reports } }
        }
        for (id, image) in stored.images { _ = table.update(id) { $0.images.restore(image) } }
    }

    var isLoading: Bool { !loading.isEmpty }
    func isLoading(_ id: GroupID) -> Bool { !loading.isEmpty && loading.contains(id) }

    mutating func noteReport(_ report: VolumeProgress, from peer: NodeID) {
        if table.update(report.group, { $0.lag.reports[peer] = report }) == nil { _ = loading.update(report.group) { $0[peer] = report } }
    }

    private mutating func restore(_ id: GroupID, _ log: RaftRestored, _ machine: GroupMachine?) {
        guard !log.isTombstone else { return tombstones[id] = log.hardState }
        table[id] = HostedGroup(
            id: id, filesystem: machine?.filesystem, machine: machine ?? GroupMachine(), applied: log.snapshot?.index ?? 0,
            configuration: log.snapshot?.configuration ?? log.initialConfiguration, snapshotIndex: log.snapshot?.index ?? 0)
        _ = table.update(id) { $0.lag.restoredCommit = Swift.min(log.hardState.commit, log.entries.last?.index ?? 0) }
        restored[id] = log
        // All entries of the catalog count, applied or not.
        for entry in log.entries where id == .catalog && entry.kind == .command {
            if case .changePlacement(let group, _, _)? = (try? CatalogCommand(xdr: entry.payload))?.action { replanned.insert(group) }
        }
    }

    func hasRestored(_ id: GroupID) -> Bool { restored.contains(id) }
    func hasRestoredDiverged(_ id: GroupID) -> Bool { restored.with(id) { $0.hardState.divergedAt != nil } == true }
    func wasReplanned(_ id: GroupID) -> Bool { replanned.contains(id) }

    /// Adds a replica unless it exists. Returns the state from which it starts: its log, else its predecessor's tombstone, else nothing.
    mutating func add(_ id: GroupID, of filesystem: FilesystemID?, empty: GroupMachine, configuration: RaftConfiguration) -> RaftRestored {
        if !contains(id) {
            table[id] = HostedGroup(
                id: id, filesystem: filesystem, machine: empty, applied: 0, configuration: configuration, snapshotIndex: 0)
        }
        var log = restored.remove(id) ?? RaftRestored(hardState: tombstones.remove(id) ?? HardState(), initialConfiguration: configuration)
        log.initialConfiguration = configuration
        return log
    }

    /// Drops the log of a replica that was never started. Returns the tombstone that the replica would leave, started or not.
    mutating func prepareRemoval(_ id: GroupID) -> HardState? {
        let unstarted = restored.remove(id)?.tombstone
        return raft.tombstone(of: id) ?? table[id]?.tombstone ?? unstarted
    }

    /// The caller then stops its Raft instance, answers what waits for it, and calls `endRemoval`.
    mutating func beginRemoval(_ id: GroupID) -> HostedGroup? { table.remove(id) }

    mutating func endRemoval(_ id: GroupID, leaving tombstone: HardState?) {
        departing.end(id)
        tombstones[id] = tombstone
    }

    /// Drops the unstarted log and the tombstone of a destroyed group. Returns whether there was a tombstone.
    mutating func forget(_ id: GroupID) -> Bool {
        restored[id] = nil
        return tombstones.remove(id) != nil
    }

    mutating func noteCatalogKnown() { catalogWasKnown = true }
    mutating func beginHandOver() { isHandingOver = true }
    mutating func endHandOver() { isHandingOver = false }

    // MARK: Raft

    mutating func startRaft(_ id: GroupID, from log: RaftRestored, now: Instant, into out: inout [MultiRaftEffect]) {
        raft.addGroup(id, restored: log, now: now, into: &out)
    }

    mutating func stopRaft(_ id: GroupID, into out: inout [MultiRaftEffect]) {
        endApplying(to: id)
        raft.removeGroup(id, into: &out)
    }

    mutating func handle(_ event: MultiRaftEvent, now: Instant, into out: inout [MultiRaftEffect]) {
        raft.handle(event, now: now, into: &out)
    }
    mutating func saveCommits(into out: inout [MultiRaftEffect]) { raft.saveCommits(into: &out) }
    mutating func postpone(_ effect: MultiRaftEffect) { postponedEffects.append(effect) }
    mutating func takePostponed() -> [MultiRaftEffect] { exchange(&postponedEffects, with: []) }

    mutating func noteAppended(_ proposal: ProposalID, to id: GroupID, index: UInt64, term: UInt64) {
        let isFirstUnsynced = table.update(id) { $0.proposals.noteAppended(proposal, index: index, term: term) }
        if isFirstUnsynced == true { unsynced.append(id) }
    }

    /// Call when the log has synced: records the time in the proposals that are now durable.
    mutating func noteSynced(now: Instant) {
        for id in exchange(&unsynced, with: []) {
            let durable = raft.durableIndex(of: id)
            if table.update(id, { $0.proposals.noteSynced(through: durable, at: now) }) == true { unsynced.append(id) }
        }
    }

    mutating func beginApplying(_ entry: PendingEntry, to id: GroupID) { applying[id] = entry }
    mutating func endApplying(to id: GroupID) { applying[id] = nil }
    mutating func beginInspection(_ inspection: PendingInspection, _ token: WaitToken) { inspections[token] = inspection }
    mutating func endInspection(_ token: WaitToken) -> PendingInspection? { inspections.remove(token) }
    mutating func reveal(_ entry: RaftEntry, of id: GroupID) { revealed.append((group: id, entry: entry)) }
    mutating func takeRevealed() -> [(group: GroupID, entry: RaftEntry)] { exchange(&revealed, with: []) }
}
