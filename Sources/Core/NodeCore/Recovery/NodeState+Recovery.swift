import Catalog
import Consensus
import Namespace
import Primitives

// A surviving node's part in the recovery from a lost majority (docs/internals/cluster.md#recovery).

extension NodeState {
    package var recoveryReport: RecoveryReport {
        let hosted = groups.keys.filter { withRecord(of: $0) { $0.isStored } != false }
        return RecoveryReport(
            node: settings.id,
            replicas: hosted.map { RecoveryReport.Replica(group: $0, position: raft.position(of: $0), lastChange: lastChange(of: $0)) })
    }

    private func lastChange(of group: GroupID) -> WallTime? {
        guard let payload = raft.lastCommand(of: group) else {
            return groups.with(group) { $0.filesystem?.kind == .volume ? $0.machine.files?.namespace.history.latest.time : nil } ?? nil
        }
        return group == .catalog ? (try? CatalogCommand(xdr: payload))?.at : (try? FilesCommand(xdr: payload))?.at
    }

    mutating func recover(_ step: RecoveryStep, into effects: inout [Effect]) {
        switch step {
        case .inspect: break
        case .fence(let nodes): admission.fence(nodes.filter { $0 != settings.id })
        case .rebuild(let group, let order):
            let isClone = withRecord(of: group) { $0.options.origin != nil }
            guard isClone != nil || group == .catalog else { return }
            let command = isClone.map { FilesCommand(stamp: nil, at: civil, body: .rebuilt(isClone: $0)).xdrBytes }
            driveRaft(.group(group, .rebuild(order, command: command)), into: &effects)
        }
    }

    /// The plan for a rebuilt group whose plan still names the voters that it has lost; nil for any other group. Only the group's leader
    /// knows of the rebuild, so it proposes this plan. The catalog's leader then adds replicas as usual.
    func planAfterRebuild(_ plan: ReplicaPlan, in scope: RegionScope, _ present: RaftConfiguration, _ state: CatalogState) -> ReplicaPlan? {
        func replica(_ node: NodeID) -> ReplicaPlan.Replica? {
            state.nodes[node].flatMap { $0.state == .removed ? nil : ReplicaPlan.Replica(node: node, region: $0.region) }
        }
        let voters = present.voters.compactMap(replica)
        guard plan.voters.count(where: { replica($0.node) != nil }) < plan.majority, voters.count == present.voters.count else {
            return nil
        }
        let active = state.nodes.values.filter { $0.state == .active }.map(\.region)
        let home = active.contains(plan.home) ? plan.home : ([settings.region] + active).first(where: scope.stores) ?? settings.region
        let learners = plan.replicas.compactMap { present.voters.contains($0.node) ? nil : replica($0.node) }
        return ReplicaPlan(purpose: plan.purpose, home: home, voters: voters, learners: learners)
    }
}
