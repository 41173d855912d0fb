import FileAPI
import FileService
import Primitives
import Synchronization

// Reloads of a volume's session. The move itself has the session to itself, and ends with a checkpoint.

extension SessionEndpoint {
    func reload(_ asked: ReloadMode, discard: Bool, until limit: ContinuousClock.Instant?, reportsLoss: Bool = true)
        async throws(FileFailure) -> SessionStatus
    {
        let operation = FileOperation.reload(asked, discard: discard)
        let end = limit ?? .now + Self.longest
        var mode = asked
        // The wait for the leader comes first, while reads and changes go on.
        if state.withLock({ $0.volume.isResumable }) {
            let status = try await prepareReload(asked, discard: discard, until: end)
            switch asked {
            case .local, .exact, .lossless: break
            default: mode = .minimum(status.latest)
            }
        }
        let work = Uninterrupted<SessionStatus>(mayBeDropped: true)
        work.start(
            { [self, mode] () async throws(FileFailure) in
                try await withSession(operation, until: end) { () async throws(FileFailure) in
                    guard work.begin() else { throw Self.cancelled(operation) }
                    return try await settling(operation, until: end) { link async throws(FileFailure) in
                        if !discard, reportsLoss, mode != .lossless { try reportLoss() }
                        if !discard, let loss { throw loss }
                        return try await move(mode, discard: discard, link, end)
                    }
                }
            }, whenAbandoned: { [self] _ in await endAbandoned(nil) })
        let status = try await outcome(of: work, operation, until: limit.map { $0 + .seconds(2) })
        // The successor of a session that lost its snapshot has no checkpoint yet.
        if !state.withLock({ $0.volume.isResumable }) { await maintainCheckpoint() }
        return status
    }

    private func prepareReload(_ mode: ReloadMode, discard: Bool, until end: ContinuousClock.Instant) async throws(FileFailure)
        -> SessionStatus
    {
        let operation = FileOperation.reload(mode, discard: discard)
        while true {
            let generation = link.generation
            if state.withLock({ $0.volume.journal.attempt != nil }) {
                try await withSession(operation, until: end) { () async throws(FileFailure) in
                    _ = try await settling(operation, until: end) { _ in }
                }
            }
            do throws(FileFailure) {
                if case .session(let status) = try await once(.resume(.prepareReload(mode, discard: discard)), until: end) { return status }
                throw FileFailure.unexpectedReply(to: operation)
            } catch {
                // A successor has the last commit's changes staged until it has settled that commit.
                guard error.code == .conflict, link.generation != generation, .now < end else { throw error }
            }
        }
    }

    /// Runs `body` once the last commit is decided, and again if another session takes over meanwhile.
    private func settling<Value>(
        _ operation: FileOperation, until end: ContinuousClock.Instant, _ body: (Link) async throws(FileFailure) -> Value
    ) async throws(FileFailure) -> Value {
        var mayRetry = true
        while true {
            let link = try await present(until: end, operation)
            do throws(FileFailure) {
                _ = try await settleAttempt(link, end)
                return try await body(link)
            } catch {
                let isReplaced = await isReplaced(link, after: error, operation)
                guard .now < end, isReplaced || error.code == .unavailable && exchange(&mayRetry, with: false) else { throw error }
            }
        }
    }

    /// Replies wait until the client has a checkpoint of the new version. If the node fails first, no caller has seen that version.
    private func move(_ mode: ReloadMode, discard: Bool, _ link: Link, _ end: ContinuousClock.Instant) async throws(FileFailure)
        -> SessionStatus
    {
        let operation = FileOperation.reload(mode, discard: discard)
        let (isResumable, epoch) = state.withLock { state in
            state.volume.isMoving = state.volume.isResumable
            return (state.volume.isResumable, state.volume.snapshot.epoch)
        }
        defer { state.withLock { ($0.volume.isMoving, $0.volume.snapshot.epoch) = (false, max($0.volume.snapshot.epoch, epoch + 1)) } }
        let value = try await persistently(link, retries: isResumable) { () async throws(FileFailure) in
            try await send(operation, link, until: isResumable ? nil : end)
        }
        guard case .session(let status) = value else { throw FileFailure.unexpectedReply(to: operation) }
        if isResumable {
            state.withLock { $0.volume.hasSynced = false }
            let stale = try await closeStaleWriters(link)
            try await persistently(link, retries: true) { () async throws(FileFailure) in try await takeCheckpoint(link, nil, stale: stale)
            }
        }
        state.withLock { state in
            for handle in state.files.keys { _ = state.takeUnflushed(handle, .max) }

            state.volume.follow(status)
            state.volume.plainVersion = state.files.isEmpty ? status.version : nil
            (state.volume.hasStaged, state.volume.loss, state.volume.lostView) = (false, nil, nil)
            (state.volume.isRecovered, state.volume.setAside, state.volume.commitRefusal) = (false, nil, nil)
            // Only a user can rule out that another host has replaced this one.
            if mode != .lossless { state.volume.mayBeReplaced = false }
        }
        _ = try? await saveJournal()
        return status
    }

    /// Closes the writers of files that the new version lacks, or whose readers keep the old content. Their writes would not be read back.
    private func closeStaleWriters(_ link: Link) async throws(FileFailure) -> [HandleID] {
        var stale: [HandleID] = []
        for (handle, file) in state.withLock({ $0.files.filter { $0.value.writes && $0.value.failure == nil } }) {
            try await persistently(link, retries: true) { () async throws(FileFailure) in
                let probe = FileOperation.listXattrs(path: FilePath(base: file.object, components: []))
                do throws(FileFailure) { _ = try await call(probe, nil, link, nil) } catch {
                    guard error.code == .stale else { throw error }
                    do throws(FileFailure) { try await send(.close(handle: file.real, abandon: true), link, until: nil) } catch {
                        guard error.code == .badHandle, !error.has(.sessionEnded) else { throw error }
                    }
                    stale.append(handle)
                }
            }
        }
        return stale
    }

    /// Repeats `body` after lost replies, for as long as the session of `link` is in use.
    private func persistently<Value>(_ link: Link, retries: Bool, _ body: () async throws(FileFailure) -> Value) async throws(FileFailure)
        -> Value
    {
        while true {
            do throws(FileFailure) { return try await body() } catch {
                var isUncertain = false
                guard retries, await mayGoOn(error, .sessionStatus, link, &isUncertain),
                    state.withLock({ $0.isPresent(link) && $0.end == nil })
                else { throw error }
                try? await Task.sleep(for: .milliseconds(20))
            }
        }
    }
}
