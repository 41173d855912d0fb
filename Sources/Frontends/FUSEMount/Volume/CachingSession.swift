package import FileAPI
package import FileService
package import NIOCore
import Primitives
import Synchronization

/// A volume's session, with the requests that small files cost taken out (docs/internals/mount.md#volume-cache).
///
/// Lookups and small reads are answered from a `SnapshotCache`. During a `Burst`, changes are applied to that cache, acknowledged, and
/// sent later from a `ChangeQueue`. Every request that does go to the node first waits for the queue, so the node sees all changes in
/// order, and its replies include them.
///
/// A reload suspends the cache. Files that were opened locally are first opened on the node, so that they keep their content. With a node
/// that does not report reloads, the cache is off.
package final class CachingSession: MountableSession {
    /// A file that was opened without the node.
    struct LocalFile {
        let inode: InodeID
        let writes: Bool
        /// `Snapshot.epoch` when it was opened.
        let epoch: UInt32
        /// Its handle on the node, once it needs one.
        var real: HandleID?
        /// Staged changes were lost, perhaps of this file, before it had that handle.
        var isLost = false
    }

    struct State {
        var cache = SnapshotCache()
        var queue = ChangeQueue()
        var burst: Burst
        /// `SessionSnapshot.epoch` of the cache's content.
        var epoch: UInt64
        var losses: UInt64 = 0
        var snapshot: Snapshot
        /// Reloads in progress. Meanwhile everything goes to the node.
        var reloads = 0

        var files: [HandleID: LocalFile] = [:]
        var nextHandle = CachingSession.firstLocalHandle
        /// The files that are open for writing on the node, by their handles there.
        var writers: [HandleID: InodeID] = [:]
        /// In the upper half of `InodeID.chosenNumbers`; the node uses the lower.
        var nextInode = InodeID.chosenNumbers.upperBound - UInt64.random(in: 1 << 40..<1 << 51)
        var listing: Set<InodeID> = []
        /// The directories of the latest reads that missed the cache.
        var readDirectories: [InodeID] = []
        /// For the neighbours of small files.
        var credit = PrefetchCredit(initial: CachingSession.prefetchBytes, limit: 2 * CachingSession.prefetchBytes)

        var sender = Sender()
    }

    static let firstLocalHandle: UInt64 = 1 << 63
    let inner: any MountableSession
    /// Nil if all reads go through the session.
    let holders: (any ContentHolders)?
    let state: Mutex<State>
    /// Receives the trace of each batch, and one line for the mount's log.
    let didSend = Hook<@Sendable (RequestTrace) -> Void>()
    let log: @Sendable (String) -> Void

    package init(
        _ inner: any MountableSession, holders: (any ContentHolders)? = nil, burstThreshold: Int = 32,
        log: @escaping @Sendable (String) -> Void
    ) {
        self.inner = inner
        self.holders = holders
        self.log = log
        let first = inner.snapshot
        let snapshot = Snapshot(view: UInt32(truncatingIfNeeded: first.view))
        state = Mutex(State(burst: Burst(threshold: burstThreshold), epoch: first.epoch, snapshot: snapshot))
    }

    package func perform(_ operation: FileOperation, payload: ByteBuffer?) async throws(FileFailure) -> FileReply {
        try await route(operation, payload: payload, in: current)
    }

    /// Performs an operation on exactly this snapshot. It fails with `FileFailure.moved` if that is not the present one.
    func perform(_ operation: FileOperation, payload: ByteBuffer?, in snapshot: Snapshot) async throws(FileFailure)
        -> FileReply
    {
        // The session keeps the content of a file that is open for reading, so such a read is exact in any case.
        if let handle = operation.readHandle, let real = realReader(handle) { return try await read(operation, through: real) }
        guard current == snapshot else { throw .moved(operation) }
        let reply: FileReply
        do throws(FileFailure) { reply = try await route(operation, payload: payload, in: snapshot) } catch {
            throw !operation.isChange && error.isRefusal && current != snapshot ? .moved(operation) : error
        }
        guard !operation.isChange, current != snapshot else { return reply }
        if case .opened(let handle, _) = reply.outcome.value { _ = try? await close(handle, abandon: true) }
        throw .moved(operation)
    }

    /// Performs a query on a snapshot that the session has left. It fails with `FileFailure.moved` if the node no longer has that.
    func perform(_ operation: FileOperation, inEarlier snapshot: Snapshot) async throws(FileFailure) -> FileReply {
        guard let handle = operation.readHandle else {
            guard hasView(snapshot) else { throw .moved(operation) }
            return try await inner.perform(.mount(.inEarlierView(UInt64(snapshot.view), operation)), payload: nil)
        }
        let real = try await realHandle(handle) { path async throws(FileFailure) in
            try await perform(.open(path: path, mode: .read), inEarlier: snapshot)
        }
        return try await read(operation, through: real)
    }

    /// Whether the node may still have this snapshot.
    func hasView(_ snapshot: Snapshot) -> Bool { snapshot.losses == current.losses }

    /// The node's handle of a file that is open only for reading, if it has one.
    private func realReader(_ handle: HandleID) -> HandleID? {
        state.withLock { state in
            let real = handle.rawValue < Self.firstLocalHandle ? handle : state.files[handle]?.real
            return real.flatMap { state.writers[$0] == nil ? $0 : nil }
        }
    }

    private func read(_ operation: FileOperation, through real: HandleID) async throws(FileFailure) -> FileReply {
        try await inner.perform(operation.with(handle: real), payload: nil)
    }

    private func route(_ operation: FileOperation, payload: ByteBuffer?, in snapshot: Snapshot) async throws(FileFailure)
        -> FileReply
    {
        let (isCaching, view) = (isCaching, UInt64(snapshot.view))
        switch operation {
        case .stat(let path, followLinks: false) where isCaching && path.components.count <= 1: return try await stat(path)
        case .list(let path, let cookie, let limit) where isCaching && path.components.isEmpty:
            return try await list(path.base, cookie: cookie, limit: limit)
        case .open(let path, .read) where isCaching && path.components.isEmpty:
            if let opened = openLocally(path.base) { return Self.reply(opened) }
        case .read(let handle, let offset, let length):
            if isCaching, let reply = try await readLocally(handle, offset: offset, length: length) { return reply }
            fallthrough
        case .locate(.range(let handle, _)):
            let read = operation.with(handle: try await realHandle(handle, in: snapshot))
            return try await inner.perform(read, payload: nil, inView: view)
        case .write(let handle, let offset):
            let write = FileOperation.write(handle: try await realHandle(handle), offset: offset)
            return try await inner.perform(write, payload: payload, inView: view)
        case .flush(let handle): return try await forward(.flush(handle: try await realHandle(handle)))
        case .sync(let handle): return try await forward(.sync(handle: try await realHandle(handle)))
        case .close(let handle, let abandon): return try await close(handle, abandon: abandon)
        case .make, .remove, .rename, .link, .setAttributes, .mount(.keepingOrphan):
            if isCaching, let value = try await enqueue(operation, in: snapshot) { return Self.reply(value) }
        case .commit:
            return try await committing(operation) { () async throws(FileFailure) in try await inner.perform(operation, payload: nil) }
        case .reload:
            return try await reloading(operation) { () async throws(FileFailure) in try await inner.perform(operation, payload: nil) }

        default: break
        }
        return operation.isChange ? try await forwardChange(operation, view: view) : try await forward(operation)
    }

    package func persist() async throws(FileFailure) { try await inner.persist() }

    package func perform(_ operation: FileOperation, within limit: Duration) async throws(FileFailure) -> FileValue {
        func send() async throws(FileFailure) -> FileValue { try await inner.perform(operation, within: limit) }
        switch operation {
        case .commit: return try await committing(operation, send)
        case .reload: return try await reloading(operation, send)
        default:
            // A status is given even while the queue is stuck.
            if let attempt = state.withLock({ $0.queue.isEmpty ? nil : $0.sender.attempt }) { await attempt.wait(atMost: .seconds(1)) }
            return try await send()
        }
    }

    static func reply(_ value: FileValue, data: ByteBuffer? = nil) -> FileReply { (FileOutcome(value: value, cost: OperationCost()), data) }

    // MARK: Validity

    /// Whether the cache is in use. Empties it first if the session has moved to another snapshot.
    var isCaching: Bool { catchUp().isCaching }

    /// While this stays the same, files change only through the kernel.
    var current: Snapshot { catchUp().snapshot }

    private func catchUp() -> (snapshot: Snapshot, isCaching: Bool) {
        let snapshot = inner.snapshot
        return state.withLock { state in
            if snapshot.epoch > state.epoch {
                (state.epoch, state.snapshot.view) = (snapshot.epoch, UInt32(truncatingIfNeeded: snapshot.view))
                state.reset(afterLoss: exchange(&state.losses, with: snapshot.losses) < snapshot.losses)
            }
            return (state.snapshot, snapshot.acceptsBatches && state.reloads == 0)
        }
    }

    var hasQueuedChanges: Bool { state.withLock { !$0.queue.isEmpty } }

    /// Why queued changes were dropped, until that has been reported.
    var queueLoss: FileFailure? { state.withLock { $0.sender.loss } }

    package var snapshot: SessionSnapshot {
        var snapshot = inner.snapshot
        let (isQueued, hasLoss) = state.withLock { (!$0.queue.isEmpty, $0.sender.loss != nil) }
        (snapshot.hasStaged, snapshot.hasLoss) = (snapshot.hasStaged || isQueued, snapshot.hasLoss || hasLoss)
        return snapshot
    }

    package func isLost(_ handle: HandleID) -> Bool {
        _ = isCaching
        guard let file = state.withLock({ $0.files[handle] }) else { return inner.isLost(handle) }
        return file.real.map(inner.isLost) ?? file.isLost
    }

    // MARK: Commits and reloads

    /// After a loss, nothing is published until a caller has received the error. A background commit has no caller.
    private func committing<Value>(_ operation: FileOperation, _ send: () async throws(FileFailure) -> Value) async throws(FileFailure)
        -> Value
    {
        try await drain()
        guard case .commit(let options) = operation, options.leavesOutOpenFiles else { return try await reportingLoss(send) }
        try requireNoLoss()
        return try await send()
    }

    /// The node must know all open files before a reload, so that they keep their content.
    private func reloading<Value>(_ operation: FileOperation, _ send: () async throws(FileFailure) -> Value) async throws(FileFailure)
        -> Value
    {
        state.withLock { $0.reloads += 1 }
        defer {
            // Empties the cache before it is in use again.
            _ = isCaching
            state.withLock { $0.reloads -= 1 }
        }
        try await drain()
        let snapshot = current
        for handle in state.withLock({ $0.files.filter { !$0.value.writes && !$0.value.isLost && $0.value.epoch == snapshot.epoch }.keys })
        {
            do throws(FileFailure) { _ = try await realHandle(handle, in: snapshot) } catch {
                guard !error.isUndecided else { throw error }
            }
        }
        if case .reload(_, discard: true) = operation { state.withLock { $0.sender.loss = nil } }
        guard case .reload(.lossless, _) = operation else { return try await reportingLoss(send) }
        try requireNoLoss()
        return try await send()
    }

    /// If the queue was dropped because the session had lost its changes, the session reports that itself.
    private func reportingLoss<Value>(_ send: () async throws(FileFailure) -> Value) async throws(FileFailure) -> Value {
        if let loss = state.withLock({ $0.sender.loss.take() }), !inner.snapshot.hasLoss { throw loss }
        return try await send()
    }

    // MARK: Requests to the node

    func forward(_ operation: FileOperation) async throws(FileFailure) -> FileReply {
        try await drain()
        guard operation.readsView else { return try await inner.perform(operation, payload: nil) }
        // The cache must not learn from a view that it does not know of.
        return try await inner.perform(operation, payload: nil, inView: UInt64(current.view))
    }

    /// Sends a change, and keeps the objects that it may affect out of the cache meanwhile.
    private func forwardChange(_ operation: FileOperation, view: UInt64) async throws(FileFailure) -> FileReply {
        let change = state.withLock { ForwardedChange(operation.unwrapped, &$0.cache) }
        do throws(FileFailure) {
            try await drain()
            try requireNoLoss()
            let reply = try await inner.perform(operation, payload: nil, inView: view)
            state.withLock { state in
                change.end(reply.outcome.value, &state.cache)
                if case .opened(let handle, let file) = reply.outcome.value { state.addWriter(handle, of: file.inode) }
                state.burst.waited(until: .now)
            }
            return reply
        } catch {
            state.withLock { change.end(nil, &$0.cache) }

            throw error
        }
    }

    /// The node's handle for one of the mount's. A file that was opened locally is opened on the node now.
    func realHandle(_ handle: HandleID, in snapshot: Snapshot? = nil) async throws(FileFailure) -> HandleID {
        try await realHandle(handle) { path async throws(FileFailure) in
            let view = UInt64((snapshot ?? current).view)
            return try await inner.perform(.open(path: path, mode: .read), payload: nil, inView: view)
        }
    }

    private func realHandle(_ handle: HandleID, _ open: (FilePath) async throws(FileFailure) -> FileReply) async throws(FileFailure)
        -> HandleID
    {
        guard handle.rawValue >= Self.firstLocalHandle else { return handle }
        if let real = state.withLock({ $0.files[handle]?.real }) { return real }
        try await drain()
        guard let file = state.withLock({ $0.files[handle] }) else { throw .refused(.badHandle, "use", "the file is not open") }
        if let real = file.real { return real }
        guard !file.isLost, !file.writes else { throw .refused(.ioError, "use", "staged changes were lost; see the mount's log") }
        let opened = try await open(FilePath(base: file.inode, components: [])).outcome.value.opened().handle
        let kept = state.withLock { state -> HandleID? in
            if state.files[handle]?.real == nil { state.files[handle]?.real = opened }
            return state.files[handle]?.real
        }
        if kept != opened { _ = try? await inner.perform(.close(handle: opened, abandon: true)) }
        guard let kept else { throw .refused(.badHandle, "use", "the file is not open") }
        return kept
    }

    private func close(_ handle: HandleID, abandon: Bool) async throws(FileFailure) -> FileReply {
        var real = handle
        if handle.rawValue >= Self.firstLocalHandle {
            let isInFlight = state.withLock { state in
                state.files[handle].map { $0.writes && $0.real == nil && !state.queue.close($0.inode) } ?? false
            }
            // If this fails, the sender closes the node's handle when it arrives.
            if isInFlight { try? await drain() }
            guard let found = state.withLock({ $0.files.removeValue(forKey: handle)?.real }) else { return Self.reply(.done) }
            real = found
        }
        defer { state.withLock { $0.removeWriter(real) } }
        // Closing flushes, which must not overtake a queued change of the file's times.
        if state.withLock({ $0.writers[real] != nil }) { try? await drain() }
        return try await inner.perform(.close(handle: real, abandon: abandon), payload: nil)
    }
}

