package import FileAPI
import FileService
import Foundation
import NIOCore
import Primitives
import Synchronization

// Commits and checkpoints of a volume's session. Each has the session to itself, so the journal knows what it includes.

extension SessionEndpoint {
    /// Bytes of a checkpoint that stay in memory if there is a spool.
    private static let checkpointMemory = 16 << 20
    private static let firstAttempt = Duration.seconds(4)
    /// Names the committer in the volume's history.
    private static let process = "\(ProcessInfo.processInfo.hostName.prefix(64)):\(getpid())"

    package func perform(_ operation: FileOperation, within limit: Duration) async throws(FileFailure) -> FileValue {
        let end = ContinuousClock.now + limit
        switch operation {
        case .commit(let options):
            // A user's request keeps its message.
            guard !options.leavesOutOpenFiles else { return .receipt(try await commitInBackground(signed(options), until: end)) }
            var earlier: CommitReceipt?
            let named = delegate.clientName != nil ? signed(options) : options
            return .receipt(try await commitOnRequest(named, until: end, reportsLoss: true, earlier: &earlier))
        case .reload(let mode, let discard): return .session(try await reload(mode, discard: discard, until: end))
        default: return try await once(operation, until: end)
        }
    }

    /// Throws a loss of staged changes once, as fsync(2) reports a failed write. Changes are accepted again afterwards.
    func reportLoss() throws(FileFailure) {
        if let loss = state.withLock({ $0.volume.loss.take() }) { throw loss }
    }

    /// Fails if the node does, and repeats the request only in a session that has taken over.
    func once(_ operation: FileOperation, until end: ContinuousClock.Instant) async throws(FileFailure) -> FileValue {
        while true {
            let link = try await present(until: end, operation)
            do throws(FileFailure) {
                let outcome = try await call(operation, nil, link, end).outcome
                delegate.completed(operation, outcome, node: link.node.address)
                return outcome.value
            } catch {
                guard await isReplaced(link, after: error, operation), .now < end else { throw error }
            }
        }
    }

    func isReplaced(_ link: Link, after failure: FileFailure, _ operation: FileOperation) async -> Bool {
        var isUncertain = false
        guard !Task.isCancelled, await mayGoOn(failure, operation, link, &isUncertain) else { return false }
        return !state.withLock { $0.isPresent(link) }
    }

    func withSession<Value: Sendable>(
        _ operation: FileOperation, until end: ContinuousClock.Instant, _ body: () async throws(FileFailure) -> Value
    ) async throws(FileFailure) -> Value {
        let waiting = Task.immediate { [turns] in await turns.enter(.everything) }
        let timer = Task {
            try await Task.sleep(until: end)
            waiting.cancel()
        }
        let turn = await withTaskCancellationHandler(operation: { await waiting.value }, onCancel: { waiting.cancel() })
        timer.cancel()
        guard let turn else {
            throw FileFailure(.timedOut, operation: operation.name, object: delegate.role, cause: "an earlier change is still in progress")
        }
        defer { turns.leave(turn) }
        return try await body()
    }

    /// Sends one sequenced request. Fails if the session has been replaced meanwhile; otherwise passes the reply to `note`.
    /// `willSend` changes the journal, and the journal's file has that change before the node does.
    @discardableResult
    func send(
        _ operation: FileOperation, _ link: Link, until end: ContinuousClock.Instant?,
        willSend: ((inout State, UInt64, WallTime) -> Void)? = nil, note: (inout State, FileValue) -> Void = { _, _ in }
    ) async throws(FileFailure) -> FileValue {
        let time = WallTime.current
        let marked = state.withLock { state -> (number: UInt64, request: FileOperation)? in
            guard state.isPresent(link) else { return nil }
            let number = state.volume.takeSequence()
            willSend?(&state, number, time)
            return (number, state.volume.marked(operation, number, at: time))
        }
        guard let marked else { throw Self.cancelled(operation) }
        defer { state.withLock { _ = $0.volume.outstanding.remove(marked.number) } }
        if willSend != nil {
            do throws(FileFailure) { try await saveJournal() } catch {
                // A full local disk must not keep changes from being published. But a confirmation lets the volume forget the outcome of
                // the commit that the file names, and a recovery would then publish those changes again.
                if case .resume(.confirm) = operation, journalFile?.namesCommit == true { throw error }
            }
        }
        let outcome = try await call(marked.request, nil, link, end).outcome
        delegate.completed(operation, outcome, node: link.node.address)
        try state.withLock { state throws(FileFailure) in
            guard state.isPresent(link) else { throw Self.cancelled(operation) }
            note(&state, outcome.value)
            if case .receipt(let receipt) = outcome.value, let conflict = receipt.conflicts.last(where: \.isSetAside) {
                state.volume.setAside = conflict
            }
        }
        return outcome.value
    }

