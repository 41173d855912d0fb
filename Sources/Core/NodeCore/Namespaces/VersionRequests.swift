import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives

/// The operations on a volume's history that leave the session as it is: tags, watches, retention and pruning.
enum VersionRequests {
    static func configureRetention(
        _ change: RetentionChange, _ session: SessionContext, _ operation: FileOperation, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        // Replicas cannot decode settings that are out of range.
        guard change.isInRange else { throw .refusal(.invalid, operation, "a limit is out of range") }
        try NamespaceProposer.followLeader(session.group, &node, &progress)
        let state = try NamespaceProposer.latest(session, operation, node)
        var fields: NamespaceSettings.Fields = []
        if change.versions != nil { fields.insert(.versionsKept) }
        if change.ageSeconds != nil { fields.insert(.versionAgeKept) }
        let settings: NamespaceSettings = change.applied(to: state.settings)
        try NamespaceProposer.apply(.configureFields(settings, fields: fields), session, operation, &node, &progress)
        return .done
    }

    static func prune(
        _ rule: PruneRule, _ session: SessionContext, _ operation: FileOperation, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        try NamespaceProposer.apply(.pruneVersions(rule.limit), session, operation, &node, &progress)
        return .done
    }

    static func diff(
        _ from: VersionID, _ to: VersionID, limit: UInt32, _ session: SessionContext, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        let operation = FileOperation.diff(from: from, to: to, limit: limit)
        let state = try NamespaceProposer.latest(session, operation, node)
        var isLarge = false
        if let old = state.history[from]?.tree, let new = state.history[to]?.tree { isLarge = node.isLargeChange(from: old, to: new) }
        let result = try node.compute(Step(.compute), isLarge: isLarge, &progress) { () -> Result<FileValue, FileFailure> in
            do throws(FileFailure) {
                let found = try state.pathChanges(from: from, to: to, limit: Int(min(limit, 100_000)))
                return .success(.changes(found.changes, truncated: found.truncated))
            } catch { return .failure(error) }
        }
        do throws(FileFailure) { return try result.get() } catch { throw .failure(error.about(operation)) }
    }

    static func perform(_ request: VersionRequest, _ session: SessionContext, _ node: inout NodeServices, _ progress: inout RequestProgress)
        throws(Interrupt) -> FileValue
    {
        let operation = FileOperation.versions(request)
        switch request {
        case .snapshots: throw .refusal(.wrongKind, operation, "a volume has versions and tags instead of snapshots")
        case .writeState: throw .refusal(.wrongKind, operation, "only a network file system has a write mode")
        // `VolumeCommitter` and `RemoteFileClient` execute it.
        case .restore: throw .unexpected(operation)
        case .catchUp:
            _ = try NamespaceProposer.latest(session, operation, node)
            try NamespaceProposer.followLeader(session.group, &node, &progress)
            return .done
        case .tags(let mayBeStale):
            if !mayBeStale { try NamespaceProposer.followLeader(session.group, &node, &progress) }
            return .tags(try NamespaceProposer.latest(session, operation, node).tags.all)
        case .changeTag(let change, let author):
            // Replicas cannot decode a name that is too long.
            guard VersionTag.isValid(name: change.name) else { throw .failure(.invalidTag(change.name)) }
            try NamespaceProposer.apply(.changeTag(change, by: author), session, operation, &node, &progress)
            return .tagMoves(
                try NamespaceProposer.latest(session, operation, node).tagLog.moves.reversed().filter { $0.name == change.name })
        case .tagHistory(let name, let mayBeStale):
            if !mayBeStale { try NamespaceProposer.followLeader(session.group, &node, &progress) }
            return .tagMoves(
                try NamespaceProposer.latest(session, operation, node).tagLog.moves.reversed().filter { $0.name == name ?? $0.name })
        case .awaitTag(let name, let revision, let wait):
            if let tag = try NamespaceProposer.latest(session, operation, node).tags[name], tag.revision > revision { return .tags([tag]) }
            try awaitProgress(of: session.group, atMost: wait, &node, &progress)
            return .tags([])
        case .awaitVersions(let first, let limit, let wait):
            let state = try NamespaceProposer.latest(session, operation, node)
            if let complete = ReplicationLag.raiseFloor(of: session.group, &node), first ?? complete <= complete {
                let found = state.summaries(in: (first ?? complete)...complete, limit: limit)
                if !found.isEmpty { return .history(found) }
            }
            try awaitProgress(of: session.group, atMost: wait, &node, &progress)
            return .history([])
        }
    }

    /// Suspends the request until `wakeWatchers`. Returns once `wait` has passed.
    private static func awaitProgress(
        of group: GroupID, atMost wait: Duration, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard wait > .zero, !progress.hasEnded(Step(.wait)) else { return }
        node.requests.startTimer(Step(.wait), until: node.now + wait, &progress)
        _ = node.groups.update(group) { $0.lag.isWatched = true }
        try node.requests.wait(for: .progress(group))
    }
}
