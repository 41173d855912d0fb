import FileAPI
import Namespace
import Primitives

// Commits that the node makes for a session, every so many seconds: what a mount of a volume does.

extension NodeState {
    /// With the housekeeping.
    mutating func beginBackgroundCommits(into effects: inout [Effect]) {
        let time = now
        // Two looks, because the second copies the session.
        guard !sessions.keys(where: { $0.options.commitEvery != nil }).isEmpty else { return }
        let due = sessions.keys { session in
            guard let every = session.options.commitEvery, !session.options.readOnly, !session.isDeleted, let volume = session.volume,
                volume.pinned == nil, session.resume == nil, volume.changes > 0 || volume.pending != nil, !volume.isChangingVersion
            else { return false }
            return volume.lastCommit + every <= time
        }
        for id in due {
            _ = updateVolume(id) {
                $0.isChangingVersion = true
                $0.lastCommit = time
            }
            // A commit that always missed its deadline would never be published.
            let isLarge = sessions[id]?.volume.map { isLargeChange(from: $0.base, to: $0.staged.tree) } ?? false
            begin(.background(.commitSession(id)), deadline: now + .seconds(isLarge ? 900 : 60), into: &effects)
        }
    }

    mutating func performBackgroundCommit(_ id: SessionID, _ progress: inout RequestProgress, into effects: inout [Effect])
        throws(Interrupt)
    {
        guard let session = sessions[id], session.volume != nil else { return }
        progress.commit.beginInBackground()
        let options = CommitOptions(message: "background commit")
        try awaitWrites(before: .commit(options), session.context, &progress)
        _ = try commitInNewestForm(options, session.context, .commit(options), &progress, into: &effects)
    }

    /// What could not be published stays staged; the next one takes it up.
    mutating func finishBackgroundCommit(_ id: SessionID, _ failure: FileFailure?, into effects: inout [Effect]) {
        if failure == nil { counters.backgroundCommits += 1 } else { counters.backgroundCommitsFailed += 1 }
        if failure != nil, updateVolume(id, { $0.hasUpload }) == true, let group = sessions[id]?.group {
            _ = updateVolume(id) { $0.hasUpload = false }
            dropUploads(of: id, group, into: &effects)
        }
        _ = updateVolume(id) { $0.isChangingVersion = false }
        requests.signal(.version(id), now: now)
    }
}
