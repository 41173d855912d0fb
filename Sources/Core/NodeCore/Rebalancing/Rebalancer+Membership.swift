import Catalog
import Consensus
import Membership
import Primitives

// A group on its way to its plan. Its leader takes one step at a time, each begun when the one before
// it is committed, so that a new leader goes on from wherever the log says that the group is:
//
// 1. who is to have a replica and has none becomes a learner;
// 2. when the content is where the plan wants it, and the new voters have caught up, one joint change
//    (thesis §4.3) makes them voters and the old ones learners; a leader that is to leave hands over first;
// 3. who is not in the plan is dropped;
// 4. the catalog is told that the group has arrived. Only then do nodes that the plan does not name
//    remove their replicas.
extension Rebalancer {
    /// How far a learner may be behind and count as caught up: what is under way.
    private static let lagAllowed: UInt64 = 1_024

    mutating func reconcileGroups(_ surveyor: inout Surveyor, _ node: inout NodeServices) {
        let led = node.groups.keys(where: { $0.isLeader })
        guard !led.isEmpty || !fills.isEmpty, node.knowsCluster else { return }
        var open: [GroupID] = []
        for id in led {
            if !isSettled(id, node) { open.append(id) } else if !fills.isEmpty { endFill(id) }
        }
        guard !open.isEmpty || !fills.isEmpty else { return }
        let state = node.catalog
        for id in open {
            if id == .catalog {
                guard let plan = state.catalogPlan else { continue }
                reconcile(id, plan, state.catalogPlanRevision, state, &surveyor, &node)
            } else if let record = state.filesystem(of: id), record.isStored {
                reconcile(id, record.plan, record.planRevision, state, &surveyor, &node)
            }
        }
        for id in fills.keys where node.groups.with(id, { $0.isLeader }) != true { endFill(id) }
    }

    /// Whether a group is as its plan says and the nodes are as they were when its content was last looked at: true of
    /// nearly all, nearly always, and so asked without copying anything.
    private func isSettled(_ id: GroupID, _ node: NodeServices) -> Bool {
        guard id != .catalog else { return self.isCatalogSettled(node) }
        let nodes = node.catalog.nodesRevision
        return node.withRecord(of: id) { record in
            record.isStored && record.isSettled && record.settledNodes == nodes && !record.policy.scope.isChanging
                && node.groups.with(id) { $0.configuration.voters.elementsEqual(record.plan.voters.lazy.map(\.node)) } == true
        } ?? false
    }

    private func isCatalogSettled(_ node: NodeServices) -> Bool {
        guard node.catalog.catalogSettledPlan == node.catalog.catalogPlanRevision, let plan = node.catalog.catalogPlan,
            let present = node.raft.configuration(of: .catalog)
        else { return false }
        return present.voters == plan.voters.map(\.node) && present.learners == plan.learners.map(\.node)
    }

    private mutating func reconcile(
        _ id: GroupID, _ plan: ReplicaPlan, _ revision: UInt64, _ state: CatalogState, _ surveyor: inout Surveyor,
        _ node: inout NodeServices
    ) {
        let voters = plan.voters.map(\.node)
        let learners = plan.learners.map(\.node)
        guard let status = node.raft.status(id), status.role == .leader, status.transferTarget == nil, !status.configuration.isJoint,
            status.isConfigurationCommitted
        else { return }
        guard status.configurationIndex > 0 || id == .catalog else { return node.submit(.recordMembership, to: id) }
        let present = status.configuration
        if let rebuilt = planAfterRebuild(plan, in: node.scope(of: id), present, state, node) {
            return node.changeCatalog(.changePlacement(id, rebuilt, expectedRevision: revision))
        }
        let members = voters + learners
        let added = members.filter { !present.contains($0) }
        if !added.isEmpty { return change(id, voters: present.voters, learners: present.learners + added, &node) }
        let isFilled = id == .catalog || fill(id, plan, revision, state, &surveyor, &node)
        let leaving = present.members.filter { !members.contains($0) || present.voters.contains($0) && !voters.contains($0) }
        let changesRegions = id != .catalog && node.scope(of: id).isChanging
        // New voter regions must hold the content before the durability rule counts on them.
        if changesRegions, !isFilled, leaving.isEmpty, voters != present.voters { return }
        if !leaving.isEmpty {
            // Who is gone has nothing to give; who is here stays until its content is elsewhere.
            guard isFilled || leaving.allSatisfy({ isGone($0, state, node) }) else { return }
        }
        if voters != present.voters {
            guard mayVote(voters, status, node) else { return }
            guard !handOverBeforeLeaving(id, plan, status, &node) else { return }
            let demoted = present.voters.filter { !voters.contains($0) }
            return change(id, voters: voters, learners: present.learners + demoted, &node)
        }
        if !leaving.isEmpty { return change(id, voters: voters, learners: learners, &node) }
        // Content may take long to arrive, and must not hold up the next move where a node is lost meanwhile.
        let isKnown = id != .catalog && state.filesystem(of: id)?.isSettled ?? false
        let isVerified = isFilled && (!changesRegions || isKnown && plan.regions.allSatisfy(node.scope(of: id).admits))
        if isFilled || !isKnown { settle(id, revision, nodes: isVerified ? fills[id]?.nodes ?? 0 : 0, state, &node) }
    }

