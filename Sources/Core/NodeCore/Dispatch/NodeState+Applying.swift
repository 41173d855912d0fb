import Consensus
import Namespace
import Primitives

// Applying log entries and snapshots. A job decodes and applies a large entry, on a copy of the machine.
//
// Raft hands over no further entries until the last batch is reported as applied. So while a job runs, the replica is merely behind: it
// votes, appends and serves its applied state, and whatever needs the entry waits for its index.
extension NodeState {
    private mutating func beginApplying(_ entry: RaftEntry, to id: GroupID, following: [RaftEntry]) {
        guard let (machine, images) = node.groups.with(id, { ($0.boxedMachine, $0.images.durable) }) else { return }
        let token = node.requests.makeToken()
        let wanted = node.targets(of: id)
        node.groups.beginApplying(PendingEntry(token: token, entry: entry, following: following), to: id)
        node.emit(.job(token) { .applied(id, AppliedEntry(entry, on: machine.value, images: images, targets: wanted)) })
    }

    private mutating func beginRehearsing(_ entries: [RaftEntry], for id: GroupID) {
        guard let (machine, images, size) = node.groups.with(id, { ($0.boxedMachine, $0.images.durable, $0.records) }) else { return }
        let (token, records) = (node.requests.makeToken(), node.jobRecords(inTreeOf: size))
        node.groups.beginApplying(PendingEntry(token: token, entry: entries[0], following: Array(entries.dropFirst())), to: id)
        node.emit(
            .job(token) {
                machine.value.rehearse(entries, images: images, records: records)
                return .rehearsed(id)
            })
    }

    mutating func finishRehearsing(for id: GroupID, token: WaitToken) {
        guard let pending = node.groups.applying[id], pending.token == token else { return }
        node.groups.endApplying(to: id)
        // Under steady load, the next rehearsal begins before `afterApplying` can save one.
        saveSnapshotIfDue(id)
        apply(id, [pending.entry] + pending.following, isRehearsed: true)
    }

    mutating func finishApplying(_ applied: AppliedEntry, to id: GroupID, token: WaitToken) {
        // The replica may have been removed, or replaced by a snapshot.
        guard let pending = node.groups.applying[id], pending.token == token, let before = node.groups.with(id, { $0.boxedMachine })
        else {
            return node.discard(applied)
        }
        node.groups.endApplying(to: id)
        let entry = pending.entry
        if case .success = applied.outcome {
            _ = node.groups.update(id) { $0.adopt(applied.machine, after: entry) }
            if let earlier = before.value.files?.namespace.version {
                VolumeCommitter.saveResultOfPendingCommit(in: id, after: earlier, &volumes, node)
            }
            if fileLeader.hasOpenFiles(in: id), let old = before.value.files?.namespace, let new = applied.machine.files?.namespace {
                fileLeader.keepRemovedFiles(in: id, before: old.census, after: new)
            }
            // A clone adopts only its first chunks.
            if CloneImageName(in: entry.payload) != nil { maintenance.expedite(node) }
            node.discard(before)
        }
        guard conclude(entry, of: id, applied.outcome) else { return }
        if !applied.checked.isEmpty {
            maintenance.adoptOwn(applied.chunks, of: id, node)
            ProgressReporter.expectOwnChunks(applied.checked, of: id, &node)
        }
        apply(id, pending.following)
    }

    /// Every replica computes the same result, so a proposer does not depend on the leader's answer, which may exceed a frame.
    private mutating func answerOwnCalls(for entry: RaftEntry, of id: GroupID, _ reply: Answer) {
        let own = node.calls.pending.keys(where: { (call: OutgoingCall) -> Bool in
            guard call.group == id, case .propose(let envelope) = call.body else { return false }
            return envelope == entry.payload
        })
        for call in own { node.received(reply, to: call, from: node.settings.id, attachment: nil) }
    }

    /// Call before a replica's machine is dropped or replaced.
    mutating func discardMachine(of id: GroupID) {
        guard let machine = node.groups.with(id, { $0.boxedMachine }), let state = machine.value.files?.namespace else { return }
        if node.isLarge(state.tree) || state.history.versions.contains(where: { node.isLarge($0.tree) }) { node.discard(machine) }
    }

