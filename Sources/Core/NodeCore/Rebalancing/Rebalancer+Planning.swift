import Catalog
import Membership
import Placement
import Primitives

// Plans replicas, once a second at the catalog's leader and at a bounded rate. A group gets a new plan if its plan names a node that is
// lost, draining or removed, or if the nodes allow a better one, as when a region has no replica or there are too few. A group that has
// not settled gets a new plan only if its plan has become unreachable. A healthy volume's votes move to regions that have been clearly
// nearer for 20 s, and a healthy file system's votes spread to the new nodes of their regions.
extension Rebalancer {
    /// The groups examined in one second.
    private static let groupsPerPass = 512
    /// No move for balance begins while this many file systems are moving.
    private static let concurrentMoves = 4

    mutating func planMoves(_ node: inout NodeServices) {
        // Entries in flight neither reset the timers of lost nodes nor delay planning: the catalog of a large cluster is never idle. The
        // revision check refuses a plan that is based on an outdated one.
        guard node.groups.with(.catalog, { $0.isLeader && $0.knowsCluster }) == true else {
            planning.reset()
            return
        }
        let state = node.catalog
        planning.noteLost(among: state, node.swim, besides: node.settings.id, now: node.now)
        let lost = planning.lost(for: node.settings.replicaGrace, now: node.now)
        // With up to three regions, all of them vote.
        if state.regionTable.regions.count > 3, planning.distances.isDue(node.now) {
            let sample = node.regionTable()
            planning.distances.add(sample, now: node.now)
        }
        let outlook = MovePlanner.Outlook(
            applied: node.groups.with(.catalog) { $0.applied } ?? 0, lost: lost, absent: node.swim.absentMembers + node.disks.stalled,
            distancesSampled: planning.distances.sampled, period: node.now.nanoseconds / 600_000_000_000)
        guard !planning.isQuiet(outlook) else { return }
        let table = node.regionTable()
        var left = node.settings.movesPerSecond
        if let plan = state.catalogPlan, state.catalogSettledPlan > 0 {
            let isSettled = state.catalogSettledPlan == state.catalogPlanRevision
            let next = nextPlan(.catalog, plan, .volume, isSettled: isSettled, lost: lost, table, state, node)
            if let next { change(.catalog, to: next, state.catalogPlanRevision, &left, &node) }
        }
        var looked = 0
        var moving: MovesInFlight?

        var place = planning.cursor
        for (id, _) in state.groupTable(after: planning.cursor) where left > 0 && looked < Self.groupsPerPass {
            looked += 1
            place = id
            guard let record = state.filesystem(of: id), record.isStored, record.settledPlan > 0 else { continue }
            guard !record.isSettled || mayHaveMajority(record.plan, outlook, node) else { continue }
            let next = nextPlan(
                id, record.plan, record.policy, writers: record.writers, isSettled: record.isSettled, lost: lost, table, state, node)
            if let next = next ?? nearerPlan(record, table) {
                change(id, to: next, record.planRevision, &left, &node)
            } else if (moving?.count ?? 0) < Self.concurrentMoves {
                let steps = balancingSteps(record, table, node)
                guard !steps.isEmpty else { continue }
                var moves = moving ?? MovesInFlight(state, table)
                if moves.count < Self.concurrentMoves, let step = steps.first(where: { moves.allows(record, to: $0.to, node) }) {
                    change(id, to: step.plan, record.planRevision, &left, &node)
                    planning.noteAttempt(record, to: step.to, nodes: state.nodesRevision, now: node.now)
                    moves.add(record, to: step.to)
                }
                moving = moves
            }
        }
        let isWhole = looked < Self.groupsPerPass && left > 0
        planning.endPass(stoppedAt: isWhole ? nil : place, hasMoved: left < node.settings.movesPerSecond, outlook)
    }

    /// The same replicas with the votes in nearer regions. Nil unless all replicas are up, and every recent sample gives that plan.
    private func nearerPlan(_ record: FilesystemRecord, _ table: Catalog.RegionTable) -> ReplicaPlan? {
        let (plan, samples) = (record.plan, planning.distances.steady)
        guard plan.purpose == .volume, record.isSettled, samples.first?.regions == table.regions,
            plan.replicas.allSatisfy({ table.node($0.node).map { $0.isAlive && $0.acceptsData } ?? false })
        else { return nil }
        func planned(_ sample: Catalog.RegionTable) -> ReplicaPlan? {
            guard plan.regions.allSatisfy({ sample.link(record.leaderRegion, $0) != .unknown }) else { return nil }
            var planner = ReplicaPlanner(
                group: record.group, purpose: .volume, policy: record.policy, table: sample.replacingNodes(table.nodes), keeping: plan,
                writers: record.writers)
            planner.followsDistance = true
            return try? planner.plan(home: plan.home)
        }
        guard let next = planned(table), next.voterRegions != plan.voterRegions, next.voters.count == plan.voters.count,
            next.replicas.map(\.node).sorted() == plan.replicas.map(\.node).sorted(), samples.allSatisfy({ planned($0) == next })
        else { return nil }
        return next
    }

