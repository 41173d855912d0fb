import FileAPI
import Namespace
import Primitives

// Moving a volume session to a newer version.
extension VolumeCommitter {
    /// Checks that the session may reload, and waits until this node has a version that satisfies `mode`. It changes nothing.
    static func prepareReload(
        _ mode: ReloadMode, discard: Bool, _ session: SessionContext, _ volumes: inout VolumeSessions, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) {
        let operation = FileOperation.reload(mode, discard: discard)
        guard let volume = volumes.clients[session.id]?.volume else { throw .sessionEnded(operation) }
        if session.options.version != nil {
            throw .refusal(.readOnly, operation, "the session is pinned to a version")
        }
        if !discard, try isDirty(volume, &node, &progress) {
            let lost =
                volume.changes == 0 ? "writes to open files" : "\(volume.changes) staged change\(volume.changes == 1 ? "" : "s")"
            throw .failure(
                FileFailure(
                    .conflict, operation: operation.name, object: session.filesystem.description, cause: "\(lost) would be lost",
                    hint: "commit first, or reload with discard"))
        }
        switch mode {
        case .local: break
        case .lossless:
            let newest = try NamespaceProposer.latest(session, operation, node)
            let target = ReplicationLag.completeState(of: newest, session.group, atLeast: volume.version, &node)
            try LosslessReload.check(volume, target: target, newest: newest)
        case .strict:
            guard volume.handles.isEmpty else {
                throw .failure(
                    FileFailure(
                        .busy, operation: operation.name, object: session.filesystem.description,
                        cause: "\(volume.handles.count) \(volume.handles.count == 1 ? "file is" : "files are") open",
                        hint: "close them, or reload without strict (open files then keep their old content)"))
            }
            try NamespaceProposer.followLeader(session.group, &node, &progress)
        case .latest: try NamespaceProposer.followLeader(session.group, &node, &progress)
        case .maxStaleness(let age):
            let known = progress.session.leaderQueriedAt == nil ? node.groups[session.group]?.freshAsOf : nil
            if let known, known + age >= node.now { break }
            try NamespaceProposer.followLeader(session.group, &node, &progress)
        case .exact where !session.options.readOnly:
            throw .refusal(.invalid, operation, "only a read-only session can load an exact version")
        case .minimum(let version), .exact(let version):
            guard try NamespaceProposer.latest(session, operation, node).version < version else { break }
            try NamespaceProposer.followLeader(session.group, &node, &progress)
            guard try NamespaceProposer.latest(session, operation, node).version >= version else {
                throw .failure(
                    FileFailure(.notFound, operation: operation.name, object: version.description, cause: "there is no such version yet"))
            }
        }
    }

    static func reload(
        _ mode: ReloadMode, discard: Bool, _ session: SessionContext, _ operation: FileOperation, _ volumes: inout VolumeSessions,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        try prepareReload(mode, discard: discard, session, &volumes, &node, &progress)
        let dropped = volumes.update(session.id) { volume -> (stages: [StageID], version: VersionID) in
            defer { volume.dirty = [] }
            let stages = volume.dirty.compactMap { id in volume.handles.update(id) { $0.stage.take() } ?? nil }
            return (stages, volume.version)
        }
        for stage in dropped?.stages ?? [] { node.emit(.dropStage(stage)) }
        let newest = try NamespaceProposer.latest(session, operation, node)
        var tree =
            mode == .local || mode == .lossless
            ? ReplicationLag.completeState(of: newest, session.group, atLeast: dropped?.version ?? newest.version, &node) : newest
        if case .exact(let version) = mode {
            guard newest.history.contains(version) else { throw .refusal(.notFound, operation, "\(version) is no longer kept") }
            tree = newest.asOf(version)
        }
        try move(session.id, to: tree, &volumes, &node, &progress)
        return .session(try volumes.status(session, operation, node))
    }

    private static func isDirty(_ volume: VolumeSession, _ node: inout NodeServices, _ progress: inout RequestProgress) throws(Interrupt)
        -> Bool
    {
        if !volume.dirty.isEmpty { return true }
        guard volume.changes > 0 else { return false }
        return try node.compute(.dirtyCheck, isLarge: node.isLargeChange(from: volume.base, to: volume.staged.tree), &progress) {
            !VolumeChanges.between(base: volume.base, staged: volume.staged.tree, version: volume.version).isEmpty
        }
    }
}

extension VolumeSession {
    /// Moves to a newer tree. Files open for reading keep their content until they are closed. Files open for writing continue in the new
    /// tree with their unflushed writes, so a commit in the middle of writing loses nothing.
    ///
    /// `renumbering` maps the inodes that this session has created. `isCarried`: the caller restores what was staged since, and then calls
    /// `keepReaders`. Returns the renumbering of all that the session has published since its last move.
    @discardableResult
    mutating func move(to state: NamespaceState, renumbering: [VolumeCommit.Renumbering] = [], isCarried: Bool = false) -> [VolumeCommit
        .Renumbering]
    {
        let before = staged.tree
        if let numbers { earlier.add(EarlierViews.View(tree: before, numbers: numbers), as: reloads) }
        let renumbering = published.renumbering(into: state.tree) + renumbering
        moveHandles(renumbering, before: before)
        numbers?.rename(renumbering)
        for entry in renumbering {
            // Another commit has renamed a file that this session has written under its old name. They must not show one number.
            let old = entry.provisional.committed
            if old != entry.real, !old.isProvisional, state.tree.inode(old)?.isDirectory == false { numbers?.giveFreshNumber(to: old) }
        }
        reloads += 1
        journal?.loaded = nil
        base = state.tree
        staged = state.session(after: staged)
        version = state.version
        origin = SnapshotOrigin(version: version)
        published = PublishedObjects()
        changes = 0
        placements = []
        guard !isCarried else { return renumbering }
        keepReaders(before: before)
        journal?.begin(staged)
        return renumbering
    }

    mutating func moveHandles(_ renumbering: [VolumeCommit.Renumbering], before: NamespaceTree) {
        openFiles.willMove(from: before, renumbering: renumbering)
        for id in handles.keys {
            _ = handles.update(id) { handle in
                guard handle.isWritable else {
                    if handle.pinned == nil, numbers == nil { handle.pinned = before }
                    return
                }
                handle.inode = handle.inode.map(renumbering.number(of:))
            }
        }
    }
}
