package import FileAPI
import FileService
import Primitives
import Synchronization

// Flushing, committing and reloading the whole mount. Every commit of a mounted volume goes through here.

extension MountedFiles {
    private static let closedAtOnce = 64

    /// Flushes every file. Throws the first failure once all were tried.
    func flushAll() async throws(FileFailure) {
        await awaitWriterCloses()
        // In any order: the files are independent.
        let dirty = state.withLock { state in Set(state.files.values.filter(\.writes).map(\.node) + state.closing.values.map(\.node)) }
        var failure: FileFailure?
        for number in dirty {
            do throws(FileFailure) { try await flush(number) } catch { failure = failure ?? error }
        }
        if let failure { throw failure }
    }

    /// A write error that no fsync(2) has returned. Files that are still open get it too.
    private func takeWriteError() -> (failure: FileFailure, wasReturned: Bool)? {
        state.withLock { state in
            var found = state.unreported.take()
            for number in Set(state.files.values.map(\.node)) {
                guard let failure = state.nodes.update(number, { $0.takeFailure() }) ?? nil else { continue }
                if found?.wasReturned != false { found = (failure, false) }
            }
            return found
        }
    }

    /// Flushes, and publishes a volume's staged changes. With `limit` it makes one attempt, whatever the timeout policy.
    @discardableResult
    package func commit(_ asked: CommitOptions, within limit: Duration? = nil) async throws(FileFailure) -> CommitReceipt? {
        try await flushAll()
        if let error = takeWriteError() { throw error.failure }
        return try await publish(asked, within: limit)
    }

    private func publish(_ asked: CommitOptions, within limit: Duration?) async throws(FileFailure) -> CommitReceipt? {
        guard options.kind == .volume, !options.readOnly else { return nil }
        let operation = FileOperation.commit(asked)
        let value = if let limit { try await endpoint.perform(operation, within: limit) } else { try await ask(operation) }
        guard case .receipt(let receipt) = value else { throw unexpected(operation) }
        return receipt
    }

    /// Moves a volume's mount to a newer version, and returns when programs see it.
    package func reload(_ mode: ReloadMode, discard: Bool, within limit: Duration) async throws(FileFailure) -> SessionStatus {
        try await flushAll()
        if let error = takeWriteError(), !error.wasReturned, !discard { throw error.failure }
        for closing in state.withLock({ $0.closing.values.map(\.isOver) }) where mode == .strict { await closing.wait() }
        let operation = FileOperation.reload(mode, discard: discard)
        guard case .session(let status) = try await endpoint.perform(operation, within: limit) else { throw unexpected(operation) }
        await renew(always: volume?.isCaching != true)
        return status
    }

    package func sessionStatus(within limit: Duration) async throws(FileFailure) -> SessionStatus {
        guard case .session(let status) = try await endpoint.perform(.sessionStatus, within: limit) else {
            throw unexpected(.sessionStatus)
        }
        return status
    }

    /// Publishes what has been synced or closed.
    func commitSettledFiles(within limit: Duration) async throws(FileFailure) {
        await awaitWriterCloses()
        var background = CommitOptions(message: "background commit")
        background.leavesOutOpenFiles = true
        _ = try await publish(background, within: limit)
    }

    /// Changes wait during each attempt, so attempts are short, and rare while they fail.
    package func commitInBackground(every pause: Duration) async {
        let (shortest, longest) = (Duration.seconds(2), Duration.seconds(30))
        var (limit, rest, lastCause) = (shortest, pause, "")
        while (try? await Task.sleep(for: rest)) != nil {
            guard endpoint.snapshot.hasStaged else { continue }
            let began = ContinuousClock.now
            do throws(FileFailure) {
                try await commitSettledFiles(within: limit)
                (rest, limit, lastCause) = (pause, min(longest, max(shortest, (.now - began) * 2)), "")
            } catch {
                if exchange(&lastCause, with: error.cause) != error.cause, !Task.isCancelled { volume?.log("waits: \(error)") }
                rest = error.isUndecided ? max(pause, limit * 4) : pause
                // A large commit may need longer; one that reaches no majority does not improve by that.
                limit = endpoint.snapshot.isCutOff ? shortest : min(longest, limit * 2)
            }
        }
    }

    /// Whether `end` has anything to write, to remove or to publish.
    package var hasWork: Bool {
        if options.kind == .volume, !options.readOnly { return true }
        return state.withLock { state in
            !state.closingWithWork.isEmpty || state.nodes.nodes.values.contains { $0.pending != nil || $0.hasFailed || $0.hidden != nil }
        }
    }

    /// The last commit of a mount. It first finishes the closes that the kernel has left, and removes files that were removed while open.
    /// A write error that close(2) has returned is passed to `warn`; any other is thrown, after the commit.
    package func end(warn: (FileFailure) -> Void = { _ in }) async throws(FileFailure) -> CommitReceipt? {
        for thread in state.withLock({ Array($0.pins.keys) }) { await endRetryPin(of: thread) }
        for removal in state.withLock({ $0.leaving.values.map(\.isOver) }) where options.kind == .volume { await removal.wait() }
        for closing in state.withLock({ $0.closingWithWork }) { await closing.wait() }
        try await flushAll()
        let error = takeWriteError()
        // The kernel reports no more closes once the mount is gone (`fuse_abort_conn`).
        let open = state.withLock { state in state.files.filter { state.nodes[$0.value.node]?.hidden != nil }.map(\.key) }
        await withTaskGroup(of: Void.self) { group in
            for (index, open) in open.enumerated() {
                if index >= Self.closedAtOnce { await group.next() }
                group.addTask { await self.release(open) }
            }
        }
        let receipt = try await publish(CommitOptions(message: "unmount"), within: nil)
        if let error { if error.wasReturned { warn(error.failure) } else { throw error.failure } }
        return receipt
    }
}

extension MountedFiles.State {
    /// The closes in progress that still have something to write or to remove. The others need nothing from an unreachable region.
    fileprivate var closingWithWork: [Flight] {
        closing.values.filter { closing in
            guard !closing.removes, let node = nodes[closing.node] else { return closing.removes }
            return node.hidden != nil || closing.writes && node.pending != nil
        }.map(\.isOver)
    }
}
