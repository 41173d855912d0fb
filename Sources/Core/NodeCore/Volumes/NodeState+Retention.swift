import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives

// Changing a volume's retention, and pruning its versions.

extension NodeState {
    /// Seconds between a leader's checks for expired versions.
    private static var expiryCheckSeconds: Int64 { 10 }

    mutating func volumeConfigure(
        _ change: RetentionChange, _ session: SessionContext, _ operation: FileOperation, _ progress: inout RequestProgress,
        into effects: inout [Effect]
    ) throws(Interrupt) -> FileValue {
        // Replicas cannot decode settings that are out of range.
        guard change.isInRange else {
            throw .failure(FileFailure(.invalid, operation: operation.name, object: operation.object, cause: "a limit is out of range"))
        }
        try followLeader(session.group, &progress, into: &effects)
        let state = try latest(session, operation)
        var fields: NamespaceSettings.Fields = []
        if change.versions != nil { fields.insert(.versionsKept) }
        if change.ageSeconds != nil { fields.insert(.versionAgeKept) }
        try applyRetentionCommand(configuring(fields, to: change.applied(to: state.settings)), session, operation, &progress)
        return .done
    }

    mutating func volumePrune(
        _ rule: PruneRule, _ session: SessionContext, _ operation: FileOperation, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        guard supports(.versionPruning) else {
            throw .failure(unsupported(.versionPruning, operation: operation.name, object: session.filesystem.description))
        }
        try applyRetentionCommand(.pruneVersions(rule.limit), session, operation, &progress)
        return .done
    }

    /// Proposes `change` once, and waits until the local replica has applied it.
    mutating func applyRetentionCommand(
        _ change: NamespaceOperation, _ session: SessionContext, _ operation: FileOperation, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        let applied = try proposeChange(change, session, operation, Step(.propose, 1), &progress)
        try waitApplied(session.group, applied.index, Step(.applied, 1), &progress)
    }

    // MARK: Expiry

    /// Runs every second. The leader drops the versions that exceed the age limit, which no commit does on an idle volume.
    mutating func expireVersions(into effects: inout [Effect]) {
        guard (now.nanoseconds / 1_000_000_000) % Self.expiryCheckSeconds == 0, supports(.versionPruning) else { return }
        for group in groups.keys(where: { $0.isLeader }) {
            guard !requests.isFull, hasExpiredVersions(group) else { continue }
            begin(.background(.expireVersions(group)), deadline: now + .seconds(Self.expiryCheckSeconds), into: &effects)
        }
    }

    private func hasExpiredVersions(_ group: GroupID) -> Bool {
        guard let files = groups.with(group, { $0.machine.files }) ?? nil else { return false }
        // Any command lets holds lapse.
        return files.holds.hasLapsed(at: civil) || !files.namespace.versionsDropped(by: .configuredAge, at: civil).isEmpty
    }

    /// The command is idempotent, so it needs no stamp.
    mutating func performVersionExpiry(_ group: GroupID, _ progress: inout RequestProgress) throws(Interrupt) {
        _ = try step(Step(.propose), &progress) { node, token in
            let command = NamespaceCommand(.pruneVersions(.configuredAge), context: CommandContext(time: node.civil))
            let envelope = FilesCommand(stamp: nil, at: node.civil, body: .namespace(command)).xdrBytes
            node.call(group, .propose(envelope: envelope), fixed: node.settings.id, token: token)
        }
    }
}
