import FileAPI
import FileServer
import Primitives

// Within a session of a network file system, operations on a file's content take effect in the order in which they were acknowledged. A
// write is acknowledged before the leader has it, so two invariants maintain that order:
//
// - At most one handle of a file has uncommitted writes. An operation that does not go through that handle waits until they are committed.
//   The exception is `stat`, which reports the committed size.
// - A change that is not a write, such as a truncation, excludes the session's writes, new reads and other changes of that file.
extension RemoteFileClient {
    func withClient<Result>(_ session: SessionID, _ body: (NFSClient) -> Result?) -> Result? {
        clients.with(session, body) ?? nil
    }

    /// Sets the size at which the session's handles of a file append.
    mutating func noteSize(of inode: InodeID, _ session: SessionID, _ size: (UInt64) -> UInt64) {
        for id in withClient(session, { $0.handlesByFile[inode] }) ?? [] { updateHandle(session, id) { $0.size = size($0.size) } }
    }

    // MARK: Uncommitted writes

    /// Waits until no handle other than `own` has uncommitted writes to the file. If their commit fails, their handle reports it.
    mutating func awaitWrites(to inode: InodeID, except own: HandleID? = nil, _ session: SessionContext, _ node: inout NodeServices)
        throws(Interrupt)
    {
        guard session.options.ordersWrites, let writer = withClient(session.id, { $0.writer(of: inode) }), writer.id != own else { return }
        if !writer.isFlushing, !writer.isCommitQueued {
            guard !node.requests.isFull else {
                throw .failure(
                    FileFailure(
                        .overloaded, operation: "commit", object: "\(inode)", cause: "too many requests are in flight", hint: "try again"))
            }
            updateHandle(session.id, writer.id) { $0.isCommitQueued = true }
            _ = node.startTask(.remoteFiles(.commitFile(session.id, writer.id)), within: .seconds(120))
        }
        try node.requests.wait(for: .handle(writer.id))
    }

    /// Waits for the writes to every file that had uncommitted ones when the request began.
    mutating func awaitAllWrites(_ session: SessionContext, _ node: inout NodeServices, _ progress: inout RequestProgress) throws(Interrupt)
    {
        if progress.remote.dirtyFiles == nil {
            progress.remote.dirtyFiles = withClient(session.id) { $0.handles.values.filter(\.isDirty).map(\.inode) }
        }
        while let inode = progress.remote.dirtyFiles?.last {
            try awaitWrites(to: inode, session, &node)
            progress.remote.dirtyFiles?.removeLast()
        }
    }

    mutating func performFileCommit(_ session: SessionID, _ id: HandleID, _ node: inout NodeServices, _ progress: inout RequestProgress)
        throws(Interrupt)
    {
        guard let context = node.sessions[session]?.context, let handle = withClient(session, { $0.handles[id] }) else { return }
        _ = try flush(handle, context, .flush(handle: id), &node, &progress)
    }

    mutating func finishFileCommit(
        _ session: SessionID, _ id: HandleID, _ failure: FileFailure?, _ progress: RequestProgress, _ node: inout NodeServices
    ) {
        updateHandle(session, id) {
            $0.isCommitQueued = false
            if $0.failure == nil { $0.failure = failure }
        }
        finish(session, .flush(handle: id), progress, failed: failure != nil, &node)
        node.requests.signal(.handle(id), now: node.now)
    }

    // MARK: Other changes

    /// Waits until no change excludes the session from the file.
    func awaitChange(of inode: InodeID, _ session: SessionContext, _ node: inout NodeServices) throws(Interrupt) {
        if withClient(session.id, { $0.changingFiles.contains(inode) }) == true {
            try node.requests.wait(for: .remoteFile(session.id, inode))
        }
    }

