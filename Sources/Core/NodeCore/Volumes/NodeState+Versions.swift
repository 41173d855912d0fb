import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives

// Tags, and waiting for new versions.

extension NodeState {
    mutating func performVersionRequest(
        _ request: VersionRequest, _ session: SessionContext, _ progress: inout RequestProgress, into effects: inout [Effect]
    ) throws(Interrupt) -> FileValue {
        let operation = FileOperation.versions(request)
        switch request {
        case .snapshots: throw refusal(.wrongKind, operation, "a volume has versions and tags instead of snapshots")
        case .tags(let mayBeStale):
            if !mayBeStale { try followLeader(session.group, &progress, into: &effects) }
            return .tags(try latest(session, operation).tags.all)
        case .changeTag(let change, let author):
            // Replicas cannot decode a name that is too long.
            guard VersionTag.isValid(name: change.name) else { throw .failure(.invalidTag(change.name)) }
            guard supports(.tags) else { throw .failure(unsupported(.tags, operation: operation.name, object: operation.object)) }
            try applyRetentionCommand(.changeTag(change, by: supports(.tagHistory) ? author : nil), session, operation, &progress)
            return .tagMoves(try latest(session, operation).tagLog.moves.reversed().filter { $0.name == change.name })
        case .tagHistory(let name, let mayBeStale):
            if !mayBeStale { try followLeader(session.group, &progress, into: &effects) }
            return .tagMoves(try latest(session, operation).tagLog.moves.reversed().filter { $0.name == name ?? $0.name })
        case .awaitTag(let name, let revision, let wait):
            if let tag = try latest(session, operation).tags[name], tag.revision > revision { return .tags([tag]) }
            try awaitProgress(of: session.group, atMost: wait, &progress)
            return .tags([])
        case .awaitVersions(let first, let limit, let wait):
            let state = try latest(session, operation)
            if let complete = raiseFloor(of: session.group), first ?? complete <= complete {
                let found = state.summaries(in: (first ?? complete)...complete, limit: limit)
                if !found.isEmpty { return .history(found) }
            }
            try awaitProgress(of: session.group, atMost: wait, &progress)
            return .history([])
        }
    }

    /// Suspends the request until `wakeWatchers`. Returns once `wait` has passed.
    private mutating func awaitProgress(of group: GroupID, atMost wait: Duration, _ progress: inout RequestProgress) throws(Interrupt) {
        guard wait > .zero, !progress.hasEnded(Step(.wait)) else { return }
        requests.startTimer(Step(.wait), until: now + wait, &progress)
        _ = groups.update(group) { $0.lag.isWatched = true }
        try requests.wait(for: .progress(group))
    }

    mutating func wakeWatchers(of group: GroupID) {
        guard groups.with(group, { $0.lag.isWatched }) == true else { return }
        _ = groups.update(group) { $0.lag.isWatched = false }
        requests.signal(.progress(group), now: now)
    }
}