    private func change(_ id: GroupID, voters: [NodeID], learners: [NodeID], _ node: inout NodeServices) {
        guard id == .catalog || node.groupHost.catalogChecks.hasPassed(node.groups.with(id) { $0.catalogCheck } ?? 0) else { return }
        node.submit(.changeMembership(RaftConfiguration(voters: voters, learners: learners)), to: id)
    }

    private func isGone(_ peer: NodeID, _ state: CatalogState, _ node: NodeServices) -> Bool {
        peer != node.settings.id && (state.nodes[peer]?.state == .removed || !(node.swim.member(peer)?.status.isPresent ?? false))
    }

    /// Whether the voters that would be new have caught up, and a majority of all would answer.
    /// A machine that has lost power closes no connection, and looks reachable and current for a while.
    private func mayVote(_ voters: [NodeID], _ status: RaftStatus, _ node: NodeServices) -> Bool {
        func isReady(_ member: NodeID) -> Bool {
            guard member != node.settings.id else { return true }
            guard !isGone(member, node.catalog, node), let peer = status.peers.first(where: { $0.id == member }) else { return false }
            if !status.isQuiesced, let silence = peer.silence, silence > status.timing.electionTimeout + .seconds(2) { return false }
            return peer.isReachable && peer.state == .replicate && peer.match > 0 && peer.match + Self.lagAllowed >= status.commitIndex
        }
        let fresh = voters.filter { !status.configuration.voters.contains($0) }
        return fresh.allSatisfy(isReady) && voters.count(where: isReady) >= Quorum.majority(of: voters.count)
    }

    /// A leader that will not vote any more hands over to one that will, where leaders are preferred if it can.
    private func handOverBeforeLeaving(_ id: GroupID, _ plan: ReplicaPlan, _ status: RaftStatus, _ node: inout NodeServices) -> Bool {
        guard !plan.isVoter(node.settings.id) else { return false }
        let heirs = plan.voters.filter { heir in
            status.configuration.voters.contains(heir.node)
                && status.peers.contains { $0.id == heir.node && $0.isReachable && $0.state == .replicate }
        }
        let wanted = node.catalog.filesystem(of: id)?.leaderRegion ?? plan.home
        guard let heir = heirs.first(where: { $0.region == wanted }) ?? heirs.first else { return false }
        node.submit(.transferLeadership(to: heir.node), to: id)
        return true
    }

    private mutating func settle(_ id: GroupID, _ revision: UInt64, nodes: UInt64, _ state: CatalogState, _ node: inout NodeServices) {
        if id == .catalog {
            guard state.catalogSettledPlan != revision else { return }
        } else {
            guard shouldReportFill(id, now: node.now) else { return }
        }
        node.changeCatalog(.settlePlacement(id, plan: revision, nodes: nodes))
    }

    /// The plan for a rebuilt group whose plan still names the voters that it has lost; nil for any other group. Only the group's leader
    /// knows of the rebuild, so it proposes this plan. The catalog's leader then adds replicas as usual.
    private func planAfterRebuild(
        _ plan: ReplicaPlan, in scope: RegionScope, _ present: RaftConfiguration, _ state: CatalogState, _ node: NodeServices
    ) -> ReplicaPlan? {
        func replica(_ peer: NodeID) -> ReplicaPlan.Replica? {
            state.nodes[peer].flatMap { $0.state == .removed ? nil : ReplicaPlan.Replica(node: peer, region: $0.region) }
        }
        let voters = present.voters.compactMap(replica)
        guard plan.voters.count(where: { replica($0.node) != nil }) < plan.majority, voters.count == present.voters.count else {
            return nil
        }
        let active = state.nodes.values.filter { $0.state == .active }.map(\.region)
        let home =
            active.contains(plan.home) ? plan.home : ([node.settings.region] + active).first(where: scope.stores) ?? node.settings.region
        let learners = plan.replicas.compactMap { present.voters.contains($0.node) ? nil : replica($0.node) }
        return ReplicaPlan(purpose: plan.purpose, home: home, voters: voters, learners: learners)
    }
}
