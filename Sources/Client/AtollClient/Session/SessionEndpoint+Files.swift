import FileAPI
import NIOCore
import Primitives
import Synchronization

// Open files: the client's handles, those of the present session, and what a successor needs to open them again.

extension SessionEndpoint {
    /// An operation with the present session's handle, and how many writes its file has had.
    func translated(_ operation: FileOperation, _ link: Link) async throws(FileFailure) -> (operation: FileOperation, writes: Int) {
        guard let handle = operation.handle else {
            // The node fences these by its session's locks, but a successor does not have the lost ones.
            if state.withLock({ state in operation.contentPaths.contains { $0.components.isEmpty && state.hasLostLocks(on: $0.base) } }) {
                throw Self.lostLock(operation)
            }
            return (operation, 0)
        }
        guard let file = state.withLock({ $0.files[handle] }) else {
            throw FileFailure(.badHandle, operation: operation.name, object: operation.object, cause: "the file is not open")
        }
        if let failure = try failure(of: file, operation) { throw failure }
        let operation = file.refusal == nil ? operation : operation.abandoning
        let isRewritten = file.needsRewrite && file.isWriting && operation != .close(handle: handle, abandon: true)
        guard file.generation < link.generation || isRewritten, file.failure == nil else {
            return (operation.with(handle: file.real), file.writeCount)
        }
        try await renewHandle(handle, of: file.object, link, operation)
        let renewed = state.withLock { $0.files[handle] } ?? file
        return (operation.with(handle: renewed.real), renewed.writeCount)
    }

    /// A file whose session was lost, and could not be put in place again; or under a lock that was.
    private func failure(of file: OpenFile, _ operation: FileOperation) throws(FileFailure) -> FileFailure? {
        if let refusal = file.refusal, operation.storesWrites { return refusal }
        switch operation {
        case .close, .unlock: return nil
        case .flush, .sync: if file.failure == nil, file.unflushed.isEmpty, !file.hasLostWrites { return nil }
        default: break
        }
        if let failure = file.failure { return failure }
        guard file.hasLostWrites || state.withLock({ $0.hasLostLocks(on: file.object) }) else { return nil }
        return Self.lostLock(operation)
    }

    private static func lostLock(_ operation: FileOperation) -> FileFailure {
        FileFailure(
            .ioError, operation: operation.name, object: "open file", cause: "its lock was lost with the session",
            hint: "close the file, and lock it again")
    }

    // MARK: What was done

    /// `sent` has the session's handle that it used, and its file's `writeCount` then. Nil if that session or handle has been replaced:
    /// the new one knows nothing of it.
    func note(
        _ operation: FileOperation, _ payload: ByteBuffer?, _ value: FileValue, _ sent: (handle: HandleID?, writes: Int), _ link: Link
    )
        -> FileValue?
    {
        state.withLock { state in
            guard state.isPresent(link) || !isVolume && !operation.isOfSession(value) else { return nil }
            if operation.storesWrites, let file = operation.handle.flatMap({ state.files[$0] }), file.isSuperseded(sent.handle) {
                return nil
            }
            switch (operation, value) {
            case (.open(let path, let mode), .opened(let real, let attributes)):
                // A file of an earlier view has a number of its own, which a successor learns from the next checkpoint.
                if isVolume, path.components.isEmpty, path.base != attributes.inode { state.volume.wantsCheckpoint = true }
                return .opened(state.open(real, of: attributes.inode, writes: mode != .read), attributes)
            case (.mount(.openLockOwner(let inode)), .opened(let real, let attributes)):
                return .opened(state.open(real, of: inode, writes: false), attributes)
            case (.make, .opened(let real, let attributes)):
                return .opened(state.open(real, of: attributes.inode, writes: true), attributes)
            case (.write(let handle, let offset), _):
                guard let payload else { break }
                state.files[handle]?.unflushed.append(KeptWrite(offset: offset, bytes: payload))
                state.files[handle]?.unflushedBytes += payload.readableBytes
            case (.flush(let handle), _), (.sync(let handle), _): state.didFlush(handle, writes: sent.writes)
            case (.close(let handle, _), _): state.forget(handle)
            case (.lock(let handle, let range, let exclusive, _), _):
                state.files[handle]?.unlocked(range)
                state.files[handle]?.locks.append((range, exclusive))
                if let real = state.files[handle]?.real {
                    state.files[handle]?.lockOwners = [LockOwner(node: link.nodeID, session: link.session, owner: real.rawValue)]
                }
            case (.unlock(let handle, let range), _):
                state.files[handle]?.unlocked(range)
                if range.start == 0, range.length == .max { state.files[handle]?.hasLostLocks = false }
            default: break
            }
            return value
        }
    }

