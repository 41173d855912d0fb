package import FileAPI
import FileService
package import Primitives

/// Flushes, commits, reloads and ends the whole mount. Every commit of a mounted volume goes through here.
package struct Commits: Sendable {
    private static let closedAtOnce = 64

    let files: OpenFiles
    let renewal: SnapshotRenewal?
    let gate: ChangeGate
    let options: MountOptions

    private var session: any MountableSession { files.calls.session }
    private var inodes: Inodes { files.inodes }
    private var stages: Bool { options.kind == .volume && !options.readOnly }

    /// Flushes every file. Throws the first failure once all were tried.
    func flushAll() async throws(FileFailure) {
        await files.closes.awaitWriters()
        var failure: FileFailure?
        for number in inodes.with({ $0.opens.written }).union(files.closes.all.values.map(\.node)) {
            do throws(FileFailure) { try await files.writer.flush(number) } catch { failure = failure ?? error }
        }
        if let failure { throw failure }
    }

    /// Flushes, and publishes a volume's staged changes. With `limit` it makes one attempt, whatever the timeout policy.
    @discardableResult
    package func commit(_ asked: CommitOptions, within limit: Duration? = nil) async throws(FileFailure) -> CommitReceipt? {
        let receipt = try await flushAndPublish(asked, within: limit)
        await renewal?.renew()
        return receipt
    }

    /// For fsync(2) of the root. The kernel holds that directory's lock meanwhile, so the caller must not wait for its names to be renewed.
    func flushAndPublish(_ asked: CommitOptions, within limit: Duration? = nil) async throws(FileFailure) -> CommitReceipt? {
        try await flushAll()
        if let loss = inodes.with({ $0.takeLoss() }) { throw loss.failure }
        return try await publish(asked, within: limit)
    }

    private func publish(_ asked: CommitOptions, within limit: Duration?) async throws(FileFailure) -> CommitReceipt? {
        guard stages else { return nil }
        let operation = FileOperation.commit(asked)
        let value = if let limit { try await session.perform(operation, within: limit) } else { try await files.calls.ask(operation) }
        guard case .receipt(let receipt) = value else { throw FileValue.unexpected }
        return receipt
    }

    // MARK: Moving

    /// Moves a volume's mount to a newer version, and returns when programs see it.
    package func reload(_ mode: ReloadMode, discard: Bool, within limit: Duration) async throws(FileFailure) -> SessionStatus {
        let status = try await switchVersion(mode, discard: discard, within: limit)
        await renewal?.renew()
        return status
    }

    /// A reload without the renewal of the kernel's caches.
    func switchVersion(_ mode: ReloadMode, discard: Bool, within limit: Duration) async throws(FileFailure) -> SessionStatus {
        try await flushAll()
        // No program would receive the error of a periodic reload, so the loss stays for the next sync.
        if mode != .lossless, let loss = inodes.with({ $0.takeLoss() }), !loss.wasReturned, !discard { throw loss.failure }
        for closing in files.closes.all.values where mode == .strict { await closing.isOver.wait() }
        // If the node cannot compare the two versions, these attributes show whether a file that is being written has changed.
        for number in inodes.with({ $0.opens.written }) {
            let asked = inodes.tick()
            if let attributes = try? await files.calls.stat(number) { inodes.with { $0.learn(number, attributes, asked: asked) } }
        }
        await renewal?.keepViews(always: true)
        func send() async throws(FileFailure) -> FileValue { try await session.perform(.reload(mode, discard: discard), within: limit) }
        let dropsChanges = discard && session.snapshot.hasStaged
        let value = if dropsChanges, let resolver = files.calls.resolver { try await resolver.discarding(send) } else { try await send() }
        guard case .session(let status) = value else { throw FileValue.unexpected }
        return status
    }

    /// Moves a read-only mount to `version`, in which the mounted directory is `root`. Returns when programs see it.
    package func move(to version: VersionID, root: InodeID, within limit: Duration) async throws(FileFailure) {
        await renewal?.keepViews(always: true)
        try await files.calls.resolver?.replacingRoot(by: root) { () async throws(FileFailure) in
            _ = try await session.perform(.reload(.exact(version), discard: true), within: limit)
        }
        await renewal?.renew()
    }

    package func sessionStatus(within limit: Duration) async throws(FileFailure) -> SessionStatus {
        guard case .session(let status) = try await session.perform(.sessionStatus, within: limit) else { throw FileValue.unexpected }
        return status
    }

    // MARK: Background commits

    /// Publishes what has been synced or closed.
    func commitSettledFiles(within limit: Duration) async throws(FileFailure) {
        await files.closes.awaitWriters()
        var background = CommitOptions(message: "background commit")
        background.leavesOutOpenFiles = true
        _ = try await publish(background, within: limit)
    }

    /// Changes wait during each attempt, so attempts are short, and rare while they fail. A commit that leaves nothing staged is
    /// followed by the reload that `reloads` is waiting for.
    package func commitInBackground(every pause: Duration, reloads: PeriodicReload) async {
        let (shortest, longest) = (Duration.seconds(2), Duration.seconds(30))
        var (limit, rest, lastCause) = (shortest, pause, "")
        var unsynced = UnsyncedFiles()
        while (try? await Task.sleep(for: rest)) != nil {
            let wantsReload = reloads.isWaiting && lastCause.isEmpty && !session.snapshot.isCutOff
            let plan = inodes.with { unsynced.plan(in: $0, now: .now, aligns: wantsReload) }
            let reload: PeriodicReload? = wantsReload && !plan.leavesChanges && session.snapshot.hasStaged ? reloads : nil
            await reload?.pauseChanges(except: plan.lasting)
            for number in plan.due where !session.snapshot.isRecovering {
                let isSynced = (try? await files.writer.flush(number, syncs: true)) != nil
                if isSynced { unsynced.didSync(number, changed: inodes[number]?.changedHere) }
            }
            guard case let snapshot = session.snapshot, snapshot.hasStaged, !snapshot.isRecovering else {
                await reload?.resumeChanges(hasCommitted: false)
                continue
            }
            let began = ContinuousClock.now
            do throws(FileFailure) {
                try await commitSettledFiles(within: limit)
                (rest, limit, lastCause) = (pause, min(longest, max(shortest, (.now - began) * 2)), "")
                await reload?.resumeChanges(hasCommitted: true)
            } catch {
                await reload?.resumeChanges(hasCommitted: false)
                if exchange(&lastCause, with: error.cause) != error.cause, !Task.isCancelled { files.calls.volume?.log("waits: \(error)") }
                rest = error.isUndecided ? max(pause, limit * 4) : pause
                // A large commit may need longer; one that reaches no majority does not improve by that.
                limit = session.snapshot.isCutOff ? shortest : min(longest, limit * 2)
            }
        }
    }

    // MARK: Ending

    /// Whether `end` has anything to write, to remove or to publish.
    package var hasWork: Bool {
        hasStaged || !closesWithWork.isEmpty
            || inodes.with { table in !table.opens.losses.isEmpty || table.nodes.values.contains { $0.pending != nil || $0.hidden != nil } }
    }

    /// Whether changes were acknowledged that the session does not have.
    package var hasUnsentChanges: Bool { files.writer.hasUnsent || files.calls.volume?.hasQueuedChanges == true }

    /// Why acknowledged bytes were dropped, if no commit has reported that. For a mount whose last commit has failed.
    package func takeWriteError() -> FileFailure? { inodes.with { $0.takeLoss() }?.failure }

    /// Why acknowledged changes were dropped before they reached the session, while no program has received that error.
    package var unreportedLoss: String? {
        let write = inodes.with { table in table.opens.losses.filter { !$0.value.wasReturned }.min { $0.key < $1.key }?.value.failure }
        return files.calls.volume?.queueLoss?.cause ?? write.map { "a write to \($0.object) failed: \($0.cause)" }
    }

    private var hasStaged: Bool { stages && (session.snapshot.hasStaged || session.snapshot.hasLoss) }

    /// The closes in progress that still have something to write or to remove. The others need nothing from an unreachable region.
    private var closesWithWork: [Flight] {
        let closing = files.closes.all.values.filter { closing in
            inodes[closing.node].map { $0.hidden != nil || closing.writes && $0.pending != nil } ?? false
        }
        return closing.map(\.isOver) + files.policy.hiddenNames.pendingRemovals
    }

    /// Refuses further changes, and makes the last commit. A write error that a program has received is passed to `warn`; any other is
    /// thrown, after the commit.
    package func end(warn: (FileFailure) -> Void = { _ in }) async throws(FileFailure) -> CommitReceipt? {
        // The kernel writes dirty mapped pages before it drops them.
        let mapped = inodes.with { table in table.opens.files.values.filter { $0.access.reads && $0.access.writes }.map(\.node) }
        let written = Flight()
        Task {
            for number in Set(mapped) { await files.kernel.invalidate(number, .content) }
            written.end()
        }
        await written.wait()
        await gate.close()
        for flight in closesWithWork { await flight.wait() }
        if hasWork { try await flushAll() }
        // The kernel reports no more closes once the mount is gone (`fuse_abort_conn`).
        let hidden = inodes.with { table in table.opens.files.filter { table[$0.value.node]?.hidden != nil }.map(\.key) }
        await hidden.concurrently(width: Self.closedAtOnce) { await files.release($0) }
        // A commit that left out open files has not published what they have flushed since.
        let isOpen = inodes.with { $0.opens.files.values.contains(where: \.hasWritten) }
        let receipt = hasStaged || isOpen ? try await publish(CommitOptions(message: "unmount"), within: nil) : nil
        if let loss = inodes.with({ $0.takeLoss() }) { if loss.wasReturned { warn(loss.failure) } else { throw loss.failure } }
        return receipt
    }
}
