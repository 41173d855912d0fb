import FileAPI
import Namespace
import Primitives

/// The chunks of a change set, being placed one slice per event.
struct ChunkOffer {
    /// Distinguishes the steps of a request's offers.
    var number = 0
    var slices = 0
    var placements: [UInt64] = []
    /// The number of the session's placements when the offer began. Nil if none is in progress.
    var replaces: Int?
}

/// A copy of a session that a job has moved on. It has no open files.
private struct AdvancedSession: Sendable {
    let session: VolumeSession
    /// Nil if the session has stayed on its snapshot.
    let renumbering: [VolumeCommit.Renumbering]?
    /// Of the original. Either count grows if it stages more.
    let changes: UInt64
    let placements: Int
}

// The parts of a commit or reload whose cost grows with the session's changes. Jobs do them when the changes are large.
extension VolumeCommitter {
    // MARK: Chunks

    /// The placements that a commit waits for: `freshPlacements`, for changes of any size.
    static func commitPlacements(
        _ session: SessionContext, _ volume: VolumeSession, _ volumes: inout VolumeSessions, _ node: inout NodeServices,
        _ mover: inout ContentMover, _ progress: inout RequestProgress
    ) throws(Interrupt) -> [UInt64] {
        if progress.commit.offer.replaces == nil {
            // A commit visits its placements several times, so too many are replaced by fewer.
            let areFew = volume.placements.count < node.settings.largeChangeRecords
            if areFew, mover.areFresh(volume.placements, node) { return volume.placements }
            if areFew, !node.isLargeChange(from: volume.base, to: volume.staged.tree) {
                return freshPlacements(session, volume, &volumes, &node, &mover)
            }
        }
        let replaced = progress.commit.offer.replaces ?? volume.placements.count
        let placed = try placeInSlices(volume.staged.tree, session, volume, &node, &mover, &progress)
        // A flush that was in progress may have added its own.
        let all = placed + volume.placements.dropFirst(replaced)
        _ = volumes.update(session.id) { $0.placements = all }
        return all
    }

