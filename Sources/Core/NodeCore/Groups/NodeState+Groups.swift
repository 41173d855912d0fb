import Catalog
import Consensus
import FileAPI
import Membership
import Namespace
import Primitives

// The groups of this node: Raft's effects, proposals, what is applied, snapshots.

extension NodeState {
    /// The region-spanning group that knows which file systems exist: every node has a replica.
    func initialCatalogConfiguration() -> RaftConfiguration {
        // Who joins is told who votes, and campaigns only when the log says that it may.
        guard !cluster.founders.isEmpty else { return .empty }
        let plan = catalogPlan()
        return RaftConfiguration(voters: plan.voters.map(\.node), learners: plan.learners.map(\.node))
    }

    mutating func restore(_ restored: Restored) {
        for (id, raft, machine) in restored.groups {
            groups[id] = HostedGroup(
                id: id, filesystem: machine?.filesystem, machine: machine ?? GroupMachine(), applied: raft.snapshot?.index ?? 0,
                configuration: raft.snapshot?.configuration ?? raft.initialConfiguration, snapshotIndex: raft.snapshot?.index ?? 0)
            _ = groups.update(id) { $0.lag.restoredCommit = min(raft.hardState.commit, raft.entries.last?.index ?? 0) }
            groupHost.restore(id, raft)
        }
    }

    /// Starts what the disk held; a file system's group whose configuration only the catalog knows
    /// starts when the catalog has been applied up to it.
    mutating func startGroups(into effects: inout [Effect]) {
        if groups[.catalog] == nil {
            groups[.catalog] = HostedGroup(
                id: .catalog, filesystem: nil, machine: GroupMachine(), applied: 0,
                configuration: initialCatalogConfiguration(), snapshotIndex: 0)
        }
        let raft =
            groupHost.takeRestored(.catalog)?.starting(from: initialCatalogConfiguration())
            ?? RaftRestored(initialConfiguration: initialCatalogConfiguration())
        addToRaft(.catalog, raft, into: &effects)
        catalogApplied(whole: true, into: &effects)
    }

    private mutating func addToRaft(_ id: GroupID, _ restored: RaftRestored, into effects: inout [Effect]) {
        var out: [MultiRaftEffect] = []
        raft.addGroup(id, restored: restored, now: now, into: &out)
        interpret(&out, into: &effects)
        effects.append(.publish(.groupStarted(id, groups.with(id) { $0.filesystem } ?? nil)))
    }

    /// Begins (or takes up again) the replica of a file system that the catalog says belongs here.
    mutating func startGroup(_ record: FilesystemRecord, into effects: inout [Effect]) {
        let configuration = foundingConfiguration(record)
        if !groups.contains(record.group) {
            groups[record.group] = HostedGroup(
                id: record.group, filesystem: record.id, machine: GroupMachine(files: record), applied: 0, configuration: configuration,
                snapshotIndex: 0)
        }
        let restored =
            groupHost.takeRestored(record.group)?.starting(from: configuration) ?? RaftRestored(initialConfiguration: configuration)
        _ = groups.update(record.group) {
            $0.filesystem = record.id
            if restored.snapshot == nil { $0.restart(from: GroupMachine(files: record), members: configuration.members) }
        }
        addToRaft(record.group, restored, into: &effects)
        if record.planRevision > 1 { hastenUpkeep() }
        followPlan(record, into: &effects)
    }

    mutating func saveCommits(into effects: inout [Effect]) {
        var out: [MultiRaftEffect] = []
        raft.saveCommits(into: &out)
        interpret(&out, into: &effects)
    }

    mutating func leaveRaft(_ id: GroupID, into effects: inout [Effect]) {
        var out: [MultiRaftEffect] = []
        _ = groupHost.applying.remove(id)
        raft.removeGroup(id, into: &out)
        interpret(&out, into: &effects)
    }

