import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives

// Changing the quota of a file system, and applying it to open volume sessions.

extension NodeState {
    /// The command that changes `fields`. Below feature level 7 it replaces all settings, and can undo a concurrent change of others.
    func configuring(_ fields: NamespaceSettings.Fields, to settings: NamespaceSettings) -> NamespaceOperation {
        supports(.partialSettings) ? .configureFields(settings, fields: fields) : .configure(settings)
    }

    mutating func configureQuota(
        _ change: QuotaChange, _ session: SessionContext, _ operation: FileOperation, _ progress: inout RequestProgress,
        into effects: inout [Effect]
    ) throws(Interrupt) -> FileValue {
        try followLeader(session.group, &progress, into: &effects)
        let settings = change.applied(to: try latest(session, operation).settings)
        var fields: NamespaceSettings.Fields = []
        if change.bytes != nil { fields.insert(.maximumBytes) }
        if change.files != nil { fields.insert(.maximumInodes) }
        let applied = try proposeChange(configuring(fields, to: settings), session, operation, Step(.propose, 1), &progress)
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