    /// Places the chunks of the change set that publishes `tree`.
    static func placeInSlices(
        _ tree: NamespaceTree, _ session: SessionContext, _ volume: VolumeSession, _ node: inout NodeServices, _ mover: inout ContentMover,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> [UInt64] {
        if progress.commit.offer.replaces == nil { progress.commit.offer.replaces = volume.placements.count }
        let latest = node.liveTree(of: session.group)
        let chunks = try node.compute(.chunkList(progress.commit.offer), isLarge: true, &progress) {
            volume.chunks(publishing: tree, latest: latest)
        }
        let size = max(1, node.settings.largeChangeRecords / 2)
        while progress.commit.offer.slices * size < chunks.count {
            let start = progress.commit.offer.slices * size
            // The job is trivial; waiting for it lets other events run between two slices.
            let slice = try node.compute(.chunkSlice(progress.commit.offer), isLarge: true, &progress) {
                Array(chunks[start..<min(start + size, chunks.count)])
            }
            if let id = mover.place(slice, of: session.group, &node) { progress.commit.offer.placements.append(id) }
            progress.commit.offer.slices += 1
        }
        let finished = progress.commit.offer
        progress.commit.offer = ChunkOffer(number: finished.number + 1)
        return finished.placements
    }

    // MARK: Moving the session

    /// Applies `change` to a session whose version the request holds. `change` returns the renumbering if it has moved the session.
    ///
    /// If it is large, a job applies it to a copy. Meanwhile the session serves reads, and opens and closes files.
    static func advance(
        _ id: SessionID, in scope: Step.Scope = .main, isLarge isLargeChange: Bool, _ volumes: inout VolumeSessions,
        _ node: inout NodeServices, _ progress: inout RequestProgress,
        _ change: @escaping @Sendable (inout VolumeSession) -> [VolumeCommit.Renumbering]?
    ) throws(Interrupt) {
        guard isLargeChange || progress.hasBegun(.advance(in: scope, attempt: 0)) else {
            if let volume = volumes.clients[id]?.volume { discardTrees(of: volume, &node) }
            _ = volumes.update(id, change)
            return
        }
        guard let volume = volumes.clients[id]?.volume else { return }
        // Only operations that began before the request can stage more, so the attempts end.
        for attempt in 0... {
            let advanced = try node.compute(.advance(in: scope, attempt: attempt), isLarge: true, &progress) {
                var copy = volume
                (copy.handles, copy.openFiles, copy.orphans) = (OrderedTable(), OpenFiles(), OrderedTable())
                let renumbering = change(&copy)
                return AdvancedSession(
                    session: copy, renumbering: renumbering, changes: volume.changes, placements: volume.placements.count)
            }
            guard advanced.changes == volume.changes, advanced.placements == volume.placements.count else { continue }
            var next = advanced.session
            (next.handles, next.dirty, next.openFiles) = (volume.handles, volume.dirty, volume.openFiles)
            (next.retired, next.orphans) = (volume.retired, volume.orphans)
            // Files of earlier views may have been opened meanwhile.
            if let fresh = volume.numbers?.fresh, fresh > next.numbers?.fresh ?? 0 { next.numbers?.continueFreshNumbers(after: fresh) }
            if let renumbering = advanced.renumbering {
                next.moveHandles(renumbering, before: volume.staged.tree)
                next.keepReaders(before: volume.staged.tree)
            }
            _ = volumes.update(id) { $0 = next }
            return node.discard(volume)
        }
    }

    /// Moves a session to `state`, dropping what it has staged.
    static func move(
        _ id: SessionID, to state: NamespaceState, _ volumes: inout VolumeSessions, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard let volume = volumes.clients[id]?.volume else { return }
        try advance(id, isLarge: mayRenumberMany(volume, node), &volumes, &node, &progress) { $0.move(to: state) }
    }

    /// A move renumbers all that the session has published since its last one.
    static func mayRenumberMany(_ volume: VolumeSession, _ node: NodeServices) -> Bool {
        !volume.published.isEmpty && node.isLarge(volume.base)
    }

    /// Call before a session's trees are dropped or replaced.
    static func discardTrees(of volume: VolumeSession, _ node: inout NodeServices) {
        let oldest = volume.staged.history.versions.first?.tree ?? volume.base
        if node.isLarge(volume.base) || node.isLarge(volume.staged.tree) || node.isLarge(oldest) { node.discard(volume) }
    }

    /// The placements that a commit waits for. If the session's are old, all chunks of the commit are offered to their holders again,
    /// because nothing else keeps them there until the commit is in the log.
    private static func freshPlacements(
        _ session: SessionContext, _ volume: VolumeSession, _ volumes: inout VolumeSessions, _ node: inout NodeServices,
        _ mover: inout ContentMover
    ) -> [UInt64] {

        let isTrusted =
            node.settings.mutant == .copiesTakenForFresh && !volume.placements.isEmpty && !mover.areOutdated(volume.placements, node)
        guard !isTrusted else { return volume.placements }
        let chunks = volume.chunks(publishing: volume.staged.tree, latest: node.liveTree(of: session.group))
        guard let placement = mover.place(chunks, of: session.group, &node) else { return [] }
        _ = volumes.update(session.id) { $0.placements = [placement] }
        return [placement]
    }
}

extension Step {
    static var changeSet: Step { Step(.compute) }
    static var dirtyCheck: Step { Step(.compute, 1) }
    static var cloneTree: Step { Step(.compute, 2) }
    static var restoredChunks: Step { Step(.compute, 0, in: .openFile) }
    static var checkpoint: Step { Step(.compute, 1, in: .openFile) }
    static var contentToHold: Step { Step(.compute, 2, in: .openFile) }
    fileprivate static func advance(in scope: Scope, attempt: Int) -> Step { Step(.compute, 3, in: scope, attempt: attempt) }
    fileprivate static func chunkList(_ offer: ChunkOffer) -> Step { Step(.compute, 4, attempt: offer.number) }
    static func commitResult(in scope: Scope) -> Step { Step(.compute, 5, in: scope) }
    fileprivate static func chunkSlice(_ offer: ChunkOffer) -> Step { Step(.compute, 6 + offer.slices, attempt: offer.number) }
}

extension VolumeSession {
    /// The chunks of the change set that publishes `tree`, each once. Those of the staged tree include what its open files had when
    /// they were last synced.
    func chunks(publishing tree: NamespaceTree, latest: NamespaceTree?) -> [ChunkReference] {
        var seen: Set<ChunkID> = []
        var chunks = changeSet(to: tree, latest: latest).chunks
        if tree.records.isIdentical(to: staged.tree.records), case let settled = settledTree(at: WallTime(nanoseconds: 0)),
            !settled.records.isIdentical(to: tree.records)
        {
            chunks += changeSet(to: settled, latest: latest).chunks
            for (_, orphan) in orphans { chunks += ((try? tree.extents(of: orphan, in: 0..<UInt64.max)) ?? []).map(\.chunk) }
        }
        return chunks.filter { seen.insert($0.id).inserted }
    }
}