    // MARK: Commits

    private func signed(_ options: CommitOptions) -> CommitOptions {
        let signature = delegate.clientName ?? "\(delegate.role) \(Self.process)"
        let message = options.message.isEmpty ? signature : "\(options.message) (\(signature))"
        var options = options
        if message.utf8.count <= 4_096 { options.message = message }
        return options
    }

    /// Repeats a commit for as long as the timeout policy allows. Changes go on between the attempts.
    func commitInsistently(_ options: CommitOptions, reportsLoss: Bool) async throws(FileFailure) -> CommitReceipt {
        let end = timeoutPolicy.end
        var pause = Duration.milliseconds(20)
        var earlier: CommitReceipt?
        while true {
            do throws(FileFailure) {
                return try await commitOnRequest(
                    signed(options), until: end ?? .now + Self.longest, reportsLoss: reportsLoss, earlier: &earlier)
            } catch {
                guard !Task.isCancelled, [.unavailable, .timedOut, .overloaded].contains(error.code) else { throw error }
                delegate.willRetry(after: error)
                tell(error)
                guard end.map({ .now + pause < $0 }) ?? true else { throw Self.late(.commit(options), error) }
            }
            do { try await Task.sleep(for: pause) } catch { throw Self.cancelled(.commit(options)) }
            pause = min(pause * 2, .seconds(2))
        }
    }

    /// No caller receives a refusal, so the next sync does.
    private func commitInBackground(_ options: CommitOptions, until end: ContinuousClock.Instant) async throws(FileFailure) -> CommitReceipt
    {
        var earlier: CommitReceipt?
        do throws(FileFailure) { return try await commit(options, until: end, reportsLoss: false, earlier: &earlier) } catch {
            if [.quotaExceeded, .noSpace, .tooLarge, .permissionDenied, .notPermitted, .readOnly, .corrupt].contains(error.code) {
                state.withLock { $0.volume.commitRefusal = error }
            }
            if error.code == .timedOut || error.code == .unavailable { state.withLock { $0.noteAbsence() } }
            throw error
        }
    }

    /// Changes wait during a commit. If a short attempt is not enough, they therefore go on until a leader has responded.
    private func commitOnRequest(
        _ options: CommitOptions, until end: ContinuousClock.Instant, reportsLoss: Bool, earlier: inout CommitReceipt?
    )
        async throws(FileFailure) -> CommitReceipt
    {
        if .now + Self.firstAttempt * 2 < end, state.withLock({ $0.volume.isResumable }) {
            do throws(FileFailure) {
                return try await commit(options, until: .now + Self.firstAttempt, reportsLoss: reportsLoss, earlier: &earlier)
            } catch {
                guard error.code == .timedOut, !Task.isCancelled else { throw error }
                delegate.willRetry(after: error)
                guard (try? await once(.resume(.prepareReload(.latest, discard: true)), until: end)) != nil else { throw error }
            }
        }
        return try await commit(options, until: end, reportsLoss: reportsLoss, earlier: &earlier)
    }

    /// `earlier` holds the receipt of an attempt that turned out to be published.
    private func commit(_ asked: CommitOptions, until end: ContinuousClock.Instant, reportsLoss: Bool, earlier: inout CommitReceipt?)
        async throws(FileFailure) -> CommitReceipt
    {
        let operation = FileOperation.commit(asked)
        var options = asked
        // Syncing the open files instead makes the published tree a function of the journal.
        (options.leavesOutOpenFiles, options.setsAside) = (true, true)
        if !asked.leavesOutOpenFiles { try await syncOpenFiles() }
        let receipt = try await withSession(operation, until: end) { () async throws(FileFailure) -> CommitReceipt in
            var mayRetry = true
            while true {
                let link = try await present(until: end, operation)
                if reportsLoss { try reportLoss() }
                if let failure = state.withLock({ $0.volume.loss ?? $0.volume.lostView }) { throw failure }
                do throws(FileFailure) { return try await publish(options, link, end, &earlier) } catch {
                    // A lost reply looks like a node's refusal, so the outcome is looked up once.
                    let isReplaced = await isReplaced(link, after: error, operation)
                    if !isReplaced, ![.unavailable, .timedOut, .overloaded].contains(error.code), !Task.isCancelled {
                        _ = try? await settleAttempt(link, end)
                    }
                    // The node may have committed for this client while it was silent, which needs a checkpoint first.
                    if error.code == .busy { state.withLock { $0.volume.wantsCheckpoint = $0.volume.isResumable } }
                    let isPassing = error.code == .unavailable || error.code == .busy
                    guard .now < end, !Task.isCancelled, isReplaced || isPassing && exchange(&mayRetry, with: false) else { throw error }
                }
            }
        }
        if reportsLoss, let setAside { throw .setAside(setAside) }
        guard let earlier else { return receipt }
        var merged = receipt.changes == 0 ? earlier : receipt
        if receipt.changes > 0 { merged.conflicts = earlier.conflicts + receipt.conflicts }
        merged.completeRegions = receipt.completeRegions
        return merged
    }

