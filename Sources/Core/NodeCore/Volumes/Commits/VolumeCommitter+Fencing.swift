import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives

// Exclusive writers, and changes that are set aside. The log decides both (`WriterTable`). The node only refuses changes early, so that
// a program gets an error instead of an acknowledgement.
extension VolumeCommitter {
    /// Nil if the session may change the volume, as far as this replica knows.
    static func writeRefusal(_ session: SessionContext, on version: VersionID, _ node: NodeServices) -> NamespaceError? {
        let claim = session.options.claim
        let refusal = node.groups.with(session.group) { hosted -> NamespaceError? in
            // A replica that is behind has not seen the session's claim yet.
            guard let writers = hosted.machine.files?.namespace.writers, writers.lastClaim >= claim else { return nil }
            return hosted.machine.files?.namespace.writeRefusal(claim: claim, on: version) ?? writers.revocation(of: claim)
        }
        return refusal ?? nil
    }

    /// Call before a change begins in a session that is on `version`.
    static func requireWriter(_ operation: FileOperation, _ session: SessionContext, on version: VersionID, _ node: NodeServices)
        throws(Interrupt)
    {
        switch operation.unwrapped {
        // A commit goes to the log, which may set it aside. The others change no file.
        case .commit, .resolveConflict(_, applies: false), .configureRetention, .configureQuota, .prune, .versions, .mount(.dropOrphan):
            return
        default:
            guard let refusal = writeRefusal(session, on: version, node) else { return }
            throw .refusal(.readOnly, operation, refusal.cause, hint: refusal.hint)
        }
    }

    static func commitInfo(_ options: CommitOptions, message: String, _ session: SessionContext, _ node: NodeServices) throws(Interrupt)
        -> CommitInfo
    {
        var info = CommitInfo(
            ifUnchanged: options.ifUnchanged, session: session.id.rawValue, author: node.settings.region.name, message: message)
        if options.setsAside { info.flags.insert(.setsAside) }
        if options.isRecovered, node.settings.mutant != .recoveryUnchecked { info.flags.insert(.recovered) }
        if options.yields { info.flags.insert(.yields) }
        info.flags.formUnion([.keepsUndo, .keepsFilesApart])
        info.claim = session.options.claim
        if node.settings.mutant == .formerWriterAdmitted {
            info.claim = try NamespaceProposer.latest(session, .commit(options), node).writers.current?.claim ?? 0
        }
        return info
    }

    static func changeWriter(
        _ change: WriterChange, _ session: SessionContext, _ volumes: inout VolumeSessions, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> SessionStatus {
        let operation = FileOperation.resume(.changeWriter(change))
        guard !session.options.readOnly, session.options.version == nil else {
            throw .refusal(.readOnly, operation, "an exclusive writer needs write access")
        }
        if case .claim(_, let name, _) = change, name.utf8.count > ExclusiveWriter.nameBytes {
            throw .refusal(.invalid, operation, "a writer's name has at most \(ExclusiveWriter.nameBytes) bytes")
        }
        if case .lease = change { throw .refusal(.invalid, operation, "only nodes change a lease") }
        // A claim that is proposed during an outage could take effect after its client has given up.
        try NamespaceProposer.followLeader(session.group, &node, &progress)
        var proposal = change
        if case .claim(let nonce, let name, takeOver: true) = change, !progress.hasBegun(Step(.propose, 1)) {
            proposal = try prepareTakeover(nonce: nonce, name: name, session, operation, &volumes, &node, &progress)
        }
        try NamespaceProposer.apply(.changeWriter(proposal), session, operation, &node, &progress)
        if case .claim(let nonce, _, _) = change, try !NamespaceProposer.latest(session, operation, node).writers.isClaimed(by: nonce) {
            throw .refusal(.readOnly, operation, "another mount has taken the volume over meanwhile")
        }
        return try volumes.status(session, operation, node)
    }

    static func applySetAside(
        _ conflict: UInt64, _ session: SessionContext, _ operation: FileOperation, _ node: inout NodeServices, _ mover: inout ContentMover,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> CommitReceipt {
        if !progress.hasBegun(Step(.propose)) { try CommitDurability.requireAllRegions(session, node) }
        var info = CommitInfo(author: node.settings.region.name, message: "apply conflict \(conflict)")
        info.flags.formUnion([.byPath, .keepsFilesApart])
        let applied = try NamespaceProposer.propose(
            .resolveConflict(id: conflict, .apply(info)), session, operation, Step(.propose), &node, &progress)
        guard case .committed(let commit) = applied.result else { throw .unexpected(operation) }
        try node.waitApplied(session.group, applied.index, Step(.applied), &progress)
        try CommitDurability.waitForRegions(.policy, session, [], applied.index, &node, &mover, &progress)
        return CommitReceipt(
            version: commit.version, digest: commit.digest, conflicts: commit.conflicts.map(ConflictSummary.init),
            completeRegions: CommitDurability.completeRegions(commit.version, session, [], applied.index, progress, node, mover),
            changes: max(1, commit.filesChanged))
    }
}
