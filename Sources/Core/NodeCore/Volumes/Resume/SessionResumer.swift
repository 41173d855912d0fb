import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives

/// Lets a client rebuild its volume session on another node, from a checkpoint and the changes since. `ResumeState` has the rules.
///
/// It takes and restores checkpoints, keeps their versions and chunks alive through a hold in the volume's log, and settles commits of
/// unknown outcome.
enum SessionResumer {
    static func makeResumable(_ id: SessionID, _ operation: FileOperation, _ volumes: inout VolumeSessions, _ node: NodeServices)
        throws(Interrupt)
    {
        guard let session = volumes.clients[id], case let volume = session.volume, session.options.keepsSnapshot, volume.numbers != nil,
            volume.journal == nil
        else { throw .refusal(.invalid, operation, "only a volume session with keep_snapshot and keep_numbers can be resumable") }
        guard volume.pending == nil, !volume.isChangingVersion else { throw .refusal(.busy, operation, "a commit is in progress") }
        func derive(_ purpose: UInt8) -> Digest {
            SHA256.authenticate([purpose] + node.settings.id.xdrBytes + id.xdrBytes + node.wallTime.xdrBytes, key: node.settings.secret)
        }
        let state = ResumeState(id: derive(1).words.0, key: derive(2))
        _ = volumes.clients.update(id) { $0.resume = state }
    }

    static func perform(
        _ step: ResumeStep, _ session: SessionContext, _ volumes: inout VolumeSessions, _ node: inout NodeServices,
        _ mover: inout ContentMover, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        let operation = FileOperation.resume(step)
        guard step.needsSequence == (session.mark != nil) else { throw .refusal(.invalid, operation, "this step is wrongly sequenced") }
        switch step {
        case .begin:
            if volumes.clients[session.id]?.resume == nil { try makeResumable(session.id, operation, &volumes, node) }
            let interrupted = volumes.clients[session.id].flatMap {
                $0.volume.changes > 0 ? $0.resume?.interrupted ?? lastChange(of: $0, node) : nil
            }
            _ = volumes.clients.update(session.id) { ($0.resume!.isAdopted, $0.resume!.interrupted) = (true, interrupted) }
            guard let resume = volumes.clients[session.id]?.resume else { throw .unexpected(operation) }
            let attempt = volumes.clients[session.id]?.volume.pending?.number ?? 0
            return .bytes(ResumeStart(sequence: resume.sequence, attempt: attempt).xdrBytes)
        case .prepareReload(let mode, let discard):
            try VolumeCommitter.prepareReload(mode, discard: discard, session, &volumes, &node, &progress)
            return .session(try volumes.status(session, operation, node))
        case .changeWriter(let change): return .session(try VolumeCommitter.changeWriter(change, session, &volumes, &node, &progress))
        case .confirmWriter(let generation): try VolumeCommitter.confirmWriter(generation, session, &volumes, &node, &progress)
        case .reopen(let shown): return try reopen(shown, session, &volumes, &node)
        case .settle(let number): return try settleAttempt(number, session, &volumes, &node, &progress)
        case .checkpoint(let part): return .bytes(try checkpointPage(from: part, session, &volumes, &node, &mover, &progress).xdrBytes)
        case .confirm: try confirmCheckpoint(session, &volumes, &node)
        case .restore(let part): if let silent = try restore(part, session, &volumes, &node) { return .bytes(silent.xdrBytes) }
        case .attempt(let number):
            guard !session.options.readOnly, number < 1 << 62, volumes.clients[session.id]?.volume.pending == nil else {
                throw .refusal(.invalid, operation, "the session cannot have made this commit")
            }
            guard node.settings.mutant != .attemptForgotten else { break }
            let time = node.commandContext(session).time
            _ = volumes.update(session.id) {
                $0.pending = PendingCommit(number: number, stamp: nil, envelope: [], tree: $0.settledTree(at: time), placed: [])
            }
        case .dropUnsynced:
            let time = node.commandContext(session).time
            _ = volumes.update(session.id) { volume in
                let counters = volume.staged.counters
                volume.staged = volume.staged.session(on: volume.settledTree(at: time))
                _ = volume.staged.setCounters(nextInode: counters.nextInode, lastChange: counters.lastChange)
                // The lost changes have used numbers that the client may still know.
                volume.startStableNumbers(SessionID(counters.nextInode), on: NodeID(1), at: time)
                (volume.openFiles, volume.orphans) = (OpenFiles(), OrderedTable())
                if volume.staged.tree.records.isIdentical(to: volume.base.records) { volume.changes = 0 }
            }
        case .release:
            // A commit of unknown outcome may still be in flight, and only the hold can refuse it.
            guard volumes.clients[session.id]?.volume.pending == nil, let request = holdRequest(session.id, volumes, node) else { break }
            _ = volumes.clients.update(session.id) { $0.resume?.isReleased = true }
            volumes.start(.hold(session.id, session.group, request, .release), within: .seconds(60), &node)
        }
        return .done
    }

