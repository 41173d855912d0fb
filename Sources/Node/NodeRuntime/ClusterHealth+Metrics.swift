import FileAPI
import Membership
import NodeAPI
import NodeCore
import Primitives

// The gauges that alerts are built on (docs/reference/metrics.md). The number of series is bounded.

extension ClusterHealth {
    var metrics: [NodeStatus.Metric] {
        var out: [NodeStatus.Metric] = []
        func gauge(_ name: String, _ help: String, _ value: Double, _ labels: [(String, String)]) {
            out.append(NodeStatus.Metric(name: "atoll_\(name)", help: help, kind: .gauge, labels: labels, value: value))
        }
        for (kind, groups) in [("catalog", catalog), ("volume", volumes), ("nfs", networkFilesystems)] {
            let labels = [("kind", kind)]
            gauge("groups", "Raft groups in the cluster.", Double(groups.total), labels)
            gauge("groups_degraded", "Raft groups with at least one voter down.", Double(groups.degraded), labels)
            gauge("groups_without_quorum", "Raft groups that lack a majority of their voters.", Double(groups.withoutQuorum), labels)
            gauge("replicas", "Running replicas on this node.", Double(groups.replicas), labels)
            gauge("replicas_leading", "Replicas on this node that lead their group.", Double(groups.leading), labels)
            gauge("replicas_leaderless", "Replicas on this node that know no leader with a quorum.", Double(groups.leaderless), labels)
        }
        let states: [MemberStatus?] = [.alive, .suspect, .dead, .left, nil]
        for state in states {
            let count = members.count { $0.status == state }
            gauge("members", "Nodes of the cluster by gossip state.", Double(count), [("state", state?.description ?? "unknown")])
        }
        for member in members {
            let labels = [("peer", "\(member.id.rawValue)"), ("peer_name", member.name), ("region", member.region.name)]
            gauge("member_alive", "1 if gossip reports the node alive.", member.status == .alive ? 1 : 0, labels)
            gauge(
                "replication_lag_entries", "Committed log entries that a node has not acknowledged, in groups led by this node.",
                Double(member.lagEntries), labels)
        }
        for lag in regions {
            let labels = [("region", lag.region.name)]
            gauge(
                "replication_lag_seconds", "Age of the oldest commit that a region lacks, in volumes led by this node.",
                Double(lag.time.inNanoseconds) / 1e9, labels)
            gauge("replication_lag_bytes", "Content that a region lacks, in volumes led by this node.", Double(lag.bytes), labels)
        }
        return out
    }
}

extension [Outage] {
    /// File systems appear by id, because a token that may read metrics need not be allowed to know their names.
    var metrics: [NodeStatus.Metric] {
        prefix(100).map { outage in
            let labels = [
                ("kind", outage.filesystem?.kind.word ?? "catalog"), ("filesystem", outage.filesystem?.description ?? ""),
                ("state", outage.state.rawValue),
            ]
            return NodeStatus.Metric(
                name: "atoll_group_unavailable", help: "1 for each Raft group that cannot commit or move.", kind: .gauge, labels: labels,
                value: 1)
        }
    }
}

extension [PartialFault] {
    var metrics: [NodeStatus.Metric] {
        prefix(100).map {
            NodeStatus.Metric(
                name: "atoll_partial_fault",
                help: "1 for this node's stalled, slow or low disk, its wrong clock, and each cut or flapping link.",
                kind: .gauge, labels: [("kind", $0.kind.rawValue), ("peer", $0.peer ?? "")], value: 1)
        }
    }
}
