import Catalog
import Consensus
import Membership
import Primitives

// Leadership transfer before a shutdown, so that clients do not wait for an election.
extension NodeState {
    /// Transfers each group led here to the most up-to-date voter, preferably in the leader's region. It repeats until no such group is
    /// left; the host bounds the wait.
    mutating func handOver() {
        guard node.groups.isHandingOver else { return }
        var isOver = true
        for (id, hosted) in node.groups where hosted.isLeader {
            guard let status = node.groups.raft.status(id), status.role == .leader else { continue }
            guard status.transferTarget == nil else {
                isOver = false
                continue
            }
            guard let heir = node.heir(of: id, status) else { continue }
            isOver = false
            driveRaft(.group(id, .transferLeadership(to: heir)))
        }
        if isOver {
            node.groups.endHandOver()
            node.emit(.publish(.handedOver))
        } else {
            node.emit(.startTimer(.handOver, generation: 0, at: node.now + .milliseconds(50)))
        }
    }
}

extension NodeServices {
    func heir(of id: GroupID, _ status: RaftStatus) -> NodeID? {
        let home = id == .catalog ? catalog.catalogPlan?.home : catalog.filesystem(of: id)?.leaderRegion
        let ready = status.peers.filter { peer in
            status.configuration.voters.contains(peer.id) && peer.isReachable && peer.state == .replicate
                && isResponsive(peer.id)
        }
        return ready.max { rank($0, home) < rank($1, home) }?.id
    }

    private func rank(_ peer: RaftStatus.Peer, _ home: RegionID?) -> (Int, Int, UInt64, UInt64) {
        (isSlow(peer.id) ? 0 : 1, region(of: peer.id) == home ? 1 : 0, peer.match, .max - peer.id.rawValue)
    }
}