    // MARK: Commits

    /// The checks and the content that a commit of a resumable session needs first.
    static func prepareResumableCommit(
        _ session: SessionContext, _ operation: FileOperation, _ volumes: inout VolumeSessions, _ node: inout NodeServices,
        _ mover: inout ContentMover, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard session.mark != nil, progress.commit.placements == nil, progress.commit.offer.replaces == nil else { return }
        let isCheckpointed = volumes.clients[session.id]?.resume?.isBehindCommit == false
        guard volumes.clients[session.id]?.volume.pending == nil, isCheckpointed || progress.commit.isBackground else {
            throw .refusal(.busy, operation, "the previous commit has not been settled and checkpointed")
        }
        // A replay finds the tree that a commit published from the open files' states alone.
        guard case .commit(let options) = operation, options.leavesOutOpenFiles else {
            throw .refusal(.invalid, operation, "a resumable session syncs its open files, and commits with leave_out_open_files")
        }
        try fetchRestoredContent(session, &volumes, &node, &mover, &progress)
    }

    /// Placing a chunk needs a copy on this node.
    static func fetchRestoredContent(
        _ session: SessionContext, _ volumes: inout VolumeSessions, _ node: inout NodeServices, _ mover: inout ContentMover,
        _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard volumes.clients[session.id]?.resume?.lacksContent == true, let volume = volumes.clients[session.id]?.volume else { return }
        let (latest, isLarge) = (node.liveTree(of: session.group), node.isLargeChange(from: volume.base, to: volume.staged.tree))
        let chunks = try node.compute(.restoredChunks, isLarge: isLarge, &progress) {
            volume.chunks(publishing: volume.staged.tree, latest: latest)
        }
        if !chunks.isEmpty { try mover.fetchMissing(chunks, of: session.group, &node, &progress) }
        guard progress.background.unavailableChunks.isEmpty else {
            throw .failure(
                FileFailure(
                    .unavailable, operation: "commit", object: node.label(session.filesystem),
                    cause: "no reachable node has some of the content that was staged before the failover",
                    hint: "commit again when more nodes are up, or reload with discard"))
        }
        _ = volumes.clients.update(session.id) { $0.resume?.lacksContent = false }
    }

    static func settleAttempt(
        _ number: UInt64, _ session: SessionContext, _ volumes: inout VolumeSessions, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        if let attempt = volumes.clients[session.id]?.volume.pending, attempt.number == number,
            let request = holdRequest(session.id, volumes, node)
        {
            let command = FilesCommand(
                stamp: nil, at: node.wallTime, body: .hold(request, .settle(ResumeState.logNumbers(ofCommit: number))))
            let pending = PendingCommit(number: number, stamp: nil, envelope: command.xdrBytes, tree: attempt.tree, placed: attempt.placed)
            do throws(Interrupt) {
                let (commit, _) = try VolumeCommitter.settle(
                    pending, session, .resume(.settle(commit: number)), in: .main, &volumes, &node, &progress)
                try VolumeCommitter.finishCommit(pending, session, commit, in: .main, &volumes, &node, &progress)
            } catch {
                guard case .failure = error, volumes.clients[session.id]?.volume.pending == nil else { throw error }
            }
        }
        guard let published = volumes.clients[session.id]?.resume?.published, published.number == number else { return .done }
        return .receipt(published.receipt)
    }

