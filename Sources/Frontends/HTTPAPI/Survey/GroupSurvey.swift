internal import APISchema
internal import Primitives

/// One Raft group, from the reports of its replicas.
struct GroupSurvey: Sendable {
    enum Health: String, Sendable {
        case ok
        /// It has a leader, and a voter is down or halted.
        case degraded
        case noLeader = "no_leader"
        /// A majority of its voters is down or halted.
        case unavailable
        /// Its voters are up, and none responded.
        case unknown
    }

    let voters: [NodeID]
    let replicas: [NodeID: GroupReport]
    let health: Health
    let leader: NodeID?

    init(voters: [NodeID], replicas: [NodeID: GroupReport], up: Set<NodeID>, responding: Set<NodeID>) {
        self.voters = voters
        self.replicas = replicas
        let working = voters.filter { up.contains($0) && replicas[$0]?.halted == nil }
        guard working.count > voters.count / 2 else {
            (health, leader) = (.unavailable, nil)
            return
        }
        // A deposed leader may not know it yet, so the highest term counts. A follower's word counts only for a leader that is silent.
        let claims = replicas.values.compactMap { report in report.leader.map { (leader: $0, term: report.term) } }.filter { claim in
            working.contains(claim.leader) && (!responding.contains(claim.leader) || replicas[claim.leader]?.role == "leader")
        }
        leader = claims.max { $0.term < $1.term }?.leader
        if leader != nil {
            health = working.count == voters.count ? .ok : .degraded
        } else {
            health = voters.contains(where: responding.contains) ? .noLeader : .unknown
        }
    }

    /// The replica that has applied the most.
    var newest: GroupReport? { replicas.values.max { $0.appliedIndex < $1.appliedIndex } }
}
