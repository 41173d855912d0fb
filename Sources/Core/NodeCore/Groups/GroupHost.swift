import Catalog
import Consensus
import Primitives

/// The life cycle of this node's replicas: what the disk held at the start, which replicas may not be removed yet, and the hand-over.
struct GroupHost {
    /// The logs of groups that were on the disk and have not been started.
    private var restored = OrderedTable<GroupID, RaftRestored>()
    /// The tombstones of deleted replicas. Each stays until its group returns or its file system is destroyed.
    var tombstones = OrderedTable<GroupID, HardState>()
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
    var applying = OrderedTable<GroupID, PendingEntry>()
    var inspections = OrderedTable<WaitToken, PendingInspection>()
    /// Empty without `NodeSettings.revealsAppliedEntries`.
    var appliedEntries: [(group: GroupID, entry: RaftEntry)] = []

    mutating func restore(_ id: GroupID, _ log: RaftRestored) {
        restored[id] = log
        guard id == .catalog else { return }
        // All entries count, applied or not.
        for entry in log.entries where entry.kind == .command {
            if let command = try? CatalogCommand(xdr: entry.payload), case .changePlacement(let group, _, _) = command.action {
                replanned.insert(group)
            }
        }
    }

    func hasRestored(_ id: GroupID) -> Bool { restored.contains(id) }
    func hasRestoredDiverged(_ id: GroupID) -> Bool { restored.with(id) { $0.hardState.divergedAt != nil } == true }
    func wasReplanned(_ id: GroupID) -> Bool { replanned.contains(id) }
    mutating func takeRestored(_ id: GroupID) -> RaftRestored? { restored.remove(id) }

    /// The state from which a replica starts: its log, else the tombstone of its predecessor, else nothing.
    mutating func takeInitialState(_ id: GroupID, configuration: RaftConfiguration) -> RaftRestored {
        restored.remove(id)?.starting(from: configuration)
            ?? RaftRestored(hardState: tombstones.remove(id) ?? HardState(), initialConfiguration: configuration)
    }

    mutating func noteCatalogKnown() { catalogWasKnown = true }

    mutating func awaitSync(of id: GroupID) { unsynced.append(id) }

    /// Call when the log has synced: records the time in the proposals that are now durable.
    mutating func noteSynced(_ groups: inout OrderedTable<GroupID, HostedGroup>, _ raft: MultiRaft, now: Instant) {
        guard !unsynced.isEmpty else { return }
        unsynced = unsynced.filter { id in
            let durable = raft.durableIndex(of: id)
            return groups.update(id) { $0.proposals.noteSynced(through: durable, at: now) } == true
        }
    }

    mutating func beginHandOver() { isHandingOver = true }
    mutating func endHandOver() { isHandingOver = false }
}
