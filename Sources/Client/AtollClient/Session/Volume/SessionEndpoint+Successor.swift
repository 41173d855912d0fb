import FileAPI
import FileService
import Primitives
import Synchronization

// The successor of a volume's session. It has exactly the state of the lost one, or the loss is reported; nothing in between is used.
// No successor may lack a synced change that the journal's file has. The endpoint ends instead, and leaves the file for a recovery.

extension SessionEndpoint {
    private enum Loss {
        /// The successor is at the last checkpoint, without the changes since.
        case changes(cause: String)
        /// The successor is on the newest version, which callers see only after a reload.
        case view(cause: String)

        var description: String {
            switch self {
            case .changes(let cause), .view(let cause): "changes staged since the last commit were lost with their node: \(cause)"
            }
        }
    }

    /// Throws if this node cannot take over now. Returns the new session, and the change of state that puts it in use.
    func successor(on node: any SessionNode) async throws(FileFailure) -> (session: SessionID, adopt: @Sendable (inout State) -> Void) {
        let (volume, files) = state.withLock { ($0.volume, $0.files) }
        var loss: Loss?
        if volume.lostView != nil {
            loss = .view(cause: "it was lost earlier")
        } else if volume.checkpoint == nil, volume.plainVersion == nil, options.version == nil {
            let cause = volume.isAdopted ? "an earlier mount staged them" : "the session had no checkpoint"
            loss = .view(cause: cause)
        } else if volume.checkpoint != nil, let cause = volume.journal.tear {
            loss = volume.journal.attempt == nil ? .changes(cause: cause) : .view(cause: cause)
        }
        while true {
            if let loss, volume.hasSynced { try requireSyncedChanges(despite: loss, journal: volume.journalNumber) }
            var options = successorOptions
            if loss == nil, volume.checkpoint == nil, options.version == nil { options.startsAt = volume.plainVersion }
            var replay: SessionReplay?
            var isRestored = false
            do throws(FileFailure) {
                let session = try await node.open(filesystem, options: options, within: .seconds(10))
                var attempt = SessionReplay(node, session: session, after: volume.sequence)
                replay = attempt
                try await rebuild(volume, files, after: loss, &attempt, isRestored: &isRestored)
                let status = try await node.status(of: session, within: .seconds(10))
                if let loss, volume.hasStaged || volume.journal.attempt != nil { delegate.willLoseChanges(loss.description) }
                return (session, { [attempt, loss] in self.adopt(attempt, status, after: loss, &$0) })
            } catch {
                if let replay { await node.close(replay.session) }
                let isLasting = !error.isTransient && !error.has(.tokenRejected)
                guard isLasting, replay != nil || options.startsAt != nil && error.code == .notFound else { throw error }
                let cause = "\(error.operation) \(error.object): \(error.cause)"
                switch loss {
                case nil where isRestored && volume.journal.attempt == nil: loss = .changes(cause: cause)
                case nil, .changes: loss = .view(cause: isRestored ? cause : error.cause)
                case .view: throw error
                }
            }
        }
    }

    private func requireSyncedChanges(despite loss: Loss, journal: UInt64) throws(FileFailure) {
        guard let journalFile, journalFile.hasSavedChanges else { return }
        switch loss {
        case .changes where !journalFile.hasChanges(afterCheckpointOf: journal): return
        case .changes(let cause), .view(let cause):
            journalFile.close()
            let failure = FileFailure(
                .ioError, operation: "use", object: delegate.role, cause: "its staged changes cannot move to another session: \(cause)",
                hint: "unmount it and mount it again; its journal has what was synced")
            end(with: failure)
            throw failure
        }
    }

    private func rebuild(
        _ volume: VolumeState, _ files: [HandleID: OpenFile], after loss: Loss?, _ replay: inout SessionReplay, isRestored: inout Bool
    ) async throws(FileFailure) {
        if case .view = loss { return }
        guard let checkpoint = volume.checkpoint else { return try await replay.reopenReaders(files, isResumable: false) }
        try await replay.restore(checkpoint)
        isRestored = true
        guard loss == nil else {
            try await replay.dropUnsynced()
            return try await replay.reopenReaders(
                files.filter { volume.journal.touched?.contains($0.value.object) == false }, isResumable: true)
        }
        try await replay.reopenReaders(files, isResumable: true)
        try await replay.replay(volume.journal.entries)
        try await replay.reopenReaders(files, isResumable: true)
        try await replay.resendUnflushed(files)
    }

    private func adopt(_ replay: SessionReplay, _ status: FileValue, after loss: Loss?, _ state: inout State) {
        var failure = FileFailure(.stale, operation: "use", object: "open file", cause: "it no longer exists")
        (state.volume.sequence, state.volume.outstanding) = (max(state.volume.sequence, replay.sequence), [])
        switch loss {
        case nil:
            let count = state.volume.journal.entries.count
            if state.volume.journal.hasChanges { delegate.log("restaged \(count) \(count == 1 ? "change" : "changes")") }
        case let loss?:
            failure = FileFailure(.ioError, operation: "commit", object: delegate.role, cause: loss.description, hint: "write them again")
            if state.volume.hasStaged || state.volume.journal.attempt != nil {
                state.volume.loss = failure
                delegate.log(failure.description)
            }
            (state.volume.journal, state.volume.wantsCheckpoint) = (SessionJournal(), true)
            (state.volume.journalNumber, state.volume.hasSynced) = (state.volume.journalNumber + 1, false)
            for entry in replay.additions { state.volume.journal.append(entry) }
            state.volume.snapshot.epoch += 1
            state.volume.snapshot.losses += 1
        }
        if case .view(let cause) = loss {
            let lost =
                state.volume.lostView
                ?? FileFailure(
                    .ioError, operation: "use", object: delegate.role, cause: "its snapshot was lost with its node: \(cause)",
                    hint: "reload it to continue on the newest version")
            (state.volume.lostView, state.volume.checkpoint, state.volume.plainVersion, failure) = (lost, nil, nil, lost)
            state.volume.hasStaged = false
            delegate.log(lost.description)
        }
        if state.volume.checkpoint == nil { (state.volume.isResumable, state.volume.wantsCheckpoint) = (false, false) }
        if case .session(let status) = status {
            if loss != nil || !state.volume.isResumable { state.volume.reloads = status.reloads }
            state.volume.follow(status)
        }
        for (handle, file) in state.files where file.failure == nil {
            guard let real = replay.handles[handle] else {
                _ = state.takeUnflushed(handle, .max)
                state.files[handle]?.failure = failure
                continue
            }
            (state.files[handle]!.real, state.files[handle]!.generation) = (real, state.link.generation)
        }
        if !replay.handles.isEmpty { delegate.log("reopened \(replay.handles.count) \(replay.handles.count == 1 ? "file" : "files")") }
    }
}

extension SessionEndpoint.State {
    /// After a loss, an open file's size in the successor could end its reader early, without an error.
    func requireUnaffected(_ operation: FileOperation, _ value: FileValue) throws(FileFailure) {
        guard volume.snapshot.losses > 0, case .stat(let path, _) = operation, path.components.isEmpty, case .attributes(let found) = value,
            found.type != .directory
        else { return }
        if let failure = volume.lostView ?? files.values.first(where: { $0.object == path.base && $0.failure != nil })?.failure {
            throw failure
        }
    }
}
