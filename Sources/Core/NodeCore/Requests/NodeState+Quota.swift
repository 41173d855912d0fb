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
        let unseen = current.maximumBytes == nil && current.maximumInodes == nil ? (bytes: 0, inodes: 0) : unseenUsage(of: session)
        let (bytes, inodes) = (
            current.maximumBytes.map { $0 - min($0, unseen.bytes) }, current.maximumInodes.map { $0 - min($0, unseen.inodes) }
        )
        _ = updateVolume(session.id) { $0.staged.setSessionQuota(bytes: bytes, inodes: inodes) }
    }

    /// What others have added since a mount's snapshot. A mount that ignored it would acknowledge writes that it can never commit.
    func unseenUsage(of session: SessionContext) -> (bytes: UInt64, inodes: UInt64) {
        let own = sessions.with(session.id) { $0.resume != nil && $0.volume?.pending == nil ? $0.volume?.base.statistics : nil } ?? nil
        guard let own, let latest = groups.with(session.group, { $0.machine.files?.namespace.statistics }) ?? nil else { return (0, 0) }
        return (latest.allocated - min(latest.allocated, own.allocated), latest.inodes - min(latest.inodes, own.inodes))
    }
}
