import FileAPI
import FileService
import NIOCore
import Primitives

/// Rebuilds a volume's session on a node, in a session that no caller uses yet. It changes no state of the endpoint, so a replay that
/// fails leaves everything as it was.
struct SessionReplay {
    let node: any SessionNode
    let session: SessionID
    private(set) var sequence: UInt64
    /// The new session's handles, by the client's.
    private(set) var handles: [HandleID: HandleID] = [:]
    /// Changes that the replay itself has made, which the next journal begins with.
    private(set) var additions: [SessionJournal.Entry] = []

    init(_ node: any SessionNode, session: SessionID, after sequence: UInt64) {
        (self.node, self.session, self.sequence) = (node, session, sequence)
    }

    mutating func restore(_ checkpoint: [KeptWrite]) async throws(FileFailure) {
        for part in checkpoint { try await send(.resume(.restore(Array(buffer: try await part.bytes()))), at: .current) }
    }

    /// Restores the first part of a checkpoint. Returns the commit that a node has made since for its client, if there is one.
    mutating func restoreStart(_ part: KeptWrite) async throws(FileFailure) -> SilentCommit? {
        guard case .bytes(let bytes) = try await send(.resume(.restore(Array(buffer: try await part.bytes()))), at: .current) else {
            return nil
        }
        return try? SilentCommit(xdr: bytes)
    }

    mutating func dropUnsynced() async throws(FileFailure) {
        let entry = SessionJournal.Entry(operation: .resume(.dropUnsynced), time: .current)
        try await replay(entry)
        additions.append(entry)
    }

    /// Opens the files that are open for reading, and skips those that the session does not have. Call it before `replay`, which
    /// would forget the files that a reload has replaced, and again afterwards for the files that it creates.
    mutating func reopenReaders(_ files: [HandleID: SessionEndpoint.OpenFile], isResumable: Bool) async throws(FileFailure) {
        for (handle, file) in files where !file.writes && file.failure == nil && handles[handle] == nil {
            let open: FileOperation =
                isResumable ? .resume(.reopen(file.object)) : .open(path: FilePath(base: file.object, components: []), mode: .read)
            do throws(FileFailure) {
                let reply = try await node.perform(open, session: session, payload: nil, within: SessionEndpoint.usual)
                if case .opened(let real, _) = reply.outcome.value { handles[handle] = real }
            } catch { guard error.code == .stale else { throw error } }
        }
    }

    mutating func replay(_ entries: [SessionJournal.Entry]) async throws(FileFailure) {
        for entry in entries {
            do throws(FileFailure) { try await replay(entry) } catch {
                if entry.isPartial, error.code == .tooLarge { continue }
                // The file had been removed while it was open. Content for it would fail below.
                guard error.code == .stale, case .open = entry.operation, entry.object == nil else { throw error }
            }
        }
    }

    mutating func resendUnflushed(_ files: [HandleID: SessionEndpoint.OpenFile]) async throws(FileFailure) {
        for (handle, file) in files { if let real = handles[handle] { try await write(file.unflushed, to: real) } }
    }

    private mutating func replay(_ entry: SessionJournal.Entry) async throws(FileFailure) {
        var (operation, payload) = (entry.operation, ByteBuffer?.none)
        if let handle = operation.handle {
            guard let real = handles[handle] else {
                guard entry.content.isEmpty else { throw Self.diverged(operation) }
                return
            }
            try await write(entry.content, to: real)
            if case .close = operation { handles[handle] = nil }
            operation = operation.with(handle: real)
        } else if let content = entry.content.first {
            payload = try await content.bytes()
        }
        var (opened, object) = ([HandleID](), InodeID?.none)
        switch try await send(operation, payload, at: entry.time) {
        case .opened(let handle, let attributes): (opened, object) = ([handle], attributes.inode)
        case .attributes(let attributes): object = attributes.inode
        case .batch(let result):
            if let failure = result.failure { throw failure }
            opened = result.handles
        default: break
        }
        guard !entry.isPartial, opened.count == entry.opened.count, entry.object == nil || entry.object == object else {
            throw Self.diverged(operation)
        }
        for (handle, real) in zip(entry.opened, opened) { handles[handle] = real }
    }

    private mutating func write(_ writes: [KeptWrite], to real: HandleID) async throws(FileFailure) {
        for write in writes { try await send(.write(handle: real, offset: write.offset), try await write.bytes(), at: .current) }
    }

    /// Repeats a request whose reply was lost a few times, so that a long replay does not start again for that.
    @discardableResult
    private mutating func send(_ operation: FileOperation, _ payload: ByteBuffer? = nil, at time: WallTime) async throws(FileFailure)
        -> FileValue
    {
        sequence += 1
        let request = FileOperation.sequenced(operation, SequenceMark(number: sequence, floor: sequence, time: time, isReplay: true))
        var attemptsLeft = 3
        while true {
            do throws(FileFailure) {
                return try await node.perform(request, session: session, payload: payload, within: SessionEndpoint.usual).outcome.value
            } catch {
                attemptsLeft -= 1
                guard error.code == .unavailable, attemptsLeft > 0, !operation.isRestore else { throw error }
            }
        }
    }

    private static func diverged(_ operation: FileOperation) -> FileFailure {
        FileFailure(.ioError, operation: operation.name, object: operation.object, cause: "its replay gave another result")
    }
}

extension FileOperation {
    /// A restore that has failed cannot be continued.
    fileprivate var isRestore: Bool { if case .resume(.restore) = self { true } else { false } }
}