    private func volumeHistory(of id: GroupID) -> VersionHistory? {
        node.groups.with(id) { $0.filesystem?.kind == .volume ? $0.machine.files?.namespace.history : nil } ?? nil
    }

    /// Even a small entry can drop the last version that holds a large tree.
    private mutating func discardDroppedVersions(of id: GroupID, before: VersionHistory) {
        guard let after = volumeHistory(of: id) else { return }
        let added = Int(clamping: after.latest.id.rawValue - min(after.latest.id, before.latest.id).rawValue)
        let dropped = before.versions.count + added - after.versions.count
        if dropped > 0, node.settings.revealsDroppedVersions { node.deferred.append(.compute(Job(run: { nil }, discarded: (id, before)))) }
        if dropped > 0, before.versions.prefix(dropped).contains(where: { node.isLarge($0.tree) }) { node.discard(before) }
    }

    mutating func apply(_ id: GroupID, _ entries: [RaftEntry], isRehearsed: Bool = false) {
        guard node.groups.with(id, { $0.halt == nil }) == true else { return }
        for (position, entry) in entries.enumerated() {
            if entry.kind == .command, node.isLarge(entry.payload, for: id) {
                beginApplying(entry, to: id, following: Array(entries[(position + 1)...]))
                break
            }
            if position == 0, !isRehearsed, node.needsRehearsal(entries, for: id) {
                beginRehearsing(entries, for: id)
                break
            }
            // Only with the first entry of its own term has a leader applied all earlier grants. A lock holder from an entry applied since
            // the election would otherwise have no lease, and keep its locks forever or count as silent.
            if entry.kind == .noop, node.groups.with(id, { $0.isLeader && $0.term == entry.term }) == true {
                fileLeader.renewAllLeases(of: id, node)
            }
            var adopted: [ChunkReference] = []
            let census = fileLeader.hasOpenFiles(in: id) ? node.groups.with(id) { $0.machine.files?.namespace.census } ?? nil : nil
            let history = volumeHistory(of: id)
            guard let outcome = node.groups.update(id, { $0.apply(entry, adopting: &adopted) }) else { return }
            if let history {
                discardDroppedVersions(of: id, before: history)
                VolumeCommitter.saveResultOfPendingCommit(in: id, after: history.latest.id, &volumes, node)
            }
            if let census, case .success = outcome, let state = node.groups.with(id, { $0.machine.files?.namespace }) ?? nil {
                fileLeader.keepRemovedFiles(in: id, before: census, after: state)
            }
            guard conclude(entry, of: id, outcome) else { return }
            if !adopted.isEmpty, let wanted = node.targets(of: id) {
                maintenance.adopt(adopted, of: id, by: wanted, node)
                ProgressReporter.expectChunks(adopted, of: id, by: wanted, &node)
            }
        }
        afterApplying(id)
    }

    /// Answers the proposer of an applied entry. Halts the replica and returns false if the entry could not be decoded.
    private mutating func conclude(_ entry: RaftEntry, of id: GroupID, _ outcome: Result<[UInt8]?, UndecodableEntry>) -> Bool {
        var reply: Answer?
        switch outcome {
        case .success(let result): if let result { reply = .applied(index: entry.index, result: result) }
        case .failure(let undecodable):
            haltReplica(GroupHalt(group: id, index: entry.index, cause: .undecodable(undecodable)))
            afterApplying(id)
            return false
        }
        node.counters.entriesApplied += 1
        node.answerDigestWaits(of: id)
        if node.settings.revealsAppliedEntries { node.groups.reveal(entry, of: id) }
        if let waiting = node.groups.update(id, { $0.proposals.takeApplied(entry.index) }) ?? nil {
            if waiting.term == entry.term, let reply {
                node.answerProposer(waiting.who, reply, timing: node.timing(waiting, entry.index, of: id))
            } else {
                node.answerProposer(waiting.who, .notLeader(node.groups.leader(of: id)))
            }
        }
        if let reply, case .applied(_, let result) = reply, node.isLarge(result: result) {
            answerOwnCalls(for: entry, of: id, reply)
        }
        return true
    }