    mutating func removeGroup(_ id: GroupID, into effects: inout [Effect]) {
        wakeWatchers(of: id)
        if isSpread(id) { upkeep.remote.noteUnreplicated(id) }
        discardMachine(of: id)
        guard let group = groups.remove(id) else { return }
        leaveRaft(id, into: &effects)
        let isDeleted = group.filesystem.flatMap { catalogRecord($0) }?.isStored != true
        for who in group.proposals.proposers {
            answerProposer(who, isDeleted ? .failed(gone(group)) : .notLeader(nil), into: &effects)
        }
        for wait in group.appliedWaits { resolve(wait.token, .failed(isDeleted ? gone(group) : moved(group))) }
        rebalancer.endFill(id)
        rebalancer.surveys.forget(id)
        groupHost.endDeparture(id)
        effects.append(.removeGroup(id))
        effects.append(.publish(.groupRemoved(id)))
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

    mutating func driveRaft(_ event: MultiRaftEvent, into effects: inout [Effect]) {
        var out: [MultiRaftEffect] = []
        deferred.swapSpare(&out)
        raft.handle(event, now: now, into: &out)
        interpret(&out, into: &effects)
        deferred.swapSpare(&out)
    }

    private mutating func interpret(_ out: inout [MultiRaftEffect], into effects: inout [Effect]) {
        out.drain { effect in
            switch effect {
            case .send(let to, let batch): effects.append(.send(to: to, .control, .raft(batch), attachment: nil))
            case .persist(let token, let writes): effects.append(.persist(token: token, writes))
            case .startTimer(let timer, let at): effects.append(.startTimer(.raft(timer), generation: 0, at: at))
            case .cancelTimer(let timer): effects.append(.cancelTimer(.raft(timer)))
            case .apply(let id, let entries): apply(id, entries, into: &effects)
            case .proposalAppended(let id, let proposal, let index, let term): appended(id, proposal, index, term)
            case .proposalDropped(let id, let proposal, let reason, let leader):
                dropped(id, proposal, reason, leader: leader, into: &effects)
            case .readReady(let id, let token, let index): readReady(id, token, index)
            case .readFailed(let id, let token, _): readFailed(id, token)
            case .sendSnapshot(let id, let to, let metadata): effects.append(.sendSnapshot(id, to: to, metadata))
            case .roleChanged(let id, let role, let term, let leader): roleChanged(id, role, term, leader, into: &effects)
            case .membershipChanged(let id, let configuration): _ = groups.update(id) { $0.configuration = configuration }
            }
        }
    }

    // MARK: Proposals

    private mutating func appended(_ group: GroupID, _ proposal: ProposalID, _ index: UInt64, _ term: UInt64) {
        let isFirstUnsynced = groups.update(group) { $0.proposals.noteAppended(proposal, index: index, term: term) }
        if isFirstUnsynced == true { groupHost.awaitSync(of: group) }
    }

    /// The time of an entry that is committed: until this node's log had it, and from then on until a majority had.
    private func told(_ entry: ProposalTable.Appended, _ index: UInt64, of group: GroupID) -> [TimePart]? {
        guard case .call(_, _, let since?) = entry.who else { return nil }
        // What has become durable with this very event is not noted yet. Others may have it before this node does.
        let synced = entry.synced ?? (raft.durableIndex(of: group) >= index ? now : since)
        func part(_ cause: TimePart.Cause, _ time: Duration) -> TimePart {
            TimePart(cause, in: settings.region, microseconds: UInt32(clamping: time.inNanoseconds / 1_000))
        }
        return [part(.log, synced - since), part(.quorum, now - synced)]
    }

    private mutating func dropped(
        _ group: GroupID, _ proposal: ProposalID, _ reason: ProposalRefusal, leader: NodeID?, into effects: inout [Effect]
    ) {
        guard let who = groups.update(group, { $0.proposals.takeDropped(proposal) }) ?? nil else { return }
        guard reason != .tooLarge else {
            let failure = FileFailure(
                .tooLarge, operation: "change", object: "group \(group)", cause: "the change exceeds the log entry size limit (8 MiB)",
                hint: "commit in smaller parts")
            answerProposer(who, .failed(failure), into: &effects)
            return
        }
        answerProposer(who, .notLeader(leader), into: &effects)
    }

    mutating func answerProposer(
        _ who: ProposalTable.Proposer, _ reply: Answer, telling told: [TimePart]? = nil, into effects: inout [Effect]
    ) {
        switch who {
        case .call(let node, let call, _): answer(call, to: node, reply, telling: told, into: &effects)
        case .nobody: break
        }
    }

    mutating func roleChanged(_ id: GroupID, _ role: RaftRole, _ term: UInt64, _ leader: NodeID?, into effects: inout [Effect]) {
        // Raft may have reported a role together with the entry that halted the replica.
        guard halt(of: id) == nil else { return }
        let wasLeader = groups.update(id) { group in
            defer { (group.role, group.term, group.leader) = (role, term, leader) }
            return group.isLeader
        }
        guard let wasLeader else { return }
        effects.append(.publish(.roleChanged(id, role: role.word, term: term, leader: leader)))
        if wasLeader, role != .leader { lostLeadership(id, leader, into: &effects) }
        if role == .leader { gainedLeadership(id, into: &effects) }
        guard let leader else { return }
        calls.leaderElected(leader, of: id, now: now)
    }

    /// What is in the log may still be applied, and then its proposers are answered; but they are
    /// told now, so that they ask the new leader. The stamp makes the second proposal harmless.
    private mutating func lostLeadership(_ id: GroupID, _ leader: NodeID?, into effects: inout [Effect]) {
        let waiting = groups.update(id) { $0.proposals.abandon() }
        for who in waiting ?? [] { answerProposer(who, .notLeader(leader), into: &effects) }
        server.lostLeadership(of: id, &requests, into: &effects)
    }

    private mutating func gainedLeadership(_ id: GroupID, into effects: inout [Effect]) {
        leaseHolders(of: id)
        let (last, check) = (raft.lastIndex(of: id) ?? 0, groupHost.catalogChecks.next)
        _ = groups.update(id) { group in
            group.catalogCheck = check
            group.uploadPartsThrough = last
            // Renewals went to the previous leader, so every lease starts in full.
            group.appLeases = LeaseAges()
            group.holdLeases = LeaseAges()
        }
        if id == .catalog, !knowsCluster {
            begin(.background(.bootstrap), deadline: now + .seconds(30), into: &effects)
        }
    }

    /// Every holder of a lock gets a whole lease from the new leader (the grace of RFC 8881 §8.4.2 without its waiting: the locks
    /// themselves are in the replicated state).
    private mutating func leaseHolders(of id: GroupID) {
        if let locks = groups.with(id, { $0.machine.files?.locks }) ?? nil {
            for holder in locks.holders {
                server.leases.renew(ServerSessionKey(group: id, node: holder.node, session: holder.session), now: now)
            }
        }
        leaseClients(of: id)
    }

    // MARK: Applying

    mutating func apply(_ id: GroupID, _ entries: [RaftEntry], into effects: inout [Effect]) {
        guard groups.with(id, { $0.halt == nil }) == true else { return }
        for (position, entry) in entries.enumerated() {
            if entry.kind == .command, isLarge(entry.payload, for: id) {
                beginApplying(entry, to: id, following: Array(entries[(position + 1)...]), into: &effects)
                break
            }
            // The first entry of its own term: only now a leader has all that was granted before it. Who came with the entries since it
            // was elected would have no lease, and hold its locks for ever, or count as silent.
            if entry.kind == .noop, groups.with(id, { $0.isLeader && $0.term == entry.term }) == true { leaseHolders(of: id) }
            var adopted: [ChunkReference] = []
            let census = server.openFiles.hasAny(in: id) ? groups.with(id) { $0.machine.files?.namespace.census } ?? nil : nil
            let history = volumeHistory(of: id)
            guard let outcome = groups.update(id, { $0.apply(entry, adopting: &adopted) }) else { return }
            if let history {
                discardDroppedVersions(of: id, before: history)
                saveResultOfPendingCommit(in: id, after: history.latest.id)
            }
            if let census, case .success = outcome, let state = groups.with(id, { $0.machine.files?.namespace }) ?? nil {
                server.openFiles.keepRemoved(in: id, before: census, after: state)
            }
            guard conclude(entry, of: id, outcome, into: &effects) else { return }
            if !adopted.isEmpty, let wanted = targets(of: id) {
                adopt(adopted, of: id, by: wanted)
                expectChunks(adopted, of: id, by: wanted, into: &effects)
            }
        }
        afterApplying(id, into: &effects)
    }

    /// Answers the proposer of an applied entry. Halts the replica and returns false if the entry could not be decoded.
    mutating func conclude(_ entry: RaftEntry, of id: GroupID, _ outcome: Result<[UInt8]?, UndecodableEntry>, into effects: inout [Effect])
        -> Bool
    {
        var reply: Answer?
        switch outcome {
        case .success(let result): if let result { reply = .applied(index: entry.index, result: result) }
        case .failure(let undecodable):
            haltReplica(GroupHalt(group: id, index: entry.index, entry: undecodable), into: &effects)
            afterApplying(id, into: &effects)
            return false
        }
        counters.entriesApplied += 1
        if let waiting = groups.update(id, { $0.proposals.takeApplied(entry.index) }) ?? nil {
            if waiting.term == entry.term, let reply {
                answerProposer(waiting.who, reply, telling: told(waiting, entry.index, of: id), into: &effects)
            } else {
                answerProposer(waiting.who, .notLeader(groups.with(id) { $0.leader } ?? nil), into: &effects)
            }
        }
        if let reply, case .applied(_, let result) = reply, isLarge(result: result) {
            answerOwnCalls(for: entry, of: id, reply, into: &effects)
        }
        return true
    }

    /// `isReplaced` where a snapshot took the place of the state, so that nobody knows what is new in it.
    private mutating func afterApplying(_ id: GroupID, isReplaced: Bool = false, into effects: inout [Effect]) {
        guard let applied = groups.with(id, { $0.applied }) else { return }
        driveRaft(.group(id, .applied(index: applied)), into: &effects)
        wakeAppliedWaits(id)
        server.recalls.wakeWaiters(of: id, &requests)
        answerHolding(into: &effects)
        if id == .catalog { catalogApplied(whole: isReplaced, into: &effects) } else { tellProgress(id, into: &effects) }
        if !groupHost.applying.contains(id) { saveSnapshotIfDue(id, into: &effects) }
    }

    /// Whether this replica has applied `index`, and its own log is synced through it: Raft applies what a majority has
    /// synced, which need not include this node.
    func holds(_ group: GroupID, _ index: UInt64) -> Bool {
        (groups.with(group) { $0.applied } ?? 0) >= index && raft.durableIndex(of: group) >= index
    }

    /// Answers those who wait until this node holds something, and now does.
    private mutating func answerHolding(into effects: inout [Effect]) {
        let satisfied = incoming.waits.indices { holds($0.group, $0.index) }
        guard !satisfied.isEmpty else { return }
        for wait in incoming.takeWaits(at: satisfied) { answer(wait.call, to: wait.node, .done, into: &effects) }
    }

    private mutating func wakeAppliedWaits(_ id: GroupID) {
        guard groups.with(id, { !$0.appliedWaits.isEmpty }) == true else { return }
        let ready = groups.update(id) { group in
            let applied = group.applied
            defer { group.appliedWaits.removeAll { $0.index <= applied } }
            return group.appliedWaits.filter { $0.index <= applied }
        }
        for wait in ready ?? [] { resolve(wait.token, .done) }
    }

    /// Waits until this replica has applied `index`.
    mutating func waitApplied(_ group: GroupID, _ index: UInt64, _ place: Step, _ progress: inout RequestProgress) throws(Interrupt) {
        guard let applied = groups.with(group, { $0.applied }) else {
            throw .failure(
                FileFailure(
                    .unavailable, operation: "read", object: "group \(group)", cause: "its replica has left this node",
                    hint: "reopen it; use another node if this one has no replica"))
        }
        if applied >= index { return }
        if let halted = halt(of: group) { throw .failure(halted.failure(operation: "read", object: "group \(group)", node: settings.id)) }
        _ = try step(place, &progress) { node, token in
            _ = node.groups.update(group) { $0.appliedWaits.append((index, token)) }
        }
    }

    // MARK: Snapshots

    private mutating func saveSnapshotIfDue(_ id: GroupID, into effects: inout [Effect]) {
        let isDue = groups.with(id) {
            $0.snapshots.isDue(
                applied: $0.applied, hasUploads: $0.hasUploads, entryLimit: settings.snapshotEntries, byteLimit: settings.snapshotBytes)
        }
        guard isDue == true, let group = groups[id] else { return }
        guard let metadata = raft.snapshotMetadata(of: id, at: group.applied) else { return }
        _ = groups.update(id) { $0.snapshots.beginSaving() }
        // Digests are cached in pages that the copy shares; they are computed here, so that encoding it
        // on another thread only reads them.
        _ = group.machine.digest
        effects.append(.saveSnapshot(id, metadata, group.machine))
    }

    mutating func groupCompletion(_ event: Event, into effects: inout [Effect]) {
        switch event {
        case .logDurable(let token):
            driveRaft(.persisted(token: token), into: &effects)
            groupHost.noteSynced(&groups, raft, now: now)
            answerHolding(into: &effects)
        case .logFailed(_, let reason):
            // Nothing was acknowledged that is not durable; a node whose log fails must not go on.
            effects.append(.publish(.fault("the log cannot be written: \(reason)")))
        case .snapshotSaved(let id, let metadata, let ok, let bytes):
            _ = groups.update(id) { $0.snapshots.endSaving(index: metadata.index, size: bytes, ok: ok) }
            if ok {
                counters.snapshotsSaved += 1
                driveRaft(.group(id, .compact(metadata)), into: &effects)
            }
        case .snapshotReceived(let id, let metadata, let machine):
            guard let applied = groups.with(id, { $0.applied }), metadata.index > applied, halt(of: id) == nil else { return }
            guard !groupHost.departing.contains(id) else { return discard(machine) }
            if let pending = groupHost.applying[id], metadata.index <= pending.lastIndex {
                // Raft has handed these entries over already, so it only acknowledges the snapshot.
                discard(machine)
                return driveRaft(.group(id, .snapshotReceived(metadata)), into: &effects)
            }
            _ = groupHost.applying.remove(id)
            discardMachine(of: id)
            _ = groups.update(id) {
                $0.restart(from: machine, members: metadata.configuration.members)
                $0.applied = metadata.index
                $0.snapshots.noteReceived(index: metadata.index, size: machine.loadedBytes)
                $0.configuration = metadata.configuration
                ($0.lag.incoming, $0.lag.awaited) = (OrderedTable(), OrderedTable())
            }
            driveRaft(.group(id, .snapshotReceived(metadata)), into: &effects)
            // What the entries that it stands for named was never adopted.
            hastenUpkeep()
            afterApplying(id, isReplaced: true, into: &effects)
        case .snapshotSent(let id, let to, let ok): driveRaft(.group(id, .snapshotSendFinished(to: to, ok: ok)), into: &effects)
        default: preconditionFailure("no completion of a group: \(event)")
        }
    }
}
