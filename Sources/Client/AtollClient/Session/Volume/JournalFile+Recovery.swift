package import FileAPI
package import Primitives

/// What has become of a journal's saved changes.
package enum JournalRecovery: Sendable {
    case nothingSaved
    /// A new session has them.
    case rebuilt(SessionID)
    /// The mount's node has committed them. `setAside` is their conflict, if they were not published.
    case committed(VersionID, setAside: ConflictSummary?)

    package var session: SessionID? { if case .rebuilt(let session) = self { session } else { nil } }
}

extension JournalFile {
    /// Opens a session with the state that an earlier process has saved here, unless the volume has that state or a later one.
    package func recover(on node: any SessionNode, of filesystem: FilesystemID, options: SessionOptions) async throws(FileFailure)
        -> JournalRecovery
    {
        let log = try savedLog()
        guard let start = log.checkpoint.first else { return .nothingSaved }
        let session = try await node.open(filesystem, options: options, within: .seconds(10))
        // Above every number that the lost session or an earlier recovery has used.
        let microseconds = UInt64(clamping: WallTime.current.nanoseconds / 1_000)
        var replay = SessionReplay(node, session: session, after: max(min(log.sequence, 1 << 61) + (1 << 32), microseconds))
        do throws(FileFailure) {
            let rest = Array(log.checkpoint.dropFirst())
            guard let silent = try await replay.restoreStart(start), silent.sequence >= log.sequence else {
                try await replay.restore(rest)
                try await replay.replay(log.entries)
                return .rebuilt(session)
            }
            let conflict = try await node.conflict(settingAside: silent.version, in: session)
            // Only a restored session can release the hold, which would otherwise keep its versions for a week.
            if (try? await replay.restore(rest)) != nil {
                _ = try? await node.perform(.resume(.release), session: session, payload: nil, within: .seconds(2))
            }
            await node.close(session)
            return .committed(silent.version, setAside: conflict)
        } catch {
            await node.close(session)
            throw error
        }
    }
}

extension SessionNode {
    /// The conflict that has the changes of `version`, if those are set aside.
    package func conflict(settingAside version: VersionID, in session: SessionID) async throws(FileFailure) -> ConflictSummary? {
        let reply = try await perform(.conflicts(limit: 10_000), session: session, payload: nil, within: .seconds(10))
        guard case .conflicts(let conflicts) = reply.outcome.value else { return nil }
        return conflicts.first { $0.isSetAside && $0.losingVersion == version }
    }
}