    /// Precedes the compound at `place`, which changes the file's content. The exclusion lasts until the request ends.
    mutating func beginChange(
        of inode: InodeID, at place: Step, _ session: SessionContext, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard session.options.ordersWrites, !progress.hasBegun(place) else { return }
        if progress.remote.changing != inode {
            // The path may name another file than in the request's last run.
            endChange(session.id, progress, &node)
            progress.remote.changing = nil
            try awaitChange(of: inode, session, &node)
            _ = clients.update(session.id) { $0.changingFiles.insert(inode) }
            progress.remote.changing = inode
        }
        try awaitWrites(to: inode, session, &node)
    }

    mutating func endChange(_ session: SessionID, _ progress: RequestProgress, _ node: inout NodeServices) {
        guard let inode = progress.remote.changing else { return }
        _ = clients.update(session) { $0.changingFiles.remove(inode) }
        dropReads(session, inode, &node)
        node.requests.signal(.remoteFile(session, inode), after: progress.account, now: node.now)
    }

    /// OPEN with CREATE. No LOOKUP precedes it, as in Linux's `nfs_atomic_open`, so the file is not known before the reply. If the session
    /// may be writing to it, truncation is a second compound.
    mutating func create(
        _ name: [UInt8], in parent: InodeID, _ path: FilePath, mode: UInt32, exclusive: Bool, truncate: Bool, _ session: SessionContext,
        _ operation: FileOperation, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileAttributes {
        if truncate, !exclusive, session.options.ordersWrites, !progress.hasBegun(Step(.call)) {
            progress.remote.defersTruncation =
                withClient(session.id) { client in client.handles.contains { $0.value.isDirty || $0.value.path.name == name } } == true
        }
        let isDeferred = progress.remote.defersTruncation
        let create = FileRequest.create(directory: parent, name: name, mode: mode, exclusive: exclusive, truncate: truncate && !isDeferred)
        let attributes = try requestAttributes(Step(.call), create, session, operation, change: true, &node, &progress)
        noteCreated(name, in: parent, attributes, session.id, node)
        var target = attributes.inode
        if attributes.type == .symlink {
            // O_CREAT follows a final symbolic link, whose target must exist.
            target = try resolve(path, followLast: true, session, operation, in: .linkTarget, &node, &progress).inode
        } else if progress.remote.changing == nil {
            let isOpen = withClient(session.id) { $0.handlesByFile[target] } != nil
            let isNew = attributes.size == 0 && attributes.born == attributes.changed && !isOpen
            guard isDeferred, attributes.type == .file, !isNew else { return attributes }
        }
        if truncate { try beginChange(of: target, at: .openLinkTarget, session, &node, &progress) }
        let request: FileRequest = truncate ? .setAttributes(target, AttributeChanges(size: 0)) : .open(target, write: true)
        let again = try compoundOrFail(.openLinkTarget, [request], session, operation, change: truncate, &node, &progress)
        guard case .attributes(let opened) = again.results[0] else { throw .unexpected(operation) }
        guard opened.type != .directory else { throw .refusal(.isDirectory, operation, "it is a directory") }
        if truncate { noteSize(of: target, session.id) { _ in 0 } }
        updateCaches(session.id, node) { $0.learn(opened, now: $1) }
        return opened
    }
}

extension NFSClient {
    mutating func insert(_ handle: NFSHandle) {
        handles[handle.id] = handle
        if !handle.replaces { handlesByFile[handle.inode, default: []].append(handle.id) }
    }

    mutating func remove(_ id: HandleID) -> NFSHandle? {
        guard let handle = handles.remove(id) else { return nil }
        let others = handlesByFile[handle.inode]?.filter { $0 != id } ?? []
        handlesByFile[handle.inode] = others.isEmpty ? nil : others
        return handle
    }

    /// The handle that has the file's uncommitted writes.
    func writer(of inode: InodeID) -> NFSHandle? {
        handlesByFile[inode]?.first { id in handles.with(id) { $0.isDirty } == true }.flatMap { handles[$0] }
    }
}

extension SessionOptions {
    /// The NFS server orders its clients' writes itself. Committing them on behalf of another client would recall the writer's delegation
    /// while blocking the writes that it must send before it can return it.
    fileprivate var ordersWrites: Bool { waitsForRecalls }
}
