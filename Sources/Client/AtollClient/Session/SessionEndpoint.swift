import APIClient
package import FileAPI
package import FileService
package import NIOCore
package import Primitives
import Synchronization

/// A session that fails over to another node of its region. Mounts and the public API both use it. Callers see only a pause:
///
/// - open files are opened again, and what was written to them and not flushed is written again;
/// - a volume's session is rebuilt exactly, from a checkpoint and a journal of the changes since, or the loss is reported;
/// - locks are taken again, where nobody else can have had them meanwhile. Others are lost, and whoever had one is told
///   with EIO by everything that is read or written under it, as by Linux's NFS client.
///
/// Files must be created with `make` and opened with `.read` or `.write`: the other open modes cannot be repeated.
package final class SessionEndpoint: MountableSession {
    /// What is done where the file system's home can not be reached.
    package enum TimeoutPolicy: Sendable {
        /// Wait, however long; a signal ends the wait.
        case block
        /// Fail with ETIMEDOUT after so long.
        case fail(Duration)

        /// Of a wait that begins now.
        var end: ContinuousClock.Instant? {
            guard case .fail(let limit) = self else { return nil }
            return ContinuousClock.now + limit
        }
    }

    /// A session, and where it is.
    package struct Link: Sendable {
        /// Counts the sessions of a mount.
        let generation: UInt64
        package let node: any SessionNode
        package let nodeID: NodeID
        package let session: SessionID

        /// `nodeID` is a node that has answered at the address. It is used if the session's own node is not known.
        package init(generation: UInt64, node: any SessionNode, nodeID: NodeID, session: SessionID) {
            (self.generation, self.node, self.nodeID, self.session) = (generation, node, node.holder(of: session) ?? nodeID, session)
        }
    }

    /// An open file as the mount has it.
    struct OpenFile {
        /// The number by which it is shown.
        let object: InodeID
        let writes: Bool
        var opened = ContinuousClock.now
        var real: HandleID
        var generation: UInt64
        /// Written and not flushed: what another session has to be told again.
        var unflushed: [KeptWrite] = []
        var unflushedBytes = 0
        /// How many writes have left `unflushed`.
        var flushedCount = 0
        /// The node may have lost writes of `real`, so another handle must send them again.
        var needsRewrite = false
        var locks: [(range: LockRange, exclusive: Bool)] = []
        /// The owners under which the leader may have these locks: that of the last session, and of successors that failed midway.
        var lockOwners: [LockOwner] = []
        var hasLostLocks = false
        /// Why a write or a flush was refused. Bytes are missing, so no later write may reach the file: it would leave a gap.
        var refusal: FileFailure?
        /// What it had not flushed when a lock on its object was lost is given up. It fails from then on, as a node's handle that failed to write.
        var hasLostWrites = false
        /// Why it is of no more use.
        var failure: FileFailure?
    }

    struct State {
        var link: Link
        var isRecovering = false
        /// The file system is gone, or the session is closed.
        var end: FileFailure?
        /// What ends calls under way that have a connection each.
        var calls: [UInt64: @Sendable () -> Void] = [:]
        var files: [HandleID: OpenFile] = [:]
        /// For calls and files.
        var next: UInt64 = 1

        /// The node answered last.
        var contact = ContinuousClock.now

        /// Among `files`: closed by their programs, and not at the node.
        var leftOpen: [HandleID] = []
        /// Sessions of a failover in progress whose locks have yet to be ended.
        var predecessors: [SessionPredecessor] = []
        /// See `SessionOptions.formerToken`.
        var formerToken: Digest?
        /// From a change of the token until its failover has ended.
        var isChangingToken = false
        var sent = SentChanges()
        var waits = WaitingCalls()

        var volume = VolumeState()
    }

    /// How long a node goes on with one request that may not be repeated, the API's bound, and with others.
    static let longest = Duration.seconds(600)
    static let usual = Duration.seconds(60)
    /// How often in a row all nodes must lack a chunk before its read fails.
    private static let searchLimit = 3
    /// Bytes written to one file, and to all together, that are kept for another session; then they are flushed.
    static let (unflushedLimit, unflushedLimitOfAll) = (32 << 20, 128 << 20)

    package let nodes: any SessionNodes
    let filesystem: FilesystemID
    let options: SessionOptions
    package let isReadOnly: Bool
    let timeoutPolicy: TimeoutPolicy
    let spool: JournalSpool?
    /// The copy of a volume's journal that outlives this process; nil if the owner keeps none.
    let journalFile: JournalFile?
    let state: Mutex<State>
    let turns = TurnQueue()
    let renewals = TurnQueue()
    let delegate: any SessionDelegate
    /// When each cause of a wait was last seen, within the last minute.
    private let recentWaits = Mutex<[String: ContinuousClock.Instant]>([:])
    private let lastExplainedCause = Mutex<String?>(nil)

    /// `status` is that of the session of `link`. If it has staged changes, they are those of a client that has died.
    package init(
        _ nodes: any SessionNodes, _ filesystem: FilesystemID, _ options: SessionOptions, link: Link, status: SessionStatus,
        timeoutPolicy: TimeoutPolicy, spool: JournalSpool?, journalFile: JournalFile? = nil, delegate: any SessionDelegate
    ) {
        self.nodes = nodes
        self.filesystem = filesystem
        (self.options, isReadOnly) = (options, status.readOnly)
        self.timeoutPolicy = timeoutPolicy
        self.spool = spool
        self.journalFile = journalFile
        self.delegate = delegate
        var initial = State(link: link)
        if filesystem.kind == .volume {
            initial.volume.follow(status)
            (initial.volume.isAdopted, initial.volume.hasStaged) = (status.staged > 0, status.staged > 0)
            (initial.volume.hasSynced, initial.volume.isPristine) = (status.staged > 0, status.staged == 0)
            initial.volume.isRecovered = status.staged > 0
            initial.volume.plainVersion = status.staged > 0 ? nil : status.version
            initial.volume.journal.tear("the session has no checkpoint")
        }
        state = Mutex(initial)
    }

    package var isAdopted: Bool { state.withLock { $0.volume.isAdopted } }

    /// Stops any failover and releases the connections. Without `closes`, the node keeps the session until its idle limit.
    package func end(closes: Bool = true) async {
        let link = link
        let closed = FileFailure(.badHandle, operation: "use", object: "\(filesystem)", cause: "the session is closed")
        state.withLock { $0.end = $0.end ?? closed }
        if closes {
            if state.withLock({ $0.volume.isResumable }) {
                _ = try? await link.node.perform(.resume(.release), session: link.session, payload: nil, within: .seconds(2))
            }
            await link.node.close(link.session)
        }
        await nodes.shutdown()
    }

    var isVolume: Bool { filesystem.kind == .volume }
    package var snapshot: SessionSnapshot {
        state.withLock { state in
            var snapshot = state.volume.snapshot
            // A change without a caller may take effect at any moment.
            if state.volume.abandoned > 0 || state.volume.loss != nil || state.volume.lostView != nil { snapshot.acceptsBatches = false }
            (snapshot.hasStaged, snapshot.isRecovering) = (state.volume.hasStaged, state.isRecovering)
            (snapshot.isCutOff, snapshot.hasLoss) = (state.volume.isCutOff, state.volume.loss != nil || state.volume.setAside != nil)
            return snapshot
        }
    }

    package func isLost(_ handle: HandleID) -> Bool { state.withLock { $0.files[handle]?.failure != nil } }
    package var link: Link { state.withLock { $0.link } }
    /// A loss of staged changes that no commit has reported yet.
    package var loss: FileFailure? { state.withLock { $0.volume.loss } }
    /// Until a reload, commits fail with `FileFailure.setAside` of this, after they have added their changes to it.
    package var setAside: ConflictSummary? { state.withLock { $0.volume.setAside } }

    package func perform(_ operation: FileOperation, payload: ByteBuffer?) async throws(FileFailure) -> FileReply {
        do throws(FileFailure) {
            guard !isVolume else {
                let reply = try await performOnVolume(operation, payload)
                if case .mount(.inEarlierView) = operation, case .opened(let handle, _) = reply.outcome.value {
                    try await secureEarlierOpen(handle, operation)
                }
                return reply
            }
            state.withLock { $0.willSend(operation) }
            let answer = try await insistently(operation, payload)
            if case .write(let handle, _) = operation, isOverUnflushedLimit(handle) {
                _ = try await insistently(.flush(handle: handle), nil)
            }
            return answer
        } catch {
            // Nobody asks for that again, and commits leave out what is open.
            if case .close(let handle, _) = operation, error.code == .timedOut {
                state.withLock { state in
                    state.leftOpen.append(handle)
                    if !isVolume { state.willSend(operation.abandoning) }
                }
            }
            throw error
        }
    }

    package func perform(_ operation: FileOperation, payload: ByteBuffer?, inView view: UInt64)
        async throws(FileFailure) -> FileReply
    {
        do throws(FileFailure) { return try await performOnVolume(operation, payload, inView: view) } catch {
            guard error.has(.sessionMoved) else { throw error }
            // The caller's next attempt needs the new view.
            await awaitMove()
            if snapshot.view == view { _ = await isAlive(link) }
            throw error
        }
    }

    /// Files whose close found no node in time. Their programs were told that what they had not flushed is not written.
    func closeWhatWasLeft() {
        for handle in state.withLock({ exchange(&$0.leftOpen, with: []) }) {
            Task { _ = try? await perform(.close(handle: handle, abandon: true), payload: nil) }
        }
    }

    /// As often as it takes, or as the mount's options allow.
    func insistently(_ operation: FileOperation, _ payload: ByteBuffer?) async throws(FileFailure) -> FileReply {
        let end = timeoutPolicy.end
        var pause = Duration.milliseconds(20)
        var (isUncertain, searches) = (false, 0)
        // The attempts that may have been applied. Only a flush can have several.
        var attempts: [SentChanges.Change] = []
        defer { endChanges(&attempts) }
        while true {
            let link = try await present(until: end, operation)
            if let lost = state.withLock({ $0.volume.lostView }), !operation.unwrapped.survivesLostView { throw lost }
            if case .close(let handle, _) = operation, isVolume, state.withLock({ $0.forgetIfFailed(handle) }) { return Self.reply(.done) }
            let failure: FileFailure
            var used: HandleID?
            do throws(FileFailure) {
                if let attempt = attempts.last, attempt.flush == nil {
                    if let applied = try await result(of: attempt, operation, link, end) {
                        guard let value = note(operation, nil, applied, (nil, 0), link) else { continue }
                        return Self.reply(value)
                    }
                    endChanges(&attempts)
                }
                let asked = try await translated(operation, link)
                used = asked.operation.handle
                let attempt = beginChange(operation, writes: asked.writes, link)
                if let attempt { attempts.append(attempt) }
                let answer = try await call(attempt.map { .sequenced(asked.operation, $0.mark) } ?? asked.operation, payload, link, end)
                delegate.completed(operation, answer.outcome, node: link.node.address)
                await awaitMove()
                try state.withLock { state throws(FileFailure) in try state.requireUnaffected(operation.unwrapped, answer.outcome.value) }
                if let value = note(operation.unwrapped, payload, answer.outcome.value, (used, asked.writes), link) {
                    var outcome = answer.outcome
                    outcome.value = value
                    return (outcome, answer.data)
                }
                // The session that did it is no more.
                continue
            } catch { failure = error }
            if case .close(let handle, _) = operation, failure.code == .badHandle, !failure.has(.sessionEnded) {
                // It was closed by an answer that was lost.
                state.withLock { $0.forget(handle) }
                return Self.reply(.done)
            }
            guard !Task.isCancelled else { throw failure }
            // The node has refused that flush without sending it.
            if failure.code == .overloaded, used != nil, let attempt = attempts.popLast() { state.withLock { $0.sent.end(attempt) } }
            // A copy may be in transit, so the nodes are searched more than once.
            searches = failure.has(.noIntactCopy) ? searches + 1 : 0
            if searches == Self.searchLimit {
                delegate.log("warning: \(failure)")
                throw FileFailure(.corrupt, operation: failure.operation, object: failure.object, cause: failure.cause, hint: failure.hint)
            }
            // What became of the node `keepAlive` finds out: nobody waits for that whose time is over.
            if let end, end <= .now, [.unavailable, .timedOut].contains(failure.code) {
                tell(failure)
                throw Self.late(operation, failure)
            }
            var isRepeated = !isVolume && state.withLock { $0.rewrites(after: failure, of: operation, through: used, waits: end == nil) }
            // Only a replaced session's change is certain not to be applied after its receipt was found missing.
            if [.unavailable, .timedOut].contains(failure.code), let attempt = attempts.last, attempt.flush == nil,
                attempt.sender == SessionPredecessor(node: link.nodeID, session: link.session)
            {
                lose(link)
            }
            if !isRepeated { isRepeated = await mayGoOn(failure, operation, link, &isUncertain) }
            guard isRepeated else {
                state.withLock { $0.wasRefused(operation, failure) }
                delegate.refused(operation, failure, node: link.node.address)
                explainRefusal(failure)
                throw failure
            }
            delegate.willRetry(after: failure)
            tell(failure)
            guard end.map({ .now + pause < $0 }) ?? true else { throw Self.late(operation, failure) }
            do { try await Task.sleep(for: pause) } catch { throw Self.cancelled(operation) }
            pause = min(pause * 2, .seconds(2))
        }
    }

    /// A reply from the middle of a reload counts only once that reload can no longer be undone by a failover.
    private func awaitMove() async {
        while state.withLock({ $0.volume.isMoving && !$0.isRecovering }), !Task.isCancelled { try? await Task.sleep(for: .milliseconds(1)) }
    }

    /// Whether it is worth another try, perhaps by another node.
    func mayGoOn(_ failure: FileFailure, _ operation: FileOperation, _ link: Link, _ isUncertain: inout Bool) async -> Bool {
        if failure.has(.sessionEnded) || failure.has(.otherToken) {
            lose(link)
            return true
        }
        // Content is had without it.
        if case .extents = operation.unwrapped { return false }
        switch failure.code {
        case .overloaded: return true
        case .unavailable, .timedOut:
            // Whether it was carried out is not known.
            isUncertain = true
            if state.withLock({ $0.link.generation != link.generation || $0.isRecovering }) { return true }
            // Without the node's own answer, the request may still be applied after its repetition, unless a successor fences it.
            let needsFence = failure.failed(in: .post) && !operation.changesNothing && !isVolume
            if !needsFence, await isAlive(link) == .serves { return true }
            lose(link)
            return true
        default: return false
        }
    }

    /// Waits while another node takes the session over.
    func present(until end: ContinuousClock.Instant?, _ operation: FileOperation) async throws(FileFailure) -> Link {
        while true {
            let (link, failure) = state.withLock { ($0.isRecovering ? nil : $0.link, $0.end) }
            if let failure { throw failure }
            if let link { return link }
            guard end.map({ .now < $0 }) ?? true else {
                throw FileFailure(
                    .timedOut, operation: operation.name, object: "mount", cause: "no node in \(nodes.region) responded in time",
                    hint: "see `atoll status`")
            }
            do { try await Task.sleep(for: .milliseconds(10)) } catch { throw Self.cancelled(operation) }
        }
    }

    /// A reply for which no cost is known.
    static func reply(_ value: FileValue) -> FileReply { (FileOutcome(value: value, cost: OperationCost()), nil) }

    static func cancelled(_ operation: FileOperation) -> FileFailure {
        FileFailure(.timedOut, operation: operation.name, object: "mount", cause: "cancelled")
    }

    static func late(_ operation: FileOperation, _ failure: FileFailure) -> FileFailure {
        FileFailure(.timedOut, operation: operation.name, object: failure.object, cause: failure.cause, hint: failure.hint)
    }

    /// The program sees only ENOSPC or EROFS, so the mount logs the node's explanation, once for each cause.
    func explainRefusal(_ failure: FileFailure) {
        guard failure.has(.diskFull) || failure.code == .readOnly && !isReadOnly else { return }
        let isNew = lastExplainedCause.withLock { last in
            defer { last = failure.cause }
            return last != failure.cause
        }
        if isNew { delegate.log("warning: \(failure)") }
    }

    /// Logs why the mount waits, once for each cause in an outage.
    func tell(_ failure: FileFailure) {
        let isNew = recentWaits.withLock { seen in
            seen = seen.filter { .now - $0.value < .seconds(60) }
            return seen.updateValue(.now, forKey: failure.cause) == nil
        }
        if isNew { delegate.log("waits: \(failure)") }
    }
}

extension FileOperation {
    /// These let a mount's root be reached, so that the mount can be reloaded. They return no name and no content.
    fileprivate var survivesLostView: Bool {
        switch self {
        case .stat(let path, _), .getXattr(let path, _): path.components.isEmpty
        case .close, .sessionStatus, .statistics: true
        default: false
        }
    }
}
