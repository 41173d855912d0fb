import Consensus
import Namespace
import Primitives

/// The proposals made at one replica that have not been applied, and who waits for each.
struct ProposalTable {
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

    private static let changesKept = 256

    /// Proposals that Raft has not appended to its log yet; then those in the log, by index.
    private var proposed = OrderedTable<UInt64, Proposer>()
    private var appended = OrderedTable<UInt64, Appended>()
    /// The indexes of timed proposals that the local log has not synced, in ascending order.
    private var unsynced: [UInt64] = []
    /// The directories that the latest proposals changed, by index, until their proposers collect them.
    private var changes: [(index: UInt64, directories: [ChangeInfo])] = []

    var proposers: [Proposer] { proposed.values + appended.values.map(\.who) }
    func isAwaited(_ index: UInt64) -> Bool { appended.contains(index) }

    mutating func add(_ id: ProposalID, by who: Proposer) { proposed[id.rawValue] = who }
    mutating func takeDropped(_ id: ProposalID) -> Proposer? { proposed.remove(id.rawValue) }
    mutating func takeApplied(_ index: UInt64) -> Appended? { appended.remove(index) }

    /// Returns true if this is the first timed proposal that waits for the log to sync.
    mutating func noteAppended(_ id: ProposalID, index: UInt64, term: UInt64) -> Bool {
        guard let who = proposed.remove(id.rawValue) else { return false }
        appended[index] = Appended(term: term, who: who)
        guard case .call(_, _, since: _?) = who else { return false }
        unsynced.append(index)
        return unsynced.count == 1
    }

    /// This node's log is synced through `index`. Whether more is waited for.
    mutating func noteSynced(through index: UInt64, at now: Instant) -> Bool {
        let count = unsynced.prefix { $0 <= index }.count
        for place in unsynced.prefix(count) { _ = appended.update(place) { $0.synced = now } }
        unsynced.removeFirst(count)
        return !unsynced.isEmpty
    }

    /// Forgets all proposals, and returns their proposers.
    mutating func abandon() -> [Proposer] {
        let all = proposers
        proposed = OrderedTable()
        appended = OrderedTable()
        unsynced = []
        return all
    }

    mutating func keepChanges(_ directories: [ChangeInfo], of index: UInt64) {
        guard !directories.isEmpty else { return }
        if changes.count == Self.changesKept { changes.removeFirst() }
        changes.append((index, directories))
    }

    mutating func takeChanges(of index: UInt64) -> [ChangeInfo] {
        guard let place = changes.firstIndex(where: { $0.index == index }) else { return [] }
        return changes.remove(at: place).directories
    }
}