    private func syncOpenFiles() async throws(FileFailure) {
        let open = state.withLock { state in state.files.filter { $0.value.isWriting }.mapValues(\.object) }
        for (handle, object) in open {
            do throws(FileFailure) { _ = try await change(.sync(handle: handle), nil, in: .file(object)) } catch {
                // It has been closed meanwhile, or lost: the commit reports that.
                guard state.withLock({ $0.files[handle].map { $0.failure != nil } ?? true }) else { throw error }
            }
        }
    }

    private func publish(_ options: CommitOptions, _ link: Link, _ end: ContinuousClock.Instant, _ earlier: inout CommitReceipt?)
        async throws(FileFailure) -> CommitReceipt
    {
        if let found = try await settleAttempt(link, end) { earlier = found }
        if state.withLock({ $0.volume.journal.attempt != nil || $0.volume.wantsCheckpoint }) { try await takeCheckpoint(link, end) }
        var options = options
        state.withLock { $0.checkContact() }
        (options.isRecovered, options.yields) = state.withLock { ($0.volume.isRecovered, $0.volume.mayBeReplaced && journalFile != nil) }
        let value = try await send(.commit(options), link, until: end) { state, number, time in
            if state.volume.isResumable { state.volume.journal.beginAttempt(number, at: time) }
        } note: { state, value in
            state.volume.hasStaged = state.files.values.contains { !$0.unflushed.isEmpty }
            (state.volume.hasSynced, state.volume.isRecovered, state.volume.commitRefusal) = (false, false, nil)
            if !state.files.values.contains(where: \.writes) { state.volume.mayBeReplaced = false }
            if case .receipt(let receipt) = value, receipt.changes == 0 { state.volume.journal.dropAttempt() }
        }
        guard case .receipt(let receipt) = value else { throw FileFailure.unexpectedReply(to: .commit(options)) }
        // The commit has succeeded either way. Until a checkpoint does, the journal and the volume's hold reproduce it.
        if state.withLock({ $0.volume.isResumable && ($0.volume.journal.attempt != nil || $0.volume.journal.hasChanges) }) {
            await checkpointAfterCommit(link, until: max(end, .now + Self.usual))
        }
        return receipt
    }

    /// Changes wait meanwhile. What open files have staged needs a majority, so that wait ends once the region is known to be cut off.
    private func checkpointAfterCommit(_ link: Link, until end: ContinuousClock.Instant) async {
        var span = state.withLock { $0.files.values.contains(where: \.isWriting) } ? Duration.seconds(2) : end - .now
        while true {
            do throws(FileFailure) { return try await takeCheckpoint(link, min(end, .now + span)) } catch {
                guard [.timedOut, .unavailable].contains(error.code), .now + span < end, !Task.isCancelled, await isAlive(link) == .serves,
                    state.withLock({ $0.isPresent(link) && !$0.volume.isCutOff })
                else { return }
            }
            span *= 2
        }
    }

    /// Decides the commit whose outcome the journal does not have. Returns its receipt if it was published.
    func settleAttempt(_ link: Link, _ end: ContinuousClock.Instant?) async throws(FileFailure) -> CommitReceipt? {
        guard let attempt = state.withLock({ $0.volume.journal.attempt }) else { return nil }
        let value = try await send(
            .resume(.settle(commit: attempt)), link, until: end, note: { if $1 == .done { $0.volume.journal.dropAttempt() } })
        guard case .receipt(let receipt) = value else { return nil }
        return receipt
    }

    // MARK: Checkpoints

