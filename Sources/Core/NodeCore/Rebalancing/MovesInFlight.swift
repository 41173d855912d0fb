import Catalog
import Membership
import Namespace
import Placement
import Primitives

/// The moves that one pass of the planner has found or begun, and the disk space that they may still take on each node.
///
/// The catalog's leader knows the size only of the file systems of which it has a replica. A move of unknown size has its target to itself,
/// so the group's leader can compare the size with that node's free space (`planUndoingMove`).
struct MovesInFlight {
    /// The moves that count toward the limit on concurrent ones.
    private(set) var count = 0
    /// The groups that may be copying chunks to each node.
    private var incoming = OrderedTable<NodeID, [GroupID]>()

    /// A move that waits for a node does not count: it might hold up the others for good.
    init(_ state: CatalogState, _ table: Catalog.RegionTable) {
        for record in state.unsettled where record.plan.voters.allSatisfy({ table.isAlive($0.node) }) {
            if !record.isSettled, !record.policy.scope.isChanging { count += 1 }
            // A new file system has nothing to copy.
            guard record.settledPlan > 0 else { continue }
            let spread = table.nodes.filter { record.kind == .volume && record.policy.scope.stores($0.region) }.map(\.id)
            for target in record.kind == .volume ? spread : record.plan.voters.map(\.node) { note(record.group, at: target) }
        }
    }

    /// A volume's vote moves between replicas, and copies nothing.
    func allows(_ record: FilesystemRecord, to target: NodeID, _ node: NodeServices) -> Bool {
        guard record.kind == .nfs, let space = Self.space(on: target, node) else { return true }
        guard let others = incoming[target] else { return (Self.size(of: record.group, node) ?? 0) <= space }
        var left = space
        for group in others + [record.group] {
            guard let size = Self.size(of: group, node), size <= left else { return false }
            left -= size
        }
        return true
    }

    mutating func add(_ record: FilesystemRecord, to target: NodeID) {
        count += 1
        if record.kind == .nfs { note(record.group, at: target) }
    }

    private mutating func note(_ group: GroupID, at target: NodeID) {
        if incoming.update(target, { $0.append(group) }) == nil { incoming[target] = [group] }
    }

    /// The bytes that moves may add to a node's disk. Nil if the node does not report its disk, or if disks only cache a bucket.
    static func space(on peer: NodeID, _ node: NodeServices) -> UInt64? {
        guard !node.settings.hasBucket, let disk = node.swim.member(peer)?.facts, disk.capacityBytes > 0 else { return nil }
        return ChunkPlacement.spaceForAutomaticMoves(capacity: disk.capacityBytes, free: disk.freeBytes)
    }

    /// The bytes of the present files; nil without a replica here. The receiving node's `MoveBudget` also covers older versions.
    static func size(of group: GroupID, _ node: NodeServices) -> UInt64? {
        node.groups.files(of: group)?.namespace.statistics.allocated
    }
}