    // MARK: Rebuilding

    /// For the first part, returns the commit that a node has made since for the checkpoint's client.
    private static func restore(_ part: [UInt8], _ session: SessionContext, _ volumes: inout VolumeSessions, _ node: inout NodeServices)
        throws(Interrupt) -> SilentCommit?
    {
        let operation = FileOperation.resume(.restore([]))
        guard let files = node.groups.files(of: session.group), var volume = volumes.clients[session.id]?.volume,
            volume.handles.isEmpty,
            volumes.clients[session.id]?.resume?.confirmed == nil
        else { throw .refusal(.invalid, operation, "only a new session can be restored") }
        // Taken out of the session, so that its trees change in place.
        guard var reader = volumes.clients.update(session.id, { $0.resume?.restoring.take() }) ?? nil else {
            guard let (id, anchor) = try? CheckpointReader.start(of: part) else {
                throw .refusal(.corrupt, operation, "invalid checkpoint")
            }
            guard anchor <= files.namespace.version else {
                throw .refusal(.unavailable, operation, "\(anchor) has not reached this node yet")
            }
            let silent = files.holds[id]?.terms?.silent?.commit
            guard let record = files.namespace.history[anchor] else {
                if let silent { return silent }
                throw .refusal(.notFound, operation, "the volume no longer keeps \(anchor)")
            }
            let reader = CheckpointReader(first: part, id: id, anchor: record, now: node.now)
            _ = volumes.clients.update(session.id) { $0.resume?.restoring = reader }
            return silent
        }
        let key = files.holds[reader.id]?.key
        guard key != nil || !reader.needsKey(for: part) else {
            guard volumes.clients[session.id]?.isConfirmed == true else {
                throw .refusal(.unavailable, operation, "this node's replica is behind")
            }
            throw .refusal(.notFound, operation, "the volume no longer holds the session's state")
        }
        let isComplete: Bool
        do throws(XDRError) { isComplete = try reader.take(part, key: key, into: &volume) } catch {
            throw .refusal(.corrupt, operation, "invalid checkpoint: \(error)")
        }
        guard !isComplete || volume.version <= files.namespace.version else {
            throw .refusal(.unavailable, operation, "\(volume.version) has not reached this node yet")
        }
        let staysOnNewest = node.settings.mutant == .restoredOnNewest && volume.version < files.namespace.version
        _ = volumes.clients.update(session.id) { client in
            guard isComplete else { return client.resume!.restoring = reader }
            if !staysOnNewest { client.volume = volume }
            (client.resume!.id, client.resume!.confirmed, client.resume!.isRestored) = (reader.id, reader.summary, true)
            client.resume!.lacksContent = !volume.staged.tree.records.isIdentical(to: volume.base.records) || !volume.openFiles.isEmpty
        }
        return nil
    }

    static func reopen(_ shown: InodeID, _ session: SessionContext, _ volumes: inout VolumeSessions, _ node: inout NodeServices)
        throws(Interrupt) -> FileValue
    {
        let operation = FileOperation.resume(.reopen(shown))
        guard let volume = volumes.clients[session.id]?.volume, let past = volume.retired[shown] else {
            let inode = volumes.clients[session.id]?.volume.numbers?.now(shown) ?? shown
            return try volumes.open(FilePath(base: inode, components: []), .read, session, operation, &node)
        }
        try volumes.refuseIfFull(session, operation, node)
        guard let attributes = try? past.tree.file(past.inode) else { throw .unexpected(operation) }
        var handle = VolumeHandle(
            id: node.identifiers.makeHandle(), path: FilePath(base: shown, components: []), mode: .read, inode: past.inode,
            size: attributes.size)
        (handle.pinned, handle.shown, handle.isRetired) = (past.tree, shown, true)
        _ = volumes.update(session.id) { $0.add(handle, before: past.tree) }
        return .opened(handle.id, attributes)
    }
}
