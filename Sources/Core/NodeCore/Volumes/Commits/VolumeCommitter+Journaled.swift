import FileAPI
import FileServer
import Namespace
import Primitives

// Commits of a session whose journal is on a disk. The journal has the tree of a commit before that is proposed, so a replay can
// distinguish what was published from what was staged afterwards.
extension VolumeCommitter {
    /// Call before a session changes anything.
    static func sealJournalIfLeaving(_ session: SessionContext, _ volumes: inout VolumeSessions, _ node: NodeServices) {
        guard volumes.clients.with(session.id, { $0.volume.journal != nil }) == true else { return }
        let isSealed = node.isLeaving(session.group)
        _ = volumes.update(session.id) { $0.journal?.isSealed = isSealed }
    }

    /// Puts the pending commit into the journal. The front end writes that, and commits again.
    static func journalAttempt(_ session: SessionContext, _ operation: FileOperation, _ volumes: inout VolumeSessions) -> Interrupt {
        _ = volumes.update(session.id) { $0.journal?.beginAttempt($0.staged, after: $0.version) }
        return unwrittenAttempt(operation)
    }

    private static func unwrittenAttempt(_ operation: FileOperation) -> Interrupt {
        .refusal(.busy, operation, "the journal does not have this commit yet", hint: "write the journal, and commit again")
    }

    /// Completes the pending commit and no other. Returns nil if it is from before a replay, and was never published.
    ///
    /// After a restart, the node looks for its commit's message in the history, and then keeps only what was staged beyond that tree. If
    /// the versions to search are pruned, it fails and publishes nothing; the front end reports the journal as stalled.
    static func settleJournaled(
        _ pending: PendingCommit, _ volume: VolumeSession, message: String, _ session: SessionContext, _ operation: FileOperation,
        _ volumes: inout VolumeSessions, _ node: inout NodeServices, _ mover: inout ContentMover, _ progress: inout RequestProgress
    ) throws(Interrupt) -> CommitReceipt? {
        let commit: VolumeCommit
        if pending.envelope.isEmpty {
            _ = try NamespaceProposer.latest(session, operation, node)
            try NamespaceProposer.followLeader(session.group, &node, &progress)
            guard let record = try version(withMessage: message, after: volume.journal?.attempt?.after, session, operation, node) else {
                forget(pending, session, wasApplied: false, &volumes, &node)
                return nil
            }
            commit = VolumeCommit(recovering: record, from: pending.tree, base: volume.base)
        } else {
            guard volume.journal?.hasDurableAttempt == true else { throw unwrittenAttempt(operation) }
            commit = try publishAndSettle(pending, placed: nil, volume, session, operation, in: .main, &volumes, &node, &mover, &progress)
                .commit
        }
        progress.commit.notePublished(commit.version)
        try finishCommit(pending, session, commit, in: .main, &volumes, &node, &progress)
        return CommitReceipt(
            version: commit.version, digest: commit.digest, conflicts: commit.conflicts.map(ConflictSummary.init), completeRegions: [],
            changes: max(1, commit.filesChanged))
    }

    /// A front end's message names its node, which has at most one commit in flight.
    private static func version(
        withMessage message: String, after base: VersionID?, _ session: SessionContext, _ operation: FileOperation, _ node: NodeServices
    ) throws(Interrupt) -> VersionRecord? {
        let first = base ?? VersionID(0)
        let later = try NamespaceProposer.latest(session, operation, node).history.versions.filter { $0.id > first }
        if let found = later.first(where: { $0.info.message == message }) { return found }
        let steps = zip([first] + later.map(\.id), later.map(\.id)).map { $1.rawValue - $0.rawValue }
        guard steps.allSatisfy({ $0 == 1 || $0 == NamespaceState.lostVersionGap }) else {
            throw .refusal(.corrupt, operation, "versions after \(first) are pruned, and one of them may have the journal's last commit")
        }
        return nil
    }
}
