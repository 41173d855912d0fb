import Catalog
import Membership
import Placement
import Primitives

/// A node's files and its limit on them, as it gossips them.
struct FileLoad {
    private static var key: String { "files" }

    let files: UInt64
    let limit: UInt64

    init(files: UInt64, limit: UInt64) { (self.files, self.limit) = (min(files, 1 << 40), min(limit, 1 << 40)) }

    /// Nil for a node without a limit.
    init?(_ facts: MemberFacts) {
        let numbers = facts.labels.first { $0.key == Self.key }?.value.split(separator: "/").compactMap { UInt64($0) } ?? []
        guard numbers.count == 2, numbers[1] > 0 else { return nil }
        self.init(files: numbers[0], limit: numbers[1])
    }

    var label: MemberLabel { MemberLabel(Self.key, "\(files)/\(limit)") }

    /// The part of the limit that would be used, in thousandths.
    func share(adding more: UInt64 = 0) -> UInt64 { (files + more) * 1_000 / limit }
}

/// Moves volumes' replicas from a node with many files to one of its region with few, so that a cluster with more nodes holds more files.
///
/// The node that has the replica decides, because only it knows its sessions. A move ends those sessions, so nothing moves while memory
/// is plentiful. Each move lowers the larger of the two nodes' shares, so the moves end.
enum VolumeSpreader {
    /// A node keeps its replicas below this share of its limit, in thousandths.
    private static var threshold: UInt64 { 250 }

    /// The change of plan that moves the largest volume which can go. A volume that `isPinned` stays.
    static func move(from own: FileLoad, _ node: NodeServices, isPinned: (GroupID) -> Bool) -> CatalogAction? {
        // NFS clients can use only the volumes that their node has, and may be idle for any time.
        guard own.share() >= threshold, node.settings.introduction?.endpoints.contains(where: { $0.key == "nfs" }) != true,
            node.knowsCatalog, node.halt(of: .catalog) == nil, !node.groups.isLoading, node.catalog.unsettled.isEmpty
        else { return nil }
        let table = node.regionTable()
        let neighbours = table.nodes(in: node.settings.region)
        guard neighbours.allSatisfy(\.isAlive) else { return nil }
        let peers = neighbours.filter(\.acceptsData).compactMap { peer in
            node.swim.member(peer.id).flatMap { FileLoad($0.facts) }.map { (id: peer.id, load: $0) }
        }
        // A volume of less than a hundredth of the limit is not worth a move.
        let sizes = node.groups.keys(where: { $0.filesystem?.kind == .volume && $0.halt == nil && $0.inodes >= own.limit / 100 })
            .map { id in (files: node.groups.with(id) { $0.inodes } ?? 0, id: id) }
        for (files, id) in sizes.sorted(by: >) {
            // A clone would free no memory here, and take all of it there.
            guard let record = node.catalog.filesystem(of: id), record.isActive, !record.policy.scope.isChanging,
                record.plan.contains(node.settings.id), !isPinned(id), !node.sharesPages(id)
            else { continue }
            let fitting = peers.filter { !record.plan.contains($0.id) && $0.load.share(adding: files) <= min(own.share(), 1_000) * 9 / 10 }
            for peer in fitting.sorted(by: { ($0.load.share(), $0.id) < ($1.load.share(), $1.id) }) {
                if let plan = plan(of: record, replacing: node.settings.id, with: peer.id, table) {
                    return .changePlacement(id, plan, expectedRevision: record.planRevision)
                }
            }
        }
        return nil
    }

    /// Nil if the planner would not keep it, as when it would have fewer zones.
    private static func plan(of record: FilesystemRecord, replacing old: NodeID, with new: NodeID, _ table: Catalog.RegionTable)
        -> ReplicaPlan?
    {
        func moved(_ replica: ReplicaPlan.Replica) -> ReplicaPlan.Replica {
            replica.node == old ? ReplicaPlan.Replica(node: new, region: replica.region) : replica
        }
        let plan = record.plan
        let next = ReplicaPlan(purpose: plan.purpose, home: plan.home, voters: plan.voters.map(moved), learners: plan.learners.map(moved))
        let planner = ReplicaPlanner(
            group: record.group, purpose: plan.purpose, policy: record.policy, table: table, keeping: next, writers: record.writers)
        return (try? planner.plan(home: plan.home)) == next ? next : nil
    }
}
