import FileAPI
import Namespace
import Primitives

// The parts of a commit or reload whose cost grows with the session's changes. Jobs do them when the changes are large.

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

extension NodeState {
    // MARK: Chunks

    /// The placements that a commit waits for: `freshPlacements`, for changes of any size.
    mutating func commitPlacements(
        _ session: SessionContext, _ volume: VolumeSession, _ progress: inout RequestProgress, into effects: inout [Effect]
    ) throws(Interrupt) -> [UInt64] {
        if progress.commit.offer.replaces == nil {
            // A commit visits its placements several times, so too many are replaced by fewer.
            let areFew = volume.placements.count < settings.largeChangeRecords
            if areFew, areFresh(volume.placements) { return volume.placements }
            if areFew, !isLargeChange(from: volume.base, to: volume.staged.tree) { return freshPlacements(session, volume, into: &effects) }
        }
        let replaced = progress.commit.offer.replaces ?? volume.placements.count
        let placed = try placeInSlices(volume.staged.tree, session, volume, &progress, into: &effects)
        // A flush that was in progress may have added its own.
        let all = placed + volume.placements.dropFirst(replaced)
        _ = updateVolume(session.id) { $0.placements = all }
        return all
    }

    private func areFresh(_ placed: [UInt64]) -> Bool {
        !placed.isEmpty && placed.allSatisfy { id in pusher.placements.with(id) { isCurrent($0, within: vouchInterval) } ?? false }
    }

    /// Places the chunks of the change set that publishes `tree`.
    mutating func placeInSlices(
        _ tree: NamespaceTree, _ session: SessionContext, _ volume: VolumeSession, _ progress: inout RequestProgress,
        into effects: inout [Effect]
    ) throws(Interrupt) -> [UInt64] {
        if progress.commit.offer.replaces == nil { progress.commit.offer.replaces = volume.placements.count }
        let latest = latestTree(session)
        let chunks = try compute(.chunkList(progress.commit.offer), isLarge: true, &progress) {
            volume.chunks(publishing: tree, latest: latest)
        }
        let size = max(1, settings.largeChangeRecords / 2)
        while progress.commit.offer.slices * size < chunks.count {
            let start = progress.commit.offer.slices * size
            // The job is trivial; waiting for it lets other events run between two slices.
            let slice = try compute(.chunkSlice(progress.commit.offer), isLarge: true, &progress) {
                Array(chunks[start..<min(start + size, chunks.count)])
            }
            if let id = place(slice, of: session.group, into: &effects) { progress.commit.offer.placements.append(id) }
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
    mutating func advance(
        _ id: SessionID, in scope: Step.Scope = .main, isLarge isLargeChange: Bool, _ progress: inout RequestProgress,
        _ change: @escaping @Sendable (inout VolumeSession) -> [VolumeCommit.Renumbering]?
    ) throws(Interrupt) {
        guard isLargeChange || progress.hasBegun(.advance(in: scope, attempt: 0)) else {
            if let volume = sessions[id]?.volume { discardTrees(of: volume) }
            _ = updateVolume(id, change)
            return
        }
        guard let volume = sessions[id]?.volume else { return }
        // Only operations that began before the request can stage more, so the attempts end.
        for attempt in 0... {
            let advanced = try compute(.advance(in: scope, attempt: attempt), isLarge: true, &progress) {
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
            _ = updateVolume(id) { $0 = next }
            return discard(volume)
        }
    }

    /// Moves a session to `state`, dropping what it has staged.
    mutating func move(_ id: SessionID, to state: NamespaceState, _ progress: inout RequestProgress) throws(Interrupt) {
        guard let volume = sessions[id]?.volume else { return }
        try advance(id, isLarge: mayRenumberMany(volume), &progress) { $0.move(to: state) }
    }

    /// A move renumbers all that the session has published since its last one.
    func mayRenumberMany(_ volume: VolumeSession) -> Bool { !volume.published.isEmpty && isLarge(volume.base) }

    /// Call before a session's trees are dropped or replaced.
    mutating func discardTrees(of volume: VolumeSession) {
        let oldest = volume.staged.history.versions.first?.tree ?? volume.base
        if isLarge(volume.base) || isLarge(volume.staged.tree) || isLarge(oldest) { discard(volume) }
    }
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
