import Catalog
import Consensus
import FileAPI
package import Membership
package import Primitives

/// Leaders, quorums, members and replication lag as one node sees them. Its size depends on the nodes, not on the file systems.
package struct ClusterHealth: Sendable {
    /// Counts of the Raft groups of one kind.
    package struct Groups: Sendable {
        /// In the whole cluster, so that a group is counted even when all of its replicas are down.
        package var total = 0
        /// With at least one voter down. Includes `withoutQuorum`.
        package var degraded = 0
        package var withoutQuorum = 0
        /// On this node.
        package var replicas = 0
        package var leading = 0
        package var leaderless = 0
    }

    package struct Member: Sendable {
        package let id: NodeID
        package let name: String
        package let region: RegionID
        /// Nil if gossip has not heard of the node, or has forgotten it.
        package let status: MemberStatus?
        /// Committed entries that the node has not acknowledged, in the groups that this node leads.
        package let lagEntries: UInt64
    }

    /// How far a region is behind in the volumes that this node leads.
    package struct Lag: Sendable {
        package let region: RegionID
        /// The maximum over those volumes.
        package var time = Duration.zero
        /// The sum over those volumes.
        package var bytes: UInt64 = 0
    }

    package var catalog = Groups()
    package var volumes = Groups()
    package var networkFilesystems = Groups()
    /// The catalog's nodes, except removed ones.
    package var members: [Member] = []
    package var regions: [Lag] = []
}

extension NodeState {
    /// Takes time in proportion to the number of file systems. Sends nothing, so quiesced groups stay quiesced.
    package var health: ClusterHealth {
        let state = node.catalog
        let nodes = state.nodes.values.filter { $0.state != .removed }
        var health = ClusterHealth()
        var lagEntries = OrderedTable<NodeID, UInt64>()
        var regions = OrderedTable<RegionID, ClusterHealth.Lag>()
        for peer in nodes { regions[peer.region] = ClusterHealth.Lag(region: peer.region) }
        tally(.catalog, plannedVoters: [], in: &health.catalog, &lagEntries)
        for (_, record) in state.filesystems where record.isActive {
            let voters = record.plan.voters.map(\.node)
            guard record.id.kind == .volume else {
                tally(record.group, plannedVoters: voters, in: &health.networkFilesystems, &lagEntries)
                continue
            }
            tally(record.group, plannedVoters: voters, in: &health.volumes, &lagEntries)
            guard node.groups.raft.leader(of: record.group) == node.settings.id else { continue }
            for behind in ReplicationLag.lag(of: record.group, node) {
                _ = regions.update(behind.region) {
                    $0.time = max($0.time, behind.time)
                    $0.bytes += min(behind.bytes, UInt64.max - $0.bytes)
                }
            }
        }
        health.regions = regions.values
        health.members = nodes.map {
            ClusterHealth.Member(
                id: $0.id, name: $0.name, region: $0.region, status: node.swim.member($0.id)?.status, lagEntries: lagEntries[$0.id] ?? 0)
        }
        return health
    }

    private func tally(
        _ group: GroupID, plannedVoters: [NodeID], in counts: inout ClusterHealth.Groups, _ lagEntries: inout OrderedTable<NodeID, UInt64>
    ) {
        let status = node.groups.raft.status(group)
        let peers = status?.peers ?? []
        let configured = status?.configuration.voters ?? []
        let voters = configured.isEmpty ? plannedVoters : configured
        // Gossip can work while the peer connection does not, as with an expired certificate. The leader knows that too.
        let up = voters.count { voter in
            if voter == node.settings.id { return true }
            return node.swim.member(voter)?.status == .alive && !peers.contains { $0.id == voter && !$0.isReachable }
        }
        let hasQuorum = up > voters.count / 2
        counts.total += 1
        if up < voters.count || !hasQuorum { counts.degraded += 1 }
        if !hasQuorum { counts.withoutQuorum += 1 }
        guard let status else { return }
        counts.replicas += 1
        // A quiesced group keeps its leader. That leader does not step down when it loses its majority, until a request wakes it.
        if status.leader == nil || !hasQuorum {
            counts.leaderless += 1
        } else if status.leader == node.settings.id {
            counts.leading += 1
        }
        for peer in peers where peer.match < status.commitIndex {
            lagEntries[peer.id] = (lagEntries[peer.id] ?? 0) + (status.commitIndex - peer.match)
        }
    }
}
