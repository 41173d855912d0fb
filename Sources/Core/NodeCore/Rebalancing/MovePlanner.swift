import Catalog
import Membership
import Primitives

/// The state that the catalog's leader keeps between its passes over the replica plans.
struct MovePlanner {
    /// Everything that a plan depends on.
    struct Outlook: Equatable {
        let applied: UInt64
        let lost: [NodeID]
        let absent: [NodeID]
        let distancesSampled: Instant?
        /// Counts periods of ten minutes. Free space changes, and back-offs end, without a change of the catalog.
        let period: Int64
    }

    /// The last proposal to move one of a group's replicas to a node, for balance.
    private struct Attempt {
        let target: NodeID
        /// The revisions of the plan and of the node table that it was based on.
        let plan: UInt64
        let nodes: UInt64
        let time: Instant
        let backOff: Duration
    }

    /// The last few samples of the round-trip times between regions, oldest first. A vote moves only if all of them agree.
    struct Distances {
        private static let (period, count) = (Duration.seconds(10), 3)

        private var tables: [Catalog.RegionTable] = []
        private(set) var sampled: Instant?

        /// Empty until there are enough samples.
        var steady: [Catalog.RegionTable] { tables.count == Self.count ? tables : [] }

        func isDue(_ now: Instant) -> Bool { sampled.map { $0 + Self.period <= now } ?? true }

        mutating func add(_ table: Catalog.RegionTable, now: Instant) {
            tables = tables.filter { $0.regions == table.regions }.suffix(Self.count - 1) + [table]
            sampled = now
        }
    }

    var distances = Distances()

    /// The group that was examined last.
    private(set) var cursor = GroupID.catalog
    /// Unreachable nodes, and since when this leader has seen them so.
    private var lostSince = OrderedTable<NodeID, Instant>()
    /// The outlook of the last complete pass, if it changed nothing.
    private var quiet: Outlook?
    private var attempts = OrderedTable<GroupID, [Attempt]>()

    /// Call while this node does not lead the catalog: a new leader counts from its own start.
    mutating func reset() { self = MovePlanner() }

    mutating func noteLost(among catalog: CatalogState, _ swim: SWIMState, besides local: NodeID, now: Instant) {
        for (id, record) in catalog.nodes where id != local {
            if record.state == .removed || swim.isPresent(id) {
                if !lostSince.isEmpty { _ = lostSince.remove(id) }
            } else if lostSince[id] == nil {
                lostSince[id] = now
            }
        }
    }

    func lost(for grace: Duration, now: Instant) -> [NodeID] { lostSince.keys { $0 + grace <= now } }

    /// Whether this move has been made before, for the same nodes. It is wanted again only if it was undone, and then waits for an hour,
    /// doubled each time up to a day.
    func isBackingOff(_ record: FilesystemRecord, to target: NodeID, nodes: UInt64, now: Instant) -> Bool {
        guard let last = attempts[record.group]?.first(where: { $0.target == target && $0.nodes == nodes }) else { return false }
        return last.plan != record.planRevision && now < last.time + last.backOff
    }

    mutating func noteAttempt(_ record: FilesystemRecord, to target: NodeID, nodes: UInt64, now: Instant) {
        let known = (attempts[record.group] ?? []).filter { $0.nodes == nodes }
        var backOff = Duration.seconds(3_600)
        if let last = known.first(where: { $0.target == target }) {
            backOff = last.plan == record.planRevision ? last.backOff : min(last.backOff * 2, .seconds(86_400))
        }
        let attempt = Attempt(target: target, plan: record.planRevision, nodes: nodes, time: now, backOff: backOff)
        attempts[record.group] = known.filter { $0.target != target } + [attempt]
        for group in attempts.keys(where: { list in list.allSatisfy { $0.time + $0.backOff * 2 < now } }) { _ = attempts.remove(group) }
    }

    /// Whether another pass would find nothing to change.
    func isQuiet(_ outlook: Outlook) -> Bool { quiet == outlook }

    /// `last` is nil if the pass reached the end of the table.
    mutating func endPass(stoppedAt last: GroupID?, hasMoved: Bool, _ outlook: Outlook) {
        // A pass that began in the middle has seen only the end of the table.
        quiet = last == nil && !hasMoved && cursor == .catalog ? outlook : nil
        cursor = last ?? .catalog
    }
}
