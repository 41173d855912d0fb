import Catalog
import Consensus
import FileAPI
import Primitives

// The life cycle of this node's replicas: starting and removing them, and changes of their Raft role.
extension NodeState {
    /// The catalog's group spans all regions, and every node has a replica.
    private func initialCatalogConfiguration() -> RaftConfiguration {
        // A joining node learns the voters from the log, and campaigns only once the log makes it one.
        guard !node.cluster.founders.isEmpty else { return .empty }
        let plan = node.catalogPlan()
        return RaftConfiguration(voters: plan.voters.map(\.node), learners: plan.learners.map(\.node))
    }

    /// Starts the catalog's replica. A file system's replica starts once the applied catalog has its record, and so its configuration.
    mutating func startGroups() {
        let configuration = initialCatalogConfiguration()
        let raft = node.groups.add(.catalog, of: nil, empty: GroupMachine(), configuration: configuration)
        _ = node.groups.update(.catalog) { $0.lag.isReplaying = raft.hardState.floor != nil }
        addToRaft(.catalog, raft)
        if raft.hardState.divergedAt == nil { catalogApplied(whole: true) }
    }

    private mutating func addToRaft(_ id: GroupID, _ restored: RaftRestored) {
        if let index = restored.hardState.divergedAt {
            _ = node.groups.update(id) { $0.restoreHalt(from: restored) }
            return haltReplica(GroupHalt(group: id, index: index, cause: .diverged))
        }
        var out: [MultiRaftEffect] = []
        node.groups.startRaft(id, from: restored, now: node.now, into: &out)
        interpret(&out)
        node.emit(.publish(.groupStarted(id, node.groups.with(id) { $0.filesystem } ?? nil)))
    }

    /// Starts or resumes a replica that the catalog assigns to this node.
    mutating func startGroup(_ record: FilesystemRecord) {
        let configuration = foundingConfiguration(record)
        let empty: GroupMachine = GroupMachine(files: record, settings: node.settings)
        let isLate = record.planRevision > 1 && !node.groups.hasRestored(record.group)
        let restored = node.groups.add(record.group, of: record.id, empty: empty, configuration: configuration)
        _ = node.groups.update(record.group) {
            $0.filesystem = record.id
            $0.lag.isReplaying = isLate || restored.hardState.floor != nil
            if restored.snapshot == nil { $0.restart(from: empty, members: configuration.members) }
        }
        addToRaft(record.group, restored)
        if record.planRevision > 1 { maintenance.expedite(node) }
        followPlan(record)
    }

    mutating func saveCommits() {
        var out: [MultiRaftEffect] = []
        node.groups.saveCommits(into: &out)
        interpret(&out)
    }

    mutating func leaveRaft(_ id: GroupID) {
        var out: [MultiRaftEffect] = []
        node.groups.stopRaft(id, into: &out)
        interpret(&out)
    }

    /// Deletes a replica whose file system lives on elsewhere.
    mutating func removeMovedGroup(_ id: GroupID) {
        let tombstone = node.groups.prepareRemoval(id)
        let keepsTombstone = node.settings.raft.mutant != .returningReplicaForgets
        removeGroup(id, leaving: keepsTombstone ? tombstone : nil)
    }

    /// Deletes the replica or the tombstone of a file system that has been destroyed.
    mutating func removeDestroyedGroup(_ id: GroupID) {
        if node.groups.forget(id) { node.emit(.removeGroup(id, leaving: nil)) }
        if node.groups.contains(id) { removeGroup(id, leaving: nil) }
    }

    mutating func removeGroup(_ id: GroupID, leaving tombstone: HardState?) {
        node.wakeWatchers(of: id)
        maintenance.replicaRemoved(id, node)
        discardMachine(of: id)
        guard let group = node.groups.beginRemoval(id) else { return }
        leaveRaft(id)
        let isDeleted = group.filesystem.flatMap { node.catalogRecord($0) }?.isStored != true
        for who in group.proposals.proposers {
            node.answerProposer(who, isDeleted ? .failed(gone(group)) : .notLeader(nil))
        }
        for wait in group.appliedWaits { node.resolve(wait.token, .failed(isDeleted ? gone(group) : moved(group))) }
        rebalancer.endFill(id)
        surveyor.forget(id)
        node.groups.endRemoval(id, leaving: tombstone)
        node.emit(.removeGroup(id, leaving: tombstone))
        node.emit(.publish(.groupRemoved(id)))
    }

    private func gone(_ group: HostedGroup) -> FileFailure {
        FileFailure(
            .stale, operation: "use", object: group.filesystem?.description ?? "group \(group.id)", cause: "it has been deleted",
            hint: "a new file system with the same name is a different file system")
    }

    private func moved(_ group: HostedGroup) -> FileFailure {
        FileFailure(
            .unavailable, operation: "use", object: group.filesystem?.description ?? "group \(group.id)",
            cause: "its replica has moved away from this node", hint: "try again on another node")
    }