    /// A file system's plans with one vote on a node that should have it. Empty unless all nodes of its regions are up, and its content is
    /// in place. A vote does not move to a disk with less than half the free space of its own.
    private func balancingSteps(_ record: FilesystemRecord, _ table: Catalog.RegionTable, _ node: NodeServices)
        -> [(plan: ReplicaPlan, from: NodeID, to: NodeID)]
    {
        guard record.isActive, record.isSettled, record.settledNodes == node.catalog.nodesRevision, !record.policy.scope.isChanging,
            !node.isDiskStalled, record.plan.regions.allSatisfy({ table.nodes(in: $0).allSatisfy(\.isAlive) })
        else { return [] }
        // A volume that still has its first plan has gained no replica to move a vote to.
        guard record.kind == .nfs || record.planRevision > 1 else { return [] }
        func freeBytes(_ peer: NodeID) -> UInt64 { node.swim.member(peer)?.facts.freeBytes ?? 0 }
        let planner = ReplicaPlanner(
            group: record.group, purpose: record.plan.purpose, policy: record.policy, table: table, writers: record.writers)
        return planner.stepsTowardBalance(from: record.plan).filter { step in
            freeBytes(step.to) >= freeBytes(step.from) / 2
                && (record.kind == .volume || !planning.isBackingOff(record, to: step.to, nodes: record.settledNodes, now: node.now))
        }
    }

    /// A group without a majority cannot move. Its plan must then keep naming its voters, which is how other nodes know that it is
    /// unavailable or lost. A node that was removed by force counts until it exits.
    private func mayHaveMajority(_ plan: ReplicaPlan, _ outlook: MovePlanner.Outlook, _ node: NodeServices) -> Bool {
        let up = plan.voters.map(\.node).count { peer in
            if node.directory[peer]?.state == .removed { return node.swim.isPresent(peer) }
            return !outlook.lost.contains(peer) && !outlook.absent.contains(peer)
        }
        return up >= plan.majority
    }

    private func change(_ group: GroupID, to plan: ReplicaPlan, _ revision: UInt64, _ left: inout Int, _ node: inout NodeServices) {
        left -= 1
        let command = CatalogCommand(
            at: node.wallTime, by: "node \(node.settings.id)", action: .changePlacement(group, plan, expectedRevision: revision))
        node.propose(.catalog, command.xdrBytes, answering: .nobody)
    }

    /// The successor of `plan`; nil if `plan` is still right, must be reached first, or has no equally safe alternative.
    ///
    /// A node within its grace keeps its replicas but receives no new ones. The number of voters falls in only three cases: their node was
    /// removed or replaced, a recovery has left them outside the replicated regions, or four remain, which become three.
    func nextPlan(
        _ group: GroupID, _ plan: ReplicaPlan, _ policy: ReplicationPolicy, writers: RegionID? = nil, isSettled: Bool, lost: [NodeID],
        _ table: Catalog.RegionTable, _ state: CatalogState, _ node: NodeServices
    ) -> ReplicaPlan? {
        var policy = policy
        if node.settings.mutant == .plansIgnoreRegions { policy.scope = .everywhere }
        func isBad(_ peer: NodeID) -> Bool { lost.contains(peer) || state.nodes[peer]?.state != .active }
        // A recovery can leave the votes in regions that are not to store the volume.
        let misplaced = plan.voters.filter { !policy.scope.stores($0.region) }.map(\.node)
        let bad = plan.voters.map(\.node).filter { isBad($0) || misplaced.contains($0) }
        // The catalog's learners are all nodes, whatever their state.
        let badLearners = group == .catalog ? [] : plan.learners.map(\.node).filter(isBad)
        guard isSettled || !bad.isEmpty || !badLearners.isEmpty else { return nil }
        // Voters without a replacement are kept, as few as possible: a group never gets fewer voters, or voters in fewer regions, because
        // nodes are lost or draining. Removed and replaced voters are not kept.
        let keepable = bad.filter { peer in
            !misplaced.contains(peer) && state.nodes[peer].map { $0.state != .removed && !Self.isReplaced($0, table, state) } ?? false
        }
        // The home moves once its last node is removed. A network file system has nowhere to go.
        let homes = plan.purpose == .nfs ? [] : table.regions.filter(policy.scope.stores)
        let home = homes.contains(plan.home) ? plan.home : plan.voterRegions.first(where: homes.contains) ?? homes.first ?? plan.home
        for staying in Self.choices(of: keepable) {
            let avoided = lost.filter { !staying.contains($0) }
            let planner = ReplicaPlanner(
                group: group, purpose: plan.purpose, policy: policy,
                table: table.accepting(staying, trusting: plan.replicas.map(\.node).filter { !lost.contains($0) }), keeping: plan,
                avoiding: avoided, writers: writers)
            guard var next = try? planner.plan(home: home) else { continue }
            next = group == .catalog ? next.learning(all: table) : next.keepingLost(avoided, of: plan, table)
            guard isSafe(next, instead: plan, without: bad.filter { !keepable.contains($0) }) else { continue }
            return next == plan ? nil : next
        }
        return nil
    }