    /// `isReplaced`: a snapshot has replaced the state, so the individual changes are unknown.
    private mutating func afterApplying(_ id: GroupID, isReplaced: Bool = false) {
        ReplicaFreshness.endReplayIfCaughtUp(id, &node)
        guard let applied = node.groups.with(id, { $0.applied }) else { return }
        driveRaft(.group(id, .applied(index: applied)))
        wakeAppliedWaits(id)
        fileLeader.entriesApplied(in: id, &node)
        VolumeCommitter.followWriters(of: id, &volumes, &node)
        answerAppliedWaits()
        if id == .catalog { catalogApplied(whole: isReplaced) } else { ProgressReporter.report(id, &node) }
        saveSnapshotIfDue(id)
    }

    /// Answers the `awaitApplied` calls whose index is now applied and durable here.
    private mutating func answerAppliedWaits() {
        let satisfied = node.incoming.waits.indices { node.hasDurablyApplied($0.group, $0.index) }
        guard !satisfied.isEmpty else { return }
        for wait in node.incoming.takeWaits(at: satisfied) { node.answer(wait.call, to: wait.node, .done) }
    }

    private mutating func wakeAppliedWaits(_ id: GroupID) {
        guard node.groups.with(id, { !$0.appliedWaits.isEmpty }) == true else { return }
        for token in node.groups.update(id, { $0.takeWaits(satisfied: true) }) ?? [] { node.resolve(token, .done) }
    }

    mutating func saveSnapshotIfDue(_ id: GroupID) {
        guard !node.groups.applying.contains(id), let (metadata, machine) = node.dueSnapshot(of: id) else { return }
        _ = node.groups.update(id) { $0.snapshots.beginSaving(pagedRecords: machine.pagedRecords) }
        // Digests are cached in pages that the copy shares; they are computed here, so that encoding it
        // on another thread only reads them.
        _ = machine.digest
        node.emit(.saveSnapshot(id, metadata, machine))
    }

    mutating func groupCompletion(_ event: Event) {
        switch event {
        case .logDurable(let token):
            driveRaft(.persisted(token: token))
            node.groups.noteSynced(now: node.now)
            answerAppliedWaits()
        case .logFailed(_, let reason):
            // Nothing was acknowledged that is not durable; a node whose log fails must not go on.
            node.emit(.publish(.fault("the log cannot be written: \(reason)")))
        case .snapshotSaved(let id, let metadata, let ok, let bytes):
            _ = node.groups.update(id) { $0.snapshots.endSaving(index: metadata.index, size: bytes, ok: ok) }
            if ok {
                node.counters.snapshotsSaved += 1
                driveRaft(.group(id, .compact(metadata)))
                CloneImageExchange.dropUnneededImages(of: id, &node)
                if node.hasDuePages(id) { saveSnapshotIfDue(id) }
            }
        case .snapshotReceived(let id, let metadata, let machine):
            guard let applied = node.groups.with(id, { $0.applied }), metadata.index > applied, node.halt(of: id) == nil else { return }
            // A replica that has not started yet will replay its own log onto its machine. The leader sends the snapshot again.
            guard node.groups.raft.contains(id), !node.groups.departing.contains(id) else { return node.discard(machine) }
            if let pending = node.groups.applying[id], metadata.index <= pending.lastIndex {
                // Raft has handed these entries over already, so it only acknowledges the snapshot.
                node.discard(machine)
                return driveRaft(.group(id, .snapshotReceived(metadata)))
            }
            node.groups.endApplying(to: id)
            discardMachine(of: id)
            _ = node.groups.update(id) { $0.install(machine, metadata) }
            driveRaft(.group(id, .snapshotReceived(metadata)))
            node.answerDigestWaits(of: id)
            // The chunks of the entries that the snapshot covers were never adopted.
            maintenance.expedite(node)
            afterApplying(id, isReplaced: true)
        case .snapshotSent(let id, let to, let ok): driveRaft(.group(id, .snapshotSendFinished(to: to, ok: ok)))
        default: preconditionFailure("no completion of a group: \(event)")
        }
    }
}