    /// Writes are not kept without end: the rest is flushed, as NFS clients do it.
    func isOverUnflushedLimit(_ handle: HandleID) -> Bool {
        state.withLock { state in
            Self.isTooMuch(state.files[handle]?.unflushedBytes ?? 0, among: state.files.values.lazy.map(\.unflushedBytes))
        }
    }

    /// Whether a file that was written to has to be flushed. Each has its share of what may be kept of `all`; those that nobody writes to
    /// may have more for the moment, from when they were fewer, and the others wait for their own flushes until then.
    static func isTooMuch(_ bytes: Int, among all: some Sequence<Int>) -> Bool {
        let (sum, count) = all.reduce((0, 0)) { ($0.0 + $1, $0.1 + ($1 > 0 ? 1 : 0)) }
        return bytes > min(unflushedLimit, unflushedLimitOfAll / max(1, count)) || sum > unflushedLimitOfAll
    }
}

extension SessionEndpoint.State {
    /// Whether the session of `link` is the one in use.
    func isPresent(_ link: SessionEndpoint.Link) -> Bool { !isRecovering && self.link.generation == link.generation }

    func hasLostLocks(on object: InodeID) -> Bool { files.values.contains { $0.hasLostLocks && $0.object == object } }

    /// Whoever has had the lock meanwhile may have written the same bytes: older ones must not come on top of them.
    mutating func dropWritesUnderLostLocks(_ handle: HandleID) {
        guard let file = files[handle], !file.unflushed.isEmpty, hasLostLocks(on: file.object) else { return }
        _ = takeUnflushed(handle, file.unflushed.count)
        files[handle]?.hasLostWrites = true
    }

    mutating func open(_ real: HandleID, of object: InodeID, writes: Bool) -> HandleID {
        let handle = HandleID(next)
        next += 1
        files[handle] = SessionEndpoint.OpenFile(object: object, writes: writes, real: real, generation: link.generation)
        if writes { volume.writers[object, default: []].append(handle) }
        return handle
    }

    mutating func forget(_ handle: HandleID) {
        guard let file = files.removeValue(forKey: handle), file.writes else { return }
        let others = volume.writers[file.object]?.filter { $0 != handle } ?? []
        volume.writers[file.object] = others.isEmpty ? nil : others
    }

    /// A file that the present session does not have is closed here alone: its old handle may name another file there.
    mutating func forgetIfFailed(_ handle: HandleID) -> Bool {
        guard files[handle]?.failure != nil else { return false }
        forget(handle)
        return true
    }

    /// The file's first `writes` writes are stored.
    mutating func didFlush(_ handle: HandleID, writes: Int) { _ = takeUnflushed(handle, writes - (files[handle]?.flushedCount ?? 0)) }

    mutating func takeUnflushed(_ handle: HandleID, _ count: Int) -> [KeptWrite] {
        guard let file = files[handle], count > 0 else { return [] }
        let done = Array(file.unflushed.prefix(count))
        files[handle]?.unflushed.removeFirst(done.count)
        files[handle]?.flushedCount += done.count
        files[handle]?.unflushedBytes -= done.reduce(0) { $0 + $1.length }
        return done
    }

