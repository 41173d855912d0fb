import Catalog
import Consensus
import Namespace
import Placement
import Primitives

// Log entries that take long to decode or to apply. Jobs do both, on a copy of the machine.
//
// Raft hands over no further entries until the last batch is reported as applied. So while a job runs, the replica is merely behind:
// it votes, appends and serves its applied state, and whatever needs the entry waits for its index.

/// An entry that a job is applying.
struct PendingEntry {
    let token: WaitToken
    let entry: RaftEntry
    /// The entries that Raft handed over after it.
    let following: [RaftEntry]

    var lastIndex: UInt64 { following.last?.index ?? entry.index }
}

/// What a job made of an entry.
struct AppliedEntry: Sendable {
    let machine: GroupMachine
    let outcome: Result<[UInt8]?, UndecodableEntry>
    /// The chunks that the entry references and that belong on this node, each once.
    let chunks: [ChunkReference]
    /// Those whose arrival this replica checks.
    let checked: [ChunkReference]

    init(_ entry: RaftEntry, on before: GroupMachine, targets: ChunkTargets?) {
        var machine = before
        var referenced: [ChunkReference] = []
        do throws(UndecodableEntry) {
            outcome = .success(try machine.apply(entry.payload, index: entry.index, adopting: &referenced))
        } catch {
            outcome = .failure(error)
        }
        // Caches the digests of the new pages, which the loop would otherwise compute.
        _ = machine.digest
        self.machine = machine
        var seen: Set<ChunkID> = []
        checked = referenced.filter { targets?.checks($0.id) == true && seen.insert($0.id).inserted }
        chunks = checked.filter { targets?.contains($0.id) == true }
    }
}

/// A proposal that a job decodes at the leader before it is appended.
struct PendingInspection {
    /// Proposals beyond this many are rejected and can be retried.
    static let limit = 64

    let group: GroupID
    let envelope: [UInt8]
    let who: ProposalTable.Proposer
    let deadline: Instant?
}

extension NodeState {
    func isLarge(_ payload: [UInt8], for id: GroupID) -> Bool {
        let limit = settings.largeChangeRecords
        return groups.with(id) { group in
            if group.hasUploads || group.filesystem?.kind == .volume {
                return group.machine.files?.isLarge(payload, records: limit) == true
            }
            return group.inodes >= limit && group.machine.files?.isLargeCopy(payload, objects: limit) == true
        } ?? false
    }

    // MARK: Inspecting

    mutating func beginInspection(
        of envelope: [UInt8], for id: GroupID, by who: ProposalTable.Proposer, before deadline: Instant?, into effects: inout [Effect]
    ) {
        // A call is resent while its answer is outstanding. Each copy in the log would be decoded and answered again.
        let waiting = groupHost.inspections.values.map(\.who) + (groups.with(id) { $0.proposals.proposers } ?? [])
        guard !waiting.contains(where: who.isSameCall) else { return }
        guard groupHost.inspections.count < PendingInspection.limit, let machine = groups.with(id, { $0.boxedMachine }) else {
            return answerProposer(who, .notLeader(nil), into: &effects)
        }
        let token = requests.makeToken()
        groupHost.inspections[token] = PendingInspection(group: id, envelope: envelope, who: who, deadline: deadline)
        effects.append(
            .job(token) {
                do throws(UndecodableEntry) { _ = try machine.value.inspect(envelope) } catch { return .inspected(error) }
                return .inspected(nil)
            })
    }

    mutating func finishInspection(_ token: WaitToken, _ error: UndecodableEntry?, into effects: inout [Effect]) {
        guard let pending = groupHost.inspections.remove(token) else { return }
        let id = pending.group
        guard groups.with(id, { $0.isLeader }) == true else {
            return answerProposer(pending.who, .notLeader(groups.with(id) { $0.leader } ?? nil), into: &effects)
        }
        if let deadline = pending.deadline, deadline <= now { return answerProposer(pending.who, .expired(civil), into: &effects) }
        if let error { return answerProposer(pending.who, refusal(of: error, for: id), into: &effects) }
        appendProposal(pending.envelope, to: id, answering: pending.who, into: &effects)
    }

    // MARK: Applying

    mutating func beginApplying(_ entry: RaftEntry, to id: GroupID, following: [RaftEntry], into effects: inout [Effect]) {
        guard let machine = groups.with(id, { $0.boxedMachine }) else { return }
        let token = requests.makeToken()
        let wanted = targets(of: id)
        groupHost.applying[id] = PendingEntry(token: token, entry: entry, following: following)
        effects.append(.job(token) { .applied(id, AppliedEntry(entry, on: machine.value, targets: wanted)) })
    }

