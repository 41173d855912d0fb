import FileAPI
import FileServer
import Namespace
import Primitives

// Changing the quota of a file system, and applying it to open volume sessions.

extension NodeState {
    /// `configure` replaces all settings, so the caller must not run this concurrently with another change to them.
    mutating func configureQuota(
        _ change: QuotaChange, _ session: SessionContext, _ operation: FileOperation, _ progress: inout RequestProgress,
        into effects: inout [Effect]
    ) throws(Interrupt) -> FileValue {
        try followLeader(session.group, &progress, into: &effects)
        let settings = change.applied(to: try latest(session, operation).settings)
        let applied = try proposeChange(.configure(settings), session, operation, Step(.propose, 1), &progress)
        try waitApplied(session.group, applied.index, Step(.applied, 1), &progress)
        return .done
    }

    /// A volume session stages in a copy of the state, which would otherwise keep its old quota until it commits or reloads.
    mutating func refreshQuota(of session: SessionContext) {
        guard var current = groups.with(session.group, { $0.machine.files?.namespace.settings }) ?? nil else { return }
        if session.mark?.isReplay == true { (current.maximumBytes, current.maximumInodes) = (nil, nil) }
        _ = updateVolume(session.id) { $0.staged.setSessionQuota(bytes: current.maximumBytes, inodes: current.maximumInodes) }
    }
}
