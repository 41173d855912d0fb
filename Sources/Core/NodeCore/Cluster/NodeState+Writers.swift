import Catalog
import Membership
import Primitives

// The leader of a volume follows those who write: what it counts it tells the catalog, by which all
// replicas know where a leader is preferred, and the planner where a voter is.

extension NodeState {
    /// A change was asked for from a node. Network file systems stay in their primary region.
    mutating func noteWriter(_ node: NodeID, of group: GroupID) {
        guard (groups.with(group) { $0.filesystem?.kind } ?? nil) == .volume,
            let region = region(of: node), scope(of: group).stores(region)
        else { return }
        rebalancer.noteWrite(to: group, from: region, now: now)
    }

    /// Once a second: forgets, and proposes where the leader shall be.
    mutating func followWriters(into effects: inout [Effect]) {
        for id in rebalancer.writtenVolumes {
            let isLeader = groups.with(id) { $0.isLeader } ?? false
            guard rebalancer.ageWriters(of: id, isLeader: isLeader, now: now) else { continue }
            guard let record = catalog.filesystem(of: id), record.isActive else { continue }
            // A majority at home commits without a wide-area round trip: from elsewhere the one to there is all that
            // there is to pay, wherever the leader is.
            guard record.plan.voters.count(where: { $0.region == record.region }) * 2 <= record.plan.voters.count else { continue }
            if let better = rebalancer.betterLeaderRegion(for: record, now: now) { tellCatalog(.noteWriters(id, better), into: &effects) }
        }
    }
}
