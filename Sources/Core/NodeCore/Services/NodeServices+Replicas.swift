import Catalog
import Consensus
import FileAPI
import Namespace
import Primitives

// Access to this node's replicas: halts, read indexes, submitting to Raft, and waiting for entries to be applied.
extension NodeServices {
    func halt(of group: GroupID) -> GroupHalt? { groups.with(group) { $0.halt } ?? nil }

    /// While true, chunks stored here may be referenced by entries that this node has not applied, so none may be swept.
    var hasHaltedGroup: Bool { !groups.keys(where: { $0.halt != nil }).isEmpty }

    /// The error for a new session or file operation that depends on a halted replica. All of them depend on the catalog.
    func refusalByHalt(of kind: RequestKind) -> FileFailure? {
        let needed: GroupID?
        switch kind {
        case .open(_, let filesystem, _): needed = group(of: filesystem)
        case .operation(_, let session, _, _): needed = sessions.with(session) { $0.group }
        case .catalog, .compound, .background, .clone: return nil
        }
        let found = halt(of: .catalog) ?? needed.flatMap { halt(of: $0) }
        return found?.failure(operation: kind.name, object: kind.object, node: settings.id)
    }

    /// Raft's read index: a replica that has applied it can serve a linearizable read.
    mutating func readIndex(_ group: GroupID, _ place: Step, _ progress: inout RequestProgress) throws(Interrupt) -> UInt64 {
        if !progress.hasBegun(place) {
            let token = requests.willRequestRead(place, &progress)
            submit(.read(ReadToken(token.rawValue)), to: group)
            requests.didRequestRead(place, token: token, &progress)
        }
        guard let value = progress.result(of: place) else { throw .waiting }
        if case .failed(let failure) = value { throw .failure(failure) }
        guard case .index(let index) = value else { preconditionFailure("a read index ended as \(value)") }
        return index
    }

    /// Like `readIndex`, but retries while there is no leader, until the request's deadline.
    mutating func readIndexWithRetry(_ group: GroupID, _ progress: inout RequestProgress) throws(Interrupt) -> UInt64 {
        // One request may ask both the catalog and a file system.
        let index = group == .catalog ? 1 : 0
        var attempt = 0
        while true {
            do throws(Interrupt) {
                return try readIndex(group, Step(.readIndex, index, in: .leaderSearch, attempt: attempt), &progress)
            } catch {
                guard case .failure(let failure) = error, failure.code == .unavailable else { throw error }
                try backOff(Step(.wait, index, in: .leaderSearch, attempt: attempt), for: .milliseconds(200), &progress)
                attempt += 1
            }
        }
    }

    /// The read may belong to the running request, which is not in the table.
    private mutating func finishRead(_ group: GroupID, _ token: WaitToken, _ value: StepValue) {
        if !requests.acceptImmediateRead(token, value) { resolve(token, value, wait: endedWait(readOf: group)) }
    }

    func liveTree(of group: GroupID) -> NamespaceTree? { groups.with(group) { $0.machine.files?.namespace.tree } ?? nil }

    func isUnfinishedClone(_ record: FilesystemRecord) -> Bool {
        guard record.options.origin != nil else { return false }
        guard let state = groups.files(of: record.group)?.namespace else { return true }
        return state.version == VersionID(0) && state.statistics.inodes <= 1
    }

    /// Gives Raft a read, a proposal or a membership change. None of them commits an entry or changes a role by itself.
    mutating func submit(_ event: RaftEvent, to group: GroupID) {
        var out: [MultiRaftEffect] = []
        deferred.swapSpare(&out)
        groups.handle(.group(group, event), now: now, into: &out)
        out.drain { executeRaft($0) }
        deferred.swapSpare(&out)
    }

    /// Applying entries, changing roles and halting involve every part of the node, so those effects are left to `NodeState`.
    mutating func executeRaft(_ effect: MultiRaftEffect) {
        switch effect {
        case .apply, .roleChanged, .conflict: groups.postpone(effect)
        case .send(let to, let batch): send(batch, to: to)
        case .persist(let token, let writes): emit(.persist(token: token, writes))
        case .startTimer(let timer, let at): emit(.startTimer(.raft(timer), generation: 0, at: at))
        case .cancelTimer(let timer): emit(.cancelTimer(.raft(timer)))
        case .proposalAppended(let id, let proposal, let index, let term): groups.noteAppended(proposal, to: id, index: index, term: term)
        case .proposalDropped(let id, let proposal, let reason, let leader): dropped(id, proposal, reason, leader: leader)
        case .readReady(let id, let token, let index): finishRead(id, WaitToken(token.rawValue), .index(index))
        case .readFailed(let id, let token, _):
            let failure = FileFailure(
                .unavailable, operation: "read", object: "group \(id)", cause: "no leader has confirmed its leadership", hint: "try again")
            finishRead(id, WaitToken(token.rawValue), .failed(failure))
        case .sendSnapshot(let id, let to, let metadata): emit(.sendSnapshot(id, to: to, metadata))
        case .membershipChanged(let id, let configuration): _ = groups.update(id) { $0.configuration = configuration }
        }
    }

    /// Whether this replica has applied `index`, and its own log is synced through it: Raft applies what a majority has
    /// synced, which need not include this node.
    func hasDurablyApplied(_ group: GroupID, _ index: UInt64) -> Bool {
        (groups.with(group) { $0.applied } ?? 0) >= index && groups.raft.durableIndex(of: group) >= index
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
            _ = node.groups.update(group) { $0.addWait(token, for: index) }
        }
    }

    /// Applies everything that the group had committed when this step began.
    mutating func catchUp(with group: GroupID, _ progress: inout RequestProgress) throws(Interrupt) {
        try waitApplied(group, try readIndexWithRetry(group, &progress), Step(.applied), &progress)
    }

    func volumeProgress(of group: GroupID) -> VolumeProgress? { groups.with(group) { $0.progress } ?? nil }

    mutating func wakeWatchers(of group: GroupID) {
        guard groups.with(group, { $0.lag.isWatched }) == true else { return }
        _ = groups.update(group) { $0.lag.isWatched = false }
        requests.signal(.progress(group), now: now)
    }
}
