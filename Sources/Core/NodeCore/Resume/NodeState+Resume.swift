import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives

// Resumable volume sessions: sequenced changes, the outcome of a commit, and rebuilding a session. See `ResumeState`.

extension NodeState {
    /// Performs an operation. In a resumable session it applies each change once, and refuses changes that are not its client's.
    mutating func performOnce(
        _ operation: FileOperation, session id: SessionID, payload: Payload?, _ progress: inout RequestProgress,
        into effects: inout [Effect]
    ) throws(Interrupt) -> FileValue {
        let isResumable = sessions.with(id) { $0.resume != nil }
        guard let mark = progress.session.mark, isResumable != nil else {
            if isResumable == true, operation.needsSequence {
                throw refusal(
                    .busy, operation, "the session belongs to a mount or a client library",
                    hint: "use `atoll volume commit` or `atoll volume reload` on the mount point")
            }
            return try perform(operation, session: id, payload: payload, &progress, into: &effects)
        }
        if sessions.with(id, { $0.nfs != nil }) == true {
            try requireReceipt(for: operation)
            return try perform(operation, session: id, payload: payload, &progress, into: &effects)
        }
        if isResumable == false, case .resume(.restore) = operation { try makeResumable(id, operation) }
        guard sessions.with(id, { $0.resume != nil }) == true else { throw refusal(.invalid, operation, "the session is not resumable") }
        let time = civil
        let earlier = sessions.update(id) { $0.resume?.admit(mark, operation, at: time) } ?? nil
        if let earlier { do throws(FileFailure) { return try earlier.get() } catch { throw .failure(error) } }
        do throws(Interrupt) {
            try requireCheckpointOfView(id, operation, progress)
            let value = try perform(operation, session: id, payload: payload, &progress, into: &effects)
            _ = sessions.update(id) { $0.resume?.record(.success(value), of: mark) }
            return value
        } catch {
            if case .failure(let failure) = error, ![.unavailable, .overloaded, .timedOut].contains(failure.code) {
                _ = sessions.update(id) { $0.resume?.record(.failure(failure), of: mark) }
            }
            throw error
        }
    }

    private func requireCheckpointOfView(_ id: SessionID, _ operation: FileOperation, _ progress: RequestProgress) throws(Interrupt) {
        if case .resume = operation { return }
        guard !progress.hasSteps, operation.isChange,
            sessions.with(id, { session in session.resume?.confirmed.map { $0.reloads != session.volume?.reloads } }) == true
        else { return }
        throw refusal(.ioError, operation, "the session has moved to another version, and has no checkpoint of it yet", hint: "try again")
    }

    func refusal(_ code: FileFailure.Code, _ operation: FileOperation, _ cause: String, hint: String = "") -> Interrupt {
        .failure(FileFailure(code, operation: operation.name, object: operation.object, cause: cause, hint: hint))
    }

    private mutating func makeResumable(_ id: SessionID, _ operation: FileOperation) throws(Interrupt) {
        guard let session = sessions[id], let volume = session.volume, session.options.keepsSnapshot, volume.numbers != nil,
            volume.journal == nil
        else { throw refusal(.invalid, operation, "only a volume session with keep_snapshot and keep_numbers can be resumable") }
        guard supports(.sessionHolds) else {
            throw .failure(unsupported(.sessionHolds, operation: operation.name, object: session.filesystem.description))
        }
        guard volume.pending == nil, !volume.isChangingVersion else { throw refusal(.busy, operation, "a commit is in progress") }
        func derive(_ purpose: UInt8) -> Digest {
            SHA256.authenticate([purpose] + settings.id.xdrBytes + id.xdrBytes + civil.xdrBytes, key: settings.secret)
        }
        let state = ResumeState(id: derive(1).words.0, key: derive(2))
        _ = sessions.update(id) { $0.resume = state }
    }

