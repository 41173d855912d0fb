import Consensus
import FileAPI
import Primitives

extension VolumeClient {
    /// Whether the session may lack commits because this node cannot reach the leader, or could not when the session began. A session
    /// that is pinned to a version lacks none.
    func mayBeStale(_ node: NodeServices) -> Bool {
        guard options.version == nil else { return false }
        if ReplicaFreshness.mayMissCommits(of: group, node) { return true }
        guard !isConfirmed, volume.reloads == 0 else { return false }
        // The doubt ends with the cut if the session has missed nothing, or began on a version of its client's choice.
        let isCurrent = options.startsAt != nil || node.groups.with(group, { $0.version == volume.version }) == true
        return !(isCurrent && node.groups.raft.hasCaughtUp(with: group, after: context.openedAt))
    }
}
