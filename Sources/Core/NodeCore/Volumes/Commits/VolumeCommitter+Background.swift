import FileAPI
import Namespace
import Primitives

// Periodic commits that the node makes for a session (`SessionOptions.commitEvery`).
extension VolumeCommitter {
    /// Runs every second.
    static func beginBackgroundCommits(_ volumes: inout VolumeSessions, _ node: inout NodeServices) {
        let time = node.now
        // A cheap check first, because the full one copies each session.
        guard !volumes.clients.keys(where: { $0.options.commitEvery != nil }).isEmpty else { return }
        let due = volumes.clients.keys { session in
            guard let every = session.options.commitEvery, !session.options.readOnly, !node.isDeleted(session.id),
                case let volume = session.volume,
                volume.pinned == nil, session.resume == nil, volume.changes > 0 || volume.pending != nil, !volume.isChangingVersion
            else { return false }
            return volume.lastCommit + every <= time
        }
        for id in due {
            _ = volumes.update(id) {
                $0.isChangingVersion = true
                $0.lastCommit = time
            }
            // A commit that always missed its deadline would never be published.
            let isLarge = (volumes.clients[id]?.volume).map { node.isLargeChange(from: $0.base, to: $0.staged.tree) } ?? false
            volumes.start(.commit(id), within: .seconds(isLarge ? 900 : 60), &node)
        }
    }

    static func performBackgroundCommit(
        _ id: SessionID, _ volumes: inout VolumeSessions, _ node: inout NodeServices, _ mover: inout ContentMover,
        _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard let session = volumes.clients[id] else { return }
        progress.commit.beginInBackground()
        let options = CommitOptions(message: "background commit")
        try volumes.awaitWrites(before: .commit(options), session.context, &node, &progress)
        _ = try commit(options, session.context, .commit(options), &volumes, &node, &mover, &progress)
    }

    /// After a failure the changes stay staged for the next commit.
    static func finishBackgroundCommit(
        _ id: SessionID, _ failure: FileFailure?, _ volumes: inout VolumeSessions, _ node: inout NodeServices
    ) {
        if failure == nil { node.counters.backgroundCommits += 1 } else { node.counters.backgroundCommitsFailed += 1 }
        volumes.releaseVersion(of: id, failed: failure != nil, &node)
    }
}