    mutating func performResume(
        _ step: ResumeStep, _ session: SessionContext, _ progress: inout RequestProgress, into effects: inout [Effect]
    ) throws(Interrupt) -> FileValue {
        let operation = FileOperation.resume(step)
        guard step.needsSequence == (session.mark != nil) else { throw refusal(.invalid, operation, "this step is wrongly sequenced") }
        switch step {
        case .begin:
            if sessions[session.id]?.resume == nil { try makeResumable(session.id, operation) }
            let interrupted = sessions[session.id].flatMap {
                $0.volume?.changes ?? 0 > 0 ? $0.resume?.interrupted ?? lastChange(of: $0) : nil
            }
            _ = sessions.update(session.id) { ($0.resume!.isAdopted, $0.resume!.interrupted) = (true, interrupted) }
            guard let resume = sessions[session.id]?.resume else { throw .failure(unexpected(operation)) }
            let attempt = sessions[session.id]?.volume?.pending?.number ?? 0
            return .bytes(ResumeStart(sequence: resume.sequence, attempt: attempt).xdrBytes)
        case .prepareReload(let mode, let discard):
            try prepareReload(mode, discard: discard, session, &progress, into: &effects)
            return .session(try volumeStatus(session, operation))
        case .changeWriter(let change): return .session(try changeWriter(change, session, &progress, into: &effects))
        case .reopen(let shown): return try reopen(shown, session)
        case .settle(let number): return try settleAttempt(number, session, &progress)
        case .checkpoint(let part): return .bytes(try checkpointPage(from: part, session, &progress, into: &effects).xdrBytes)
        case .confirm: try confirmCheckpoint(session, into: &effects)
        case .restore(let part): if let silent = try restore(part, session) { return .bytes(silent.xdrBytes) }
        case .attempt(let number):
            guard !session.options.readOnly, number < 1 << 62, sessions[session.id]?.volume?.pending == nil else {
                throw refusal(.invalid, operation, "the session cannot have made this commit")
            }
            guard settings.mutant != .attemptForgotten else { break }
            let time = commandContext(session).time
            _ = updateVolume(session.id) {
                $0.pending = PendingCommit(number: number, stamp: nil, envelope: [], tree: $0.settledTree(at: time), placed: [])
            }
        case .dropUnsynced:
            let time = commandContext(session).time
            _ = updateVolume(session.id) { volume in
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
            guard sessions[session.id]?.volume?.pending == nil, let request = holdRequest(session.id) else { break }
            _ = sessions.update(session.id) { $0.resume?.isReleased = true }
            begin(.background(.hold(session.id, session.group, request, .release)), deadline: now + .seconds(60), into: &effects)
        }
        return .done
    }

    // MARK: Commits

    /// The checks and the content that a commit of a resumable session needs first.
    mutating func prepareResumableCommit(_ session: SessionContext, _ operation: FileOperation, _ progress: inout RequestProgress)
        throws(Interrupt)
    {
        guard session.mark != nil, progress.commit.placements == nil, progress.commit.offer.replaces == nil else { return }
        let isCheckpointed = sessions[session.id]?.resume?.isBehindCommit == false
        guard sessions[session.id]?.volume?.pending == nil, isCheckpointed || progress.commit.isBackground else {
            throw refusal(.busy, operation, "the previous commit has not been settled and checkpointed")
        }
        // A replay finds the tree that a commit published from the open files' states alone.
        guard case .commit(let options) = operation, options.leavesOutOpenFiles else {
            throw refusal(.invalid, operation, "a resumable session syncs its open files, and commits with leave_out_open_files")
        }
        try fetchRestoredContent(session, &progress)
    }

    /// Placing a chunk needs a copy on this node.
    mutating func fetchRestoredContent(_ session: SessionContext, _ progress: inout RequestProgress) throws(Interrupt) {
        guard sessions[session.id]?.resume?.lacksContent == true, let volume = sessions[session.id]?.volume else { return }
        let (latest, isLarge) = (latestTree(session), isLargeChange(from: volume.base, to: volume.staged.tree))
        let chunks = try compute(.restoredChunks, isLarge: isLarge, &progress) {
            volume.chunks(publishing: volume.staged.tree, latest: latest)
        }
        if !chunks.isEmpty { try fetchMissing(chunks, of: session.group, &progress) }
        guard progress.background.unavailableChunks.isEmpty else {
            throw .failure(
                FileFailure(
                    .unavailable, operation: "commit", object: label(session.filesystem),
                    cause: "no reachable node has some of the content that was staged before the failover",
                    hint: "commit again when more nodes are up, or reload with discard"))
        }
        _ = sessions.update(session.id) { $0.resume?.lacksContent = false }
    }

    mutating func settleAttempt(_ number: UInt64, _ session: SessionContext, _ progress: inout RequestProgress) throws(Interrupt)
        -> FileValue
    {
        if let attempt = sessions[session.id]?.volume?.pending, attempt.number == number, let request = holdRequest(session.id) {
            let command = FilesCommand(stamp: nil, at: civil, body: .hold(request, .settle(ResumeState.logNumbers(ofCommit: number))))
            let pending = PendingCommit(number: number, stamp: nil, envelope: command.xdrBytes, tree: attempt.tree, placed: attempt.placed)
            do throws(Interrupt) {
                let (commit, _) = try settle(pending, session, .resume(.settle(commit: number)), in: .main, &progress)
                try finishCommit(pending, session, commit, in: .main, &progress)
            } catch {
                guard case .failure = error, sessions[session.id]?.volume?.pending == nil else { throw error }
            }
        }
        guard let published = sessions[session.id]?.resume?.published, published.number == number else { return .done }
        return .receipt(published.receipt)
    }

    // MARK: Rebuilding

    /// For the first part, returns the commit that a node has made since for the checkpoint's client.
    private mutating func restore(_ part: [UInt8], _ session: SessionContext) throws(Interrupt) -> SilentCommit? {
        let operation = FileOperation.resume(.restore([]))
        guard let files = groups[session.group]?.machine.files, var volume = sessions[session.id]?.volume, volume.handles.isEmpty,
            sessions[session.id]?.resume?.confirmed == nil
        else { throw refusal(.invalid, operation, "only a new session can be restored") }
        // Taken out of the session, so that its trees change in place.
        guard var reader = sessions.update(session.id, { $0.resume?.restoring.take() }) ?? nil else {
            guard let (id, anchor) = try? CheckpointReader.start(of: part) else { throw refusal(.corrupt, operation, "invalid checkpoint") }
            guard anchor <= files.namespace.version else {
                throw refusal(.unavailable, operation, "\(anchor) has not reached this node yet")
            }
            let silent = files.holds[id]?.terms?.silent?.commit
            guard let record = files.namespace.history[anchor] else {
                if let silent { return silent }
                throw refusal(.notFound, operation, "the volume no longer keeps \(anchor)")
            }
            let reader = CheckpointReader(first: part, id: id, anchor: record, now: now)
            _ = sessions.update(session.id) { $0.resume?.restoring = reader }
            return silent
        }
        let key = files.holds[reader.id]?.key
        guard key != nil || !reader.needsKey(for: part) else {
            guard sessions[session.id]?.isConfirmed == true else { throw refusal(.unavailable, operation, "this node's replica is behind") }
            throw refusal(.notFound, operation, "the volume no longer holds the session's state")
        }
        let isComplete: Bool
        do throws(XDRError) { isComplete = try reader.take(part, key: key, into: &volume) } catch {
            throw refusal(.corrupt, operation, "invalid checkpoint: \(error)")
        }
        guard !isComplete || volume.version <= files.namespace.version else {
            throw refusal(.unavailable, operation, "\(volume.version) has not reached this node yet")
        }
        let staysOnNewest = settings.mutant == .restoredOnNewest && volume.version < files.namespace.version
        _ = sessions.update(session.id) { client in
            guard isComplete else { return client.resume!.restoring = reader }
            if !staysOnNewest { client.volume = volume }
            (client.resume!.id, client.resume!.confirmed, client.resume!.isRestored) = (reader.id, reader.summary, true)
            client.resume!.lacksContent = !volume.staged.tree.records.isIdentical(to: volume.base.records) || !volume.openFiles.isEmpty
        }
        return nil
    }

    mutating func reopen(_ shown: InodeID, _ session: SessionContext) throws(Interrupt) -> FileValue {
        let operation = FileOperation.resume(.reopen(shown))
        guard let volume = sessions[session.id]?.volume, let past = volume.retired[shown] else {
            let inode = sessions[session.id]?.volume?.numbers?.now(shown) ?? shown
            return try volumeOpen(FilePath(base: inode, components: []), .read, session, operation)
        }
        try refuseIfFull(session, operation)
        guard let attributes = try? past.tree.file(past.inode) else { throw .failure(unexpected(operation)) }
        var handle = VolumeHandle(
            id: identifiers.makeHandle(), path: FilePath(base: shown, components: []), mode: .read, inode: past.inode, size: attributes.size
        )
        (handle.pinned, handle.shown, handle.isRetired) = (past.tree, shown, true)
        _ = updateVolume(session.id) { $0.add(handle, before: past.tree) }
        return .opened(handle.id, attributes)
    }
}

extension FileOperation {
    /// Whether a resumable session accepts it only from its client's journal.
    fileprivate var needsSequence: Bool { if case .reload = self { true } else { isChange || storesWrites } }
}