    mutating func finishApplying(_ applied: AppliedEntry, to id: GroupID, token: WaitToken, into effects: inout [Effect]) {
        // The replica may have been removed, or replaced by a snapshot.
        guard let pending = groupHost.applying[id], pending.token == token, let before = groups.with(id, { $0.boxedMachine }) else {
            return discard(applied)
        }
        _ = groupHost.applying.remove(id)
        let entry = pending.entry
        if case .success = applied.outcome {
            _ = groups.update(id) {
                $0.machine = applied.machine
                $0.applied = entry.index
                $0.snapshots.noteApplied(bytes: entry.payload.count)
            }
            if let earlier = before.value.files?.namespace.version { saveResultOfPendingCommit(in: id, after: earlier) }
            discard(before)
        }
        guard conclude(entry, of: id, applied.outcome, into: &effects) else { return }
        if !applied.checked.isEmpty {
            if !applied.chunks.isEmpty, !upkeep.adoptions.add(applied.chunks, of: id, now: now) { hastenUpkeep() }
            expectOwnChunks(applied.checked, of: id, into: &effects)
        }
        apply(id, pending.following, into: &effects)
    }

    /// A commit's result takes 16 bytes for each object that it renumbers.
    func isLarge(result: [UInt8]) -> Bool { result.count / 16 >= settings.largeChangeRecords }

    /// Every replica computes the same result, so a proposer does not depend on the leader's answer, which may exceed a frame.
    mutating func answerOwnCalls(for entry: RaftEntry, of id: GroupID, _ reply: Answer, into effects: inout [Effect]) {
        let own = calls.pending.keys(where: { (call: OutgoingCall) -> Bool in
            guard call.group == id, case .propose(let envelope) = call.body else { return false }
            return envelope == entry.payload
        })
        for call in own { received(reply, to: call, from: settings.id, attachment: nil, into: &effects) }
    }

    // MARK: Freeing

    /// Call before a replica's machine is dropped or replaced.
    mutating func discardMachine(of id: GroupID) {
        guard let machine = groups.with(id, { $0.boxedMachine }), let state = machine.value.files?.namespace else { return }
        if isLarge(state.tree) || state.history.versions.contains(where: { isLarge($0.tree) }) { discard(machine) }
    }

    func volumeHistory(of id: GroupID) -> VersionHistory? {
        groups.with(id) { $0.filesystem?.kind == .volume ? $0.machine.files?.namespace.history : nil } ?? nil
    }

    /// Even a small entry can drop the last version that holds a large tree.
    mutating func discardDroppedVersions(of id: GroupID, before: VersionHistory) {
        guard let after = volumeHistory(of: id) else { return }
        let added = Int(clamping: after.latest.id.rawValue - min(after.latest.id, before.latest.id).rawValue)
        let dropped = before.versions.count + added - after.versions.count
        if dropped > 0, settings.revealsDroppedVersions { deferred.append(.compute(Job(run: { nil }, discarded: (id, before)))) }
        if dropped > 0, before.versions.prefix(dropped).contains(where: { isLarge($0.tree) }) { discard(before) }
    }
}

extension FilesMachine {
    /// The fewest bytes that a change set takes for a record, roughly: that of a removed name.
    private static var bytesPerRecord: Int { 64 }
    /// No command that rolls back or copies a tree is longer.
    private static var shortCommandBytes: Int { 1_024 }

    func isLargeCopy(_ payload: [UInt8], objects: Int) -> Bool {
        guard payload.count <= Self.shortCommandBytes, case .namespace(let command)? = (try? FilesCommand(xdr: payload))?.body else {
            return false
        }
        return namespace.tree.isLargeCopy(command.operation, objects: objects)
    }

    /// Whether the command may change `records` records or more. Decodes only short commands.
    func isLarge(_ payload: [UInt8], records: Int) -> Bool {
        switch try? FilesCommand.tag(of: payload) {
        case nil, FilesCommand.stagePartTag: return false
        case FilesCommand.heldCommitTag where payload.count / Self.bytesPerRecord >= records: return true
        case FilesCommand.publishTag, FilesCommand.heldCommitTag:
            guard case .publish(let id, let parts, _, _, _)? = (try? FilesCommand(xdr: payload))?.body.unwrapped else { return false }
            return (uploads.size(of: id, parts: parts) ?? 0) / Self.bytesPerRecord >= records
        default:
            if payload.count / Self.bytesPerRecord >= records { return true }
            guard payload.count <= Self.shortCommandBytes, case .namespace(let command)? = (try? FilesCommand(xdr: payload))?.body,
                case .rollback(let version, _) = command.operation, let old = try? namespace.tree(at: version)
            else { return false }
            return old.differs(from: namespace.tree, inAtLeast: records)
        }
    }
}

extension FilesCommand {
    fileprivate static let stagePartTag: UInt32 = 5
    fileprivate static let publishTag: UInt32 = 6
    fileprivate static let heldCommitTag: UInt32 = 13

    /// Whether an encoded command only maintains a hold. Readers send those too, so they say nothing about where the writers are.
    static func maintainsHold(_ payload: [UInt8]) -> Bool { [11, 12].contains((try? tag(of: payload)) ?? 0) }

    /// The tag of an encoded command's body.
    fileprivate static func tag(of payload: [UInt8]) throws(XDRError) -> UInt32 {
        var reader = XDRReader(payload)
        _ = try reader.uint32()
        _ = try reader.optional(ClientStamp.self)
        _ = try reader.value(WallTime.self)
        return try reader.uint32()
    }
}

extension ProposalTable.Proposer {
    fileprivate func isSameCall(_ other: Self) -> Bool {
        guard case .call(let node, let call, _) = self, case .call(node, call, _) = other else { return false }
        return true
    }
}