    /// `stale` are writers that the node has closed. They fail from this checkpoint on.
    func takeCheckpoint(_ link: Link, _ end: ContinuousClock.Instant?, stale: [HandleID] = []) async throws(FileFailure) {
        var (parts, received, isNewChain) = ([KeptWrite](), UInt32(0), false)
        while true {
            let operation = FileOperation.resume(.checkpoint(part: received))
            guard case .bytes(let bytes) = try await send(operation, link, until: end), let page = try? CheckpointPage(xdr: bytes),
                !page.parts.isEmpty
            else { throw FileFailure.unexpectedReply(to: operation) }
            if received == 0 { parts = Array(state.withLock { $0.volume.checkpoint ?? [] }.prefix(Int(page.kept))) }
            isNewChain = page.kept == 0
            guard parts.count == page.kept + received else { throw FileFailure.unexpectedReply(to: operation) }
            let new = page.parts.map { KeptWrite(offset: 0, bytes: ByteBuffer(bytes: $0)) }
            parts += new
            received += UInt32(new.count)
            // What the spool does not take stays in memory.
            if parts.reduce(0, { $0 + $1.length }) > Self.checkpointMemory { _ = await spool?.take(new) }
            if received >= page.total { break }
        }
        // A commit can move the session, which begins a new chain. No change may follow until the new view is known.
        if isNewChain, case .session(let status) = try await call(.sessionStatus, nil, link, end).outcome.value {
            state.withLock { if $0.isPresent(link), !$0.volume.isMoving { $0.volume.follow(status) } }
        }
        try await send(.resume(.confirm), link, until: end) { state, _, time in
            let failure = FileFailure(.stale, operation: "write", object: "open file", cause: "a reload has replaced it")
            for handle in stale { state.files[handle]?.failure = failure }
            state.beginJournal(on: parts, at: time)
        } note: { state, _ in
            state.volume.wantsCheckpoint = false
        }
    }

    /// Makes the session resumable, and takes a checkpoint if one is missing or outdated. Returns false if that
    /// failed. Call it before the first change; `keepAlive` repeats it.
    @discardableResult
    package func maintainCheckpoint() async -> Bool { await maintainCheckpoint(isForced: false) }

    /// A file of an earlier view has a number of its own, which a successor can learn only from a checkpoint. The open therefore waits
    /// for one, and fails if its node is lost first. If the node serves but cannot take a checkpoint now, `keepAlive` takes it later.
    func secureEarlierOpen(_ handle: HandleID, _ operation: FileOperation) async throws(FileFailure) {
        let link = link
        var isKept = await maintainCheckpoint(isForced: true)
        if !isKept { isKept = await isAlive(link) == .serves }
        guard !isKept || isLost(handle) else { return }
        _ = try? await perform(.close(handle: handle, abandon: true), payload: nil)
        throw .moved(operation)
    }

    private func maintainCheckpoint(isForced: Bool) async -> Bool {
        let end = ContinuousClock.now + .seconds(2)
        let operation = FileOperation.resume(.begin)
        do throws(FileFailure) {
            try await withSession(operation, until: end) { () async throws(FileFailure) in
                let link = try await present(until: end, operation)
                try await becomeResumable(link)
                guard isForced || state.withLock({ $0.volume.checkpoint == nil || $0.volume.wantsCheckpoint }) else { return }
                _ = try await settleAttempt(link, end)
                try await takeCheckpoint(link, state.withLock { $0.volume.hasStaged } ? end : nil)
            }
            return true
        } catch { return false }
    }

    private func becomeResumable(_ link: Link) async throws(FileFailure) {
        guard !state.withLock({ $0.volume.isResumable }) else { return }
        let operation = FileOperation.resume(.begin)
        var reply: FileValue?
        while reply == nil {
            // The node may have done it, and would then refuse changes without a sequence number.
            do throws(FileFailure) { reply = try await call(operation, nil, link, nil).outcome.value } catch {
                var isUncertain = false
                guard !Task.isCancelled, await mayGoOn(error, operation, link, &isUncertain), state.withLock({ $0.isPresent(link) })
                else { throw error }
                try? await Task.sleep(for: .milliseconds(20))
            }
        }
        guard case .bytes(let bytes) = reply, let start = try? ResumeStart(xdr: bytes) else {
            throw FileFailure.unexpectedReply(to: operation)
        }
        state.withLock { state in
            guard state.isPresent(link) else { return }
            (state.volume.isResumable, state.volume.wantsCheckpoint) = (true, true)
            state.volume.sequence = max(state.volume.sequence, start.sequence)
            state.volume.lastJournaled = state.volume.sequence
            if start.attempt > 0 { state.volume.journal.beginAttempt(start.attempt, at: .current) }
        }
    }
}

extension SessionEndpoint.State {
    /// A checkpoint has no handles, so the journal begins by opening the files that are open for writing.
    fileprivate mutating func beginJournal(on checkpoint: [KeptWrite], at time: WallTime) {
        (volume.checkpoint, volume.journal, volume.wantsCheckpoint) = (checkpoint, SessionJournal(), true)
        volume.journalNumber += 1
        for (handle, file) in files where file.writes && file.failure == nil {
            // The reload has dropped them on the node.
            if volume.isMoving { _ = takeUnflushed(handle, .max) }
            let open = FileOperation.open(path: FilePath(base: file.object, components: []), mode: .write)
            volume.journal.append(SessionJournal.Entry(operation: open, time: time, opened: [handle]), touching: [file.object])
        }
    }
}