    mutating func driveRaft(_ event: MultiRaftEvent) {
        var out: [MultiRaftEffect] = []
        node.deferred.swapSpare(&out)
        node.groups.handle(event, now: node.now, into: &out)
        interpret(&out)
        node.deferred.swapSpare(&out)
    }

    private mutating func interpret(_ out: inout [MultiRaftEffect]) {
        interpretPostponed()
        out.drain { effect in
            switch effect {
            case .apply(let id, let entries): apply(id, entries)
            case .roleChanged(let id, let role, let term, let leader): roleChanged(id, role, term, leader)
            case .conflict(let id, let index): haltDivergedReplica(id, at: index)
            default: node.executeRaft(effect)
            }
        }
    }

    mutating func interpretPostponed() {
        guard !node.groups.postponedEffects.isEmpty else { return }
        var postponed = node.groups.takePostponed()
        interpret(&postponed)
    }

    mutating func roleChanged(_ id: GroupID, _ role: RaftRole, _ term: UInt64, _ leader: NodeID?) {
        // Raft may have reported a role together with the entry that halted the replica.
        guard node.halt(of: id) == nil else { return }
        guard let wasLeader = node.groups.update(id, { $0.changeRole(to: role, term: term, leader: leader) }) else { return }
        node.emit(.publish(.roleChanged(id, role: role.word, term: term, leader: leader)))
        if wasLeader, role != .leader { lostLeadership(id, leader) }
        if role == .leader { gainedLeadership(id) }
        // The first term is the group's creation.
        if role == .leader, !wasLeader, term > 1 {
            node.recordElection(in: id)
            checker.request(id)
        }
        guard let leader else { return }
        ReplicaFreshness.endReplayIfCaughtUp(id, &node)
        node.calls.leaderElected(leader, of: id, now: node.now)
    }

    /// Appended proposals may still commit. Their proposers are redirected now, to retry at the new leader; stamps make that idempotent.
    private mutating func lostLeadership(_ id: GroupID, _ leader: NodeID?) {
        let waiting = node.groups.update(id) { $0.proposals.abandon() }
        for who in waiting ?? [] { node.answerProposer(who, .notLeader(leader)) }
        fileLeader.lostLeadership(id, &node)
    }

    private mutating func gainedLeadership(_ id: GroupID) {
        fileLeader.renewAllLeases(of: id, node)
        let (last, check) = (node.groups.raft.lastIndex(of: id) ?? 0, node.groups.catalogChecks.next)
        _ = node.groups.update(id) { group in
            group.catalogCheck = check
            group.uploadPartsThrough = last
            // Renewals went to the previous leader, so every lease starts in full.
            group.appLeases = LeaseAges()
            group.holdLeases = LeaseAges()
        }
        if id == .catalog { admission.bootstrapIfNeeded(&node) }
    }

    /// The initial configuration of a group's log. After a change of plan it is empty, and the replica learns it from the entry that the
    /// first leader wrote. With the founding plan, several empty replicas could elect a leader that lacks committed entries.
    private func foundingConfiguration(_ record: FilesystemRecord) -> RaftConfiguration {
        guard record.planRevision == 1, !node.groups.wasReplanned(record.group) else { return .empty }
        return RaftConfiguration(voters: record.foundingPlan.voters.map(\.node), learners: record.foundingPlan.learners.map(\.node))
    }

    mutating func followPlan(_ record: FilesystemRecord) {
        preferLeaders(record)
        guard node.groups.update(record.group, { exchange(&$0.planRevision, with: record.planRevision) }) != record.planRevision else {
            return
        }
        // A commit may wait for a replica that will never get it.
        node.fail(.notEverywhere(record.id)) { call in
            guard case .awaitApplied = call.body, let peer = call.fixed else { return false }
            return call.group == record.group && !record.plan.contains(peer)
        }
    }

    /// Prefers as leaders the planned voters in the region that writes most, or else in the home region, unless their disks are faulty.
    mutating func preferLeaders(_ record: FilesystemRecord) {
        let working = record.plan.voters.filter { !node.disks.stalled.contains($0.node) && !node.isSlow($0.node) }
        // Without a majority of working disks no election ends, so the leader should stay.
        let candidates = working.count >= record.plan.majority ? working : []
        func voters(in region: RegionID) -> [NodeID] { candidates.filter { $0.region == region }.map(\.node) }
        let wanted = voters(in: record.leaderRegion)
        var preferred = wanted.isEmpty ? voters(in: record.region) : wanted
        // A move leaves the leadership with the old nodes. Choosing a voter by the group's number spreads it.
        if record.planRevision > 1, record.isSettled, preferred.count == record.plan.voters.count, !preferred.isEmpty {
            preferred = [preferred[Int(record.group.rawValue % UInt64(preferred.count))]]
        }
        guard let known = node.groups.update(record.group, { exchange(&$0.preferredLeaders, with: preferred) }), known != preferred else {
            return
        }
        driveRaft(.group(record.group, .preference(preferredLeaders: preferred)))
    }
}