    /// Network file systems: whether a failed operation is to be repeated through a new handle. A new leader lacks the writes that were not
    /// committed, and the node's handle keeps failing after that (RFC 8881 §18.3.4). `used` is nil if renewing the handle has failed.
    mutating func rewrites(after failure: FileFailure, of operation: FileOperation, through used: HandleID?, waits: Bool) -> Bool {
        guard let handle = operation.handle, let file = files[handle], file.isWriting, !file.hasLostWrites, !hasLostLocks(on: file.object),
            !failure.has(.lockLost)
        else { return false }
        if let used, file.isSuperseded(used), !failure.isTransient { return true }
        guard operation.storesWrites || !file.unflushed.isEmpty else { return false }
        // A write that timed out behind the node's reply also fails its handle for good. The caller checks the node before it repeats that.
        let isUndecided = [.unavailable, .timedOut].contains(failure.code) && waits && file.locks.isEmpty
        if used == file.real, failure.code == .ioError || isUndecided { files[handle]?.needsRewrite = true }
        return failure.code == .ioError
    }

    /// Another session is told nothing of what was refused; and a close that was has closed the file all the same.
    mutating func wasRefused(_ operation: FileOperation, _ failure: FileFailure) {
        guard let handle = operation.handle else { return }
        if case .close = operation { return forget(handle) }
        guard operation.storesWrites else { return }
        _ = takeUnflushed(handle, .max)
        if files[handle]?.refusal == nil { files[handle]?.refusal = failure }
    }

    /// A lock request may take effect without a reply. A successor must therefore not claim more than the request would leave.
    /// Nor may it send writes again that have been given up.
    mutating func willSend(_ operation: FileOperation) {
        switch operation {
        case .unlock(let handle, let range): files[handle]?.unlocked(range)
        case .lock(let handle, let range, exclusive: false, _): files[handle]?.downgrade(range)
        case .close(let handle, abandon: true): _ = takeUnflushed(handle, .max)
        default: break
        }
    }
}

extension SessionEndpoint.OpenFile {
    private func end(_ range: LockRange) -> UInt64 { range.length > .max - range.start ? .max : range.start + range.length }

    var writeCount: Int { flushedCount + unflushed.count }

    /// Whether the session's handle `used` is no longer the one that stores its writes.
    func isSuperseded(_ used: HandleID?) -> Bool { needsRewrite || used != real }

    /// Whether it can still store writes.
    var isWriting: Bool { writes && failure == nil && refusal == nil }

    /// A flush ends a chunk. A long file is flushed at fixed offsets, just within `unflushedLimit`, so that saving it again gives the
    /// same chunks.
    func isFlushDue(beforeWriteAt offset: UInt64) -> Bool {
        let stride = UInt64(SessionEndpoint.unflushedLimit - (1 << 20))
        guard unflushedBytes >= 4 << 20, let last = unflushed.last else { return false }
        return offset / stride > last.offset / stride && offset - last.offset <= 4 << 20
    }

    /// The parts of its locks within `range` become shared.
    fileprivate mutating func downgrade(_ range: LockRange) {
        let parts = locks.compactMap { lock -> (range: LockRange, exclusive: Bool)? in
            let (start, stop) = (max(lock.range.start, range.start), min(end(lock.range), end(range)))
            return start < stop ? (LockRange(start: start, length: stop == .max ? .max : stop - start), false) : nil
        }
        unlocked(range)
        locks += parts
    }

    /// What was held of the range is given back; the rest of a lock stays.
    mutating func unlocked(_ range: LockRange) {
        var left: [(range: LockRange, exclusive: Bool)] = []
        for lock in locks {
            if lock.range.start < range.start {
                let stop = min(end(lock.range), range.start)
                left.append((LockRange(start: lock.range.start, length: stop - lock.range.start), lock.exclusive))
            }
            if end(lock.range) > end(range) {
                let begin = max(lock.range.start, end(range))
                let isOpen = end(lock.range) == .max
                left.append((LockRange(start: begin, length: isOpen ? .max : end(lock.range) - begin), lock.exclusive))
            }
        }
        locks = left
    }
}

extension FileOperation {
    /// The files whose content it uses without a handle.
    fileprivate var contentPaths: [FilePath] { if case .allocate = self { paths } else { changesContent ? paths : [] } }

    /// A close that drops what is unflushed; any other operation stays.
    var abandoning: FileOperation { if case .close(let handle, _) = self { .close(handle: handle, abandon: true) } else { self } }

    /// Of a network file system: what it did is in the session, and not in the file system.
    fileprivate func isOfSession(_ value: FileValue) -> Bool { if case .opened = value { true } else { handle != nil } }
}