extension CachingSession.State {
    /// Begins a new snapshot. After a loss, the files that the node has not opened yet may have lost their content.
    mutating func reset(afterLoss: Bool) {
        cache.removeAll()
        cache.hasMoved = true
        snapshot.epoch += 1
        guard afterLoss else { return }
        snapshot.losses += 1
        for (handle, file) in files where file.real == nil && (!file.writes || queue.isEmpty) { files[handle]?.isLost = true }
    }

    mutating func openLocally(_ inode: InodeID, writes: Bool) -> HandleID {
        nextHandle += 1
        files[HandleID(nextHandle)] = CachingSession.LocalFile(inode: inode, writes: writes, epoch: snapshot.epoch)
        return HandleID(nextHandle)
    }

    mutating func addWriter(_ handle: HandleID, of inode: InodeID) {
        writers[handle] = inode
        cache.hold(inode)
        queue.seal(inode)
    }

    mutating func removeWriter(_ handle: HandleID) {
        if let inode = writers.removeValue(forKey: handle) { cache.release(inode) }
    }
}

extension FileOperation {
    /// The handle whose content it reads or locates.
    fileprivate var readHandle: HandleID? {
        switch self {
        case .read(let handle, _, _), .locate(.range(let handle, _)): handle
        default: nil
        }
    }
}

extension FileFailure {
    /// The request got no answer, so its outcome is unknown.
    var isUndecided: Bool { code == .timedOut || code == .unavailable }
}
