import Catalog
import Consensus
import Membership
import Primitives

// Reconciles a group's membership with its plan. The leader begins each step once the previous one is committed, so a new leader continues
// from the log:
//
// 1. Planned nodes without a replica become learners.
// 2. Once the content is in place and the new voters have caught up, one joint change (Raft thesis §4.3) promotes them and demotes the old
//    voters. A leader that is to leave transfers its leadership first.
// 3. Members that are not in the plan are removed.
// 4. The catalog records the plan as settled. Only then do the nodes outside the plan delete their replicas.
extension Rebalancer {
    /// The entries that a learner may lag by and still count as caught up. It allows for those in flight.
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
        for id in fills.keys where !node.groups.leads(id) { endFill(id) }
    }

    /// Whether a group matches its plan, and the nodes are unchanged since its last fill. That is nearly always so, and it copies nothing.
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
            let present = node.groups.raft.configuration(of: .catalog)
        else { return false }
        return present.voters == plan.voters.map(\.node) && present.learners == plan.learners.map(\.node)
    }

    private mutating func reconcile(
        _ id: GroupID, _ plan: ReplicaPlan, _ revision: UInt64, _ state: CatalogState, _ surveyor: inout Surveyor,
        _ node: inout NodeServices
    ) {
        let voters = plan.voters.map(\.node)
        let learners = plan.learners.map(\.node)
        guard let status = node.groups.raft.status(id), status.role == .leader, status.transferTarget == nil, !status.configuration.isJoint,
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
            // A node that is gone has no content to give. A live one stays until its content is elsewhere.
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
        guard id == .catalog || node.groups.catalogChecks.hasPassed(node.groups.with(id) { $0.catalogCheck } ?? 0) else { return }
        if let old = node.groups.raft.configuration(of: id)?.voters, old != voters { node.recordMove(of: id, from: old, to: voters) }
        node.submit(.changeMembership(RaftConfiguration(voters: voters, learners: learners)), to: id)
    }

    private func isGone(_ peer: NodeID, _ state: CatalogState, _ node: NodeServices) -> Bool {
        peer != node.settings.id && (state.nodes[peer]?.state == .removed || !(node.swim.member(peer)?.status.isPresent ?? false))
    }

    /// Whether the new voters have caught up, and a majority of all voters is responsive. A machine that has lost power closes no
    /// connection, and looks reachable and current for a while.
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

    /// A leader that is to lose its vote transfers its leadership to a planned voter, in the preferred region if possible.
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
    ///
    /// The plan has the present voters, and the old plan's other surviving replicas as learners. If the home region has no active node, the
    /// leader's region becomes the home, or else the first active region that may store the volume.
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
