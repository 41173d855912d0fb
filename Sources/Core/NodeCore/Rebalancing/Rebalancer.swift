import Membership
import Namespace
import Primitives

/// Moves replicas, chunks and leadership to where they belong. Each step is recorded in a log, so a new leader continues from there.
///
/// The catalog's leader *plans*: it gives a group other replicas when nodes are lost, drain or join. Each group's leader then *reconciles*
/// its membership with the plan, and *fills* the new nodes with chunks before the old ones may leave. See docs/internals/cluster.md.
struct Rebalancer {
    var planning = MovePlanner()
    /// The groups led here whose chunks are being copied.
    private(set) var fills = OrderedTable<GroupID, GroupFill>()

    private var announcedLoad: FileLoad?

    var gossipLabels: [MemberLabel] { announcedLoad.map { [$0.label] } ?? [] }

    /// Returns true if the other nodes should learn of it.
    mutating func noteLoad(_ load: FileLoad) -> Bool {
        if let known = announcedLoad, max(known.files, load.files) - min(known.files, load.files) <= load.limit / 128 { return false }
        announcedLoad = load
        return true
    }

    /// Begins a round if the revisions have changed or a retry is due. Returns false if the fill is complete.
    mutating func continueFill(
        _ id: GroupID, plan: UInt64, nodes: UInt64, recheck: (applied: UInt64, last: UInt64)? = nil, _ namespace: NamespaceState,
        now: Instant
    ) -> Bool {
        let known = fills[id]
        if let known, known.plan == plan, known.nodes == nodes, (known.recheckedIndex == nil) == (recheck == nil),
            !known.isRetryDue(now: now)
        {
            return !known.isDone
        }
        var fill = GroupFill(plan: plan, nodes: nodes, namespace, replacing: known)
        if let recheck {
            let index = (known?.plan == plan ? known?.recheckedIndex : nil) ?? recheck.last
            fill.recheckedIndex = index
            if recheck.applied < index { fill.fail() }
        }
        fills[id] = fill
        return true
    }

    mutating func store(_ fill: GroupFill, of id: GroupID) { fills[id] = fill }
    mutating func endFill(_ id: GroupID) { fills[id] = nil }

    mutating func requeue(_ chunks: [ChunkReference], for node: NodeID, of id: GroupID) {
        _ = fills.update(id) { $0.requeue(chunks, for: node) }
    }

    mutating func endFillRequest(_ id: GroupID, hasFailed: Bool, lacking: [ChunkID]) {
        _ = fills.update(id) { $0.endRequest(hasFailed: hasFailed, lacking: lacking) }
    }

    mutating func noteFullDisk(in id: GroupID) { _ = fills.update(id) { $0.wasRefusedSpace = true } }

    mutating func acceptLosses(of id: GroupID) { _ = fills.update(id) { $0.acceptLosses() } }

    /// Call when a node has returned: it may have chunks that were lacking.
    mutating func hastenFills(now: Instant) { for id in fills.keys { _ = fills.update(id) { $0.hasten(now: now) } } }

    mutating func shouldReportFill(_ id: GroupID, now: Instant) -> Bool { fills.update(id) { $0.shouldReport(now: now) } ?? true }

    func checkInvariants(_ node: NodeServices) {
        for group in fills.keys { precondition(node.groups.contains(group), "a fill of \(group), which is gone") }
    }
}
