import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives

// Commits of a session whose journal is on a disk. The journal has the tree of a commit before that is proposed, so a replay can
// tell what was published from what was staged afterwards.

extension NodeState {
    func isLeaving(_ group: GroupID) -> Bool { withRecord(of: group) { $0.isStored && !$0.plan.contains(settings.id) } == true }

    /// Call before a session changes anything.
    mutating func sealJournalIfLeaving(_ session: SessionContext) {
        guard sessions.with(session.id, { $0.volume?.journal != nil }) == true else { return }
        let isSealed = isLeaving(session.group)
        _ = updateVolume(session.id) { $0.journal?.isSealed = isSealed }
    }

    /// Puts the pending commit into the journal. The front end writes that, and commits again.
    mutating func journalAttempt(_ session: SessionContext, _ operation: FileOperation) -> Interrupt {
        _ = updateVolume(session.id) { $0.journal?.beginAttempt($0.staged, after: $0.version) }
        return unwrittenAttempt(operation)
    }

    private func unwrittenAttempt(_ operation: FileOperation) -> Interrupt {
        refusal(.busy, operation, "the journal does not have this commit yet", hint: "write the journal, and commit again")
    }

    /// Completes the pending commit and no other. Returns nil if it is from before a replay, and was never published.
    mutating func settleJournaled(
        _ pending: PendingCommit, _ volume: VolumeSession, message: String, _ session: SessionContext, _ operation: FileOperation,
        _ progress: inout RequestProgress, into effects: inout [Effect]
    ) throws(Interrupt) -> CommitReceipt? {
        let commit: VolumeCommit
        if pending.envelope.isEmpty {
            _ = try latest(session, operation)
            try followLeader(session.group, &progress, into: &effects)
            guard let record = try version(withMessage: message, after: volume.journal?.attempt?.after, session, operation) else {
                forget(pending, session, wasApplied: false)
                return nil
            }
            commit = VolumeCommit(recovering: record, from: pending.tree, base: volume.base)
        } else {
            guard volume.journal?.hasDurableAttempt == true else { throw unwrittenAttempt(operation) }
            try offerAgain(pending, volume, session, operation, &progress, into: &effects)
            commit = try settle(pending, session, operation, in: .main, &progress).commit
        }
        progress.commit.notePublished(commit.version)
        try finishCommit(pending, session, commit, in: .main, &progress)
        return CommitReceipt(
            version: commit.version, digest: commit.digest, conflicts: commit.conflicts.map(ConflictSummary.init), completeRegions: [],
            changes: max(1, commit.filesChanged))
    }

    /// A front end's message names its node, which has at most one commit in flight.
    private func version(withMessage message: String, after base: VersionID?, _ session: SessionContext, _ operation: FileOperation)
        throws(Interrupt) -> VersionRecord?
    {
        let first = base ?? VersionID(0)
        let later = try latest(session, operation).history.versions.filter { $0.id > first }
        if let found = later.first(where: { $0.info.message == message }) { return found }
        let steps = zip([first] + later.map(\.id), later.map(\.id)).map { $1.rawValue - $0.rawValue }
        guard steps.allSatisfy({ $0 == 1 || $0 == NamespaceState.lostVersionGap }) else {
            throw refusal(.corrupt, operation, "versions after \(first) are pruned, and one of them may have the journal's last commit")
        }
        return nil
    }
}
