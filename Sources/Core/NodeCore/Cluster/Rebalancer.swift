import Catalog
import Namespace
import Primitives

/// The state with which leaders move replicas, chunks and leadership to where they belong.
struct Rebalancer {
    var mover = Mover()
    var budget = MoveBudget()
    var surveys = ContentSurveys()
    /// The groups led here whose chunks are being copied.
    private(set) var fills = OrderedTable<GroupID, GroupFill>()
    /// The volumes led here that were written recently.
    private var writers = OrderedTable<GroupID, WriterTally>()

    // MARK: Fills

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

    mutating func acceptLosses(of id: GroupID) { _ = fills.update(id) { $0.acceptLosses() } }

    /// Call when a node has returned: it may have chunks that were lacking.
    mutating func hastenFills(now: Instant) { for id in fills.keys { _ = fills.update(id) { $0.hasten(now: now) } } }

    mutating func shouldReportFill(_ id: GroupID, now: Instant) -> Bool { fills.update(id) { $0.shouldReport(now: now) } ?? true }

    // MARK: Writers

    var writtenVolumes: [GroupID] { writers.keys }

    mutating func noteWrite(to id: GroupID, from region: RegionID, now: Instant) {
        if !writers.contains(id) { writers[id] = WriterTally(at: now) }
        _ = writers.update(id) { $0.note(region) }
    }

    /// Decays a volume's tally. Drops it and returns false if it is empty or this node no longer leads the volume.
    mutating func ageWriters(of id: GroupID, isLeader: Bool, now: Instant) -> Bool {
        _ = writers.update(id) { $0.forget(at: now) }
        if isLeader, writers[id]?.isEmpty == false { return true }
        writers[id] = nil
        return false
    }

    /// The region that the volume's leader should move to, if any.
    mutating func betterLeaderRegion(for record: FilesystemRecord, now: Instant) -> RegionID? {
        writers.update(record.group) { $0.better(than: record.leaderRegion, home: record.region, at: now) } ?? nil
    }
}
