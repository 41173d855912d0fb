import Catalog
import Consensus
import Membership
import Primitives

// Undoes a move of a network file system that only serves balance, and cannot finish. The group's leader decides, because only it knows
// the size and the progress of the copy. `MovePlanner` keeps the catalog's leader from repeating the move at once.
extension Rebalancer {
    /// With the back-off between rounds, these take at least 35 s.
    private static let failedRoundsMax = 4

    /// Runs every second.
    func undoFailedMoves(_ node: inout NodeServices) {
        for id in node.groups.keys(where: { $0.isLeader && $0.filesystem?.kind == .nfs }) {
            guard let plan = planUndoingMove(of: id, node), let revision = node.withRecord(of: id, { $0.planRevision }) else { continue }
            node.changeCatalog(.changePlacement(id, plan, expectedRevision: revision))
        }
    }

    /// The present voters as a plan, if the new voter is down, lacks space or fails to fetch the chunks. Nil if the move is needed: a
    /// present voter is down or drains, or the planner would replace one for another reason.
    func planUndoingMove(of id: GroupID, _ node: NodeServices) -> ReplicaPlan? {
        guard node.withRecord(of: id, { $0.kind == .nfs && $0.isStored && !$0.isSettled && $0.settledPlan > 0 }) == true,
            let record = node.catalog.filesystem(of: id), let present = node.groups.raft.configuration(of: id), !present.isJoint,
            present.voters.count == record.plan.voters.count,
            let target = record.plan.voters.map(\.node).first(where: { !present.voters.contains($0) }),
            present.voters.allSatisfy({ node.swim.isPresent($0) && node.directory[$0]?.state == .active })
        else { return nil }
        // Gossip may not know a node yet that has just joined.
        var hasFailed = node.swim.absentMembers.contains(target)
        if let fill = fills[id], fill.plan == record.planRevision {
            if fill.wasRefusedSpace || fill.failedRounds >= Self.failedRoundsMax { hasFailed = true }
        } else if let space = MovesInFlight.space(on: target, node), let size = MovesInFlight.size(of: id, node), size > space {
            hasFailed = true
        }
        guard hasFailed else { return nil }
        let voters = present.voters.map { ReplicaPlan.Replica(node: $0, region: record.plan.home) }
        let former = ReplicaPlan(purpose: .nfs, home: record.plan.home, voters: voters, learners: [])
        let successor = nextPlan(id, former, record.policy, isSettled: true, lost: [], node.regionTable(), node.catalog, node)
        return successor == nil ? former : nil
    }
}
