import Consensus
import FileAPI
import Primitives

// Entries that cannot be decoded: a leader keeps them out of the log, and a replica that finds one committed halts (`GroupHalt`).

extension NodeState {
    func halt(of group: GroupID) -> GroupHalt? { groups.with(group) { $0.halt } ?? nil }

    /// While true, chunks stored here may be referenced by entries that this node has not applied, so none may be swept.
    var hasHaltedGroup: Bool { !groups.keys(where: { $0.halt != nil }).isEmpty }

    /// Stops a replica until the node restarts. Its state stays at the entry before `halt.index`.
    mutating func haltReplica(_ halt: GroupHalt, into effects: inout [Effect]) {
        let id = halt.group
        leaveRaft(id, into: &effects)
        let term = groups.with(id) { $0.term } ?? 0
        roleChanged(id, .follower, term, nil, into: &effects)
        let waits = groups.update(id) { group -> [WaitToken] in
            group.halt = halt
            let unreachable = group.appliedWaits.filter { $0.index >= halt.index }
            group.appliedWaits.removeAll { $0.index >= halt.index }
            return unreachable.map { $0.token }
        }
        let failure = halt.failure(operation: "read", object: "group \(id)", node: settings.id)
        for token in waits ?? [] { resolve(token, .failed(failure)) }
        effects.append(.publish(.groupHalted(halt)))
    }

    /// The error for a new session or file operation that depends on a halted replica. All of them depend on the catalog.
    func refusalByHalt(of kind: RequestKind) -> FileFailure? {
        let needed: GroupID?
        switch kind {
        case .open(_, let filesystem, _): needed = group(of: filesystem)
        case .operation(_, let session, _, _): needed = sessions.with(session) { $0.group }
        case .catalog, .compound, .background, .clone: return nil
        }
        var found = halt(of: .catalog)
        if found == nil, let needed { found = halt(of: needed) }
        return found?.failure(operation: kind.name, object: kind.object, node: settings.id)
    }

    /// Decodes a proposal at the leader before it is appended, so that a malformed one cannot halt every replica. Returns the answer
    /// for the proposer, or nil if the proposal may be appended.
    mutating func screen(_ envelope: [UInt8], for id: GroupID) -> Answer? {
        guard let machine = groups.with(id, { $0.boxedMachine }) else { return .notLeader(nil) }
        let kind: GroupMachine.ProposalKind
        do throws(UndecodableEntry) {
            kind = try machine.value.inspect(envelope)
        } catch {
            return refusal(of: error, for: id)
        }
        switch kind {
        case .other: break
        case .heartbeat(let app): _ = groups.update(id) { $0.appLeases.renew(app) }
        case .uploadPart:
            let last = raft.lastIndex(of: id) ?? 0
            _ = groups.update(id) { $0.uploadPartsThrough = last + 1 }
        case .incompleteUpload:
            // The missing parts may be in the log and not yet applied. The proposer retries until they can be inspected.
            if groups.with(id, { $0.applied < $0.uploadPartsThrough }) == true { return .notLeader(nil) }
        }
        return nil
    }

    func refusal(of undecodable: UndecodableEntry, for id: GroupID) -> Answer {
        .failed(
            FileFailure(
                .notSupported, operation: "change", object: "group \(id)",
                cause: "the leader \(settings.id) cannot decode the request (\(undecodable))",
                hint: "nothing was changed; run the same version of atoll on every node"))
    }
}