    /// Whether a node drains, and its region has as many live nodes without it as the region began with.
    /// A replacement that joined before the drain became one more voter, so the group must lose one to return to its former size.
    private static func isReplaced(_ node: NodeRecord, _ table: Catalog.RegionTable, _ state: CatalogState) -> Bool {
        guard node.state == .draining, let since = state.regions[node.region]?.since else { return false }
        let founders = state.nodes.values.count { $0.region == node.region && $0.joined == since }
        return table.nodes(in: node.region).count(where: { $0.acceptsData && $0.isAlive }) >= max(founders, 1)
    }

    /// All subsets, smallest first: if only one of two voters can be replaced, it may be either. A group has only a few voters.
    private static func choices(of nodes: [NodeID]) -> [[NodeID]] {
        let masks = (0..<(1 << min(nodes.count, 8))).sorted { ($0.nonzeroBitCount, $0) < ($1.nonzeroBitCount, $1) }
        return masks.map { mask in nodes.indices.filter { mask >> $0 & 1 == 1 }.map { nodes[$0] } }
    }

    private func isSafe(_ next: ReplicaPlan, instead old: ReplicaPlan, without gone: [NodeID]) -> Bool {
        let left = old.voters.filter { !gone.contains($0.node) }
        let regions = ReplicaPlan(purpose: old.purpose, home: old.home, voters: left, learners: []).voterRegions
        // No plan has four voters, and three tolerate as many failures.
        func needed(_ count: Int) -> Int { count == 4 ? 3 : count }
        return next.voters.count >= needed(left.count) && next.voterRegions.count >= needed(regions.count) && !next.voters.isEmpty
    }

    /// Runs every second. Decays the tallies of writes, and proposes the leader's region. Commits from on-demand regions are not counted,
    /// and the home region wins ties.
    func followWriters(_ node: inout NodeServices) {
        for id in node.writerTallies.writtenVolumes {
            let isLeader = node.groups.leads(id)
            guard node.writerTallies.ageWriters(of: id, isLeader: isLeader, now: node.now) else { continue }
            guard let record = node.catalog.filesystem(of: id), record.isActive else { continue }
            // A majority in the home region commits without a wide-area round trip. A remote writer then pays one round trip to that
            // region, wherever the leader is.
            guard record.plan.voters.count(where: { $0.region == record.region }) * 2 <= record.plan.voters.count else { continue }
            if let better = node.writerTallies.betterLeaderRegion(for: record, now: node.now) {
                node.changeCatalog(.noteWriters(id, better))
            }
        }
    }
}

extension ReplicaPlan {
    /// The same voters, and every other node a learner.
    func learning(all table: Catalog.RegionTable) -> ReplicaPlan {
        let others = table.nodes.filter { !isVoter($0.id) }.map { Replica(node: $0.id, region: $0.region) }
        return ReplicaPlan(purpose: purpose, home: home, voters: voters, learners: others)
    }
}

extension ReplicaPlan {
    /// This plan plus the learners on lost nodes that have no replacement. Dropping them would gain nothing, and cost a full copy when they
    /// return.
    func keepingLost(_ lost: [NodeID], of old: ReplicaPlan, _ table: Catalog.RegionTable) -> ReplicaPlan {
        var kept = learners
        for replica in old.learners where lost.contains(replica.node) && !contains(replica.node) {
            guard table.node(replica.node)?.acceptsData ?? false else { continue }
            let before = old.replicas.count { $0.region == replica.region }
            let now = (voters + kept).count { $0.region == replica.region }
            if now < before { kept.append(replica) }
        }
        return ReplicaPlan(purpose: purpose, home: home, voters: voters, learners: kept)
    }
}

extension Catalog.RegionTable {
    /// This table, in which the `staying` nodes accept data although they drain, and the `known` ones count as alive although they are
    /// briefly absent.
    func accepting(_ staying: [NodeID], trusting known: [NodeID]) -> Catalog.RegionTable {
        replacingNodes(
            nodes.map { node in
                Node(
                    id: node.id, region: node.region, weight: node.weight, acceptsData: node.acceptsData || staying.contains(node.id),
                    isAlive: node.isAlive || known.contains(node.id), zone: node.zone)
            })
    }
}
