import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives

// Exclusive writers, and changes that are set aside. The log decides both (`WriterTable`). The node only refuses changes early, so that
// a program gets an error instead of an acknowledgement.

extension NodeState {
    /// Nil if the session may change the volume, as far as this replica knows.
    func writeRefusal(_ session: SessionContext, on version: VersionID) -> NamespaceError? {
        let claim = session.options.claim
        let refusal = groups.with(session.group) { hosted -> NamespaceError? in
            // A replica that is behind has not seen the session's claim yet.
            guard let last = hosted.machine.files?.namespace.writers.lastClaim, last >= claim else { return nil }
            return hosted.machine.files?.namespace.writeRefusal(claim: claim, on: version)
        }
        return refusal ?? nil
    }

    /// Call before a change begins in a session that is on `version`.
    func requireWriter(_ operation: FileOperation, _ session: SessionContext, on version: VersionID) throws(Interrupt) {
        switch operation.unwrapped {
        // A commit goes to the log, which may set it aside. The others change no file.
        case .commit, .resolveConflict(_, applies: false), .configureRetention, .configureQuota, .prune, .versions, .mount(.dropOrphan):
            return
        default:
            guard let refusal = writeRefusal(session, on: version) else { return }
            throw self.refusal(.readOnly, operation, refusal.cause, hint: refusal.hint)
        }
    }

    func commitInfo(_ options: CommitOptions, message: String, _ session: SessionContext) throws(Interrupt) -> CommitInfo {
        var info = CommitInfo(
            ifUnchanged: options.ifUnchanged, session: session.id.rawValue, author: settings.region.name, message: message)
        guard supports(.fencing) else {
            guard session.options.claim == 0 else {
                throw .failure(unsupported(.fencing, operation: "commit", object: "of an exclusive writer"))
            }
            // The log cannot set recovered changes aside, but it can refuse them if they would overwrite a file.
            if options.isRecovered { info.ifUnchanged = true }
            return info
        }
        if options.setsAside { info.flags.insert(.setsAside) }
        if options.isRecovered, settings.mutant != .recoveryUnchecked { info.flags.insert(.recovered) }
        if options.yields, supports(.writerHolds) { info.flags.insert(.yields) }
        info.claim = session.options.claim
        if settings.mutant == .formerWriterAdmitted {
            info.claim = try latest(session, .commit(options)).writers.current?.claim ?? 0
        }
        return info
    }

    mutating func changeWriter(
        _ change: WriterChange, _ session: SessionContext, _ progress: inout RequestProgress, into effects: inout [Effect]
    ) throws(Interrupt) -> SessionStatus {
        let operation = FileOperation.resume(.changeWriter(change))
        guard !session.options.readOnly, session.options.version == nil else {
            throw refusal(.readOnly, operation, "an exclusive writer needs write access")
        }
        if case .claim(_, let name, _) = change, name.utf8.count > ExclusiveWriter.nameBytes {
            throw refusal(.invalid, operation, "a writer's name has at most \(ExclusiveWriter.nameBytes) bytes")
        }
        guard supports(.fencing) else { throw .failure(unsupported(.fencing, operation: "mount", object: "exclusively")) }
        // A claim that is proposed during an outage could take effect after its client has given up.
        try followLeader(session.group, &progress, into: &effects)
        try applyRetentionCommand(.changeWriter(change), session, operation, &progress)
        if case .claim(let nonce, _, _) = change, try !latest(session, operation).writers.isClaimed(by: nonce) {
            throw refusal(.readOnly, operation, "another mount has taken the volume over meanwhile")
        }
        return try volumeStatus(session, operation)
    }

    mutating func applySetAside(
        _ conflict: UInt64, _ session: SessionContext, _ operation: FileOperation, _ progress: inout RequestProgress
    )
        throws(Interrupt) -> CommitReceipt
    {
        guard supports(.fencing) else { throw .failure(unsupported(.fencing, operation: operation.name, object: operation.object)) }
        if !progress.hasBegun(Step(.propose)) { try requireAllRegions(session) }
        let info = CommitInfo(author: settings.region.name, message: "apply conflict \(conflict)")
        let applied = try proposeChange(.resolveConflict(id: conflict, .apply(info)), session, operation, Step(.propose), &progress)
        guard case .committed(let commit) = applied.result else { throw .failure(unexpected(operation)) }
        try waitApplied(session.group, applied.index, Step(.applied), &progress)
        try waitForRegions(.policy, session, [], applied.index, &progress)
        return CommitReceipt(
            version: commit.version, digest: commit.digest, conflicts: commit.conflicts.map(ConflictSummary.init),
            completeRegions: completeRegions(commit.version, session, [], applied.index, progress), changes: max(1, commit.filesChanged))
    }
}
