import Catalog
import FileAPI
import FileServer
import Primitives

/// The client's side of network file systems. It does what the NFS client in a kernel does: it caches names, attributes and data, writes
/// behind, and turns each operation into compounds for the leader (docs/internals/nfs-client-model.md).
///
/// It owns the buffer of a write from its acknowledgement until the leader has answered.
struct RemoteFileClient {
    var clients = OrderedTable<SessionID, NFSClient>()
    var readCache = NFSReadCache()
    var writeWindows = WriteWindows()

    func checkInvariants(_ node: NodeServices) {
        precondition(clients.keys == node.sessions.keys { $0.filesystem.kind == .nfs }, "sessions of network file systems")
        for (id, client) in clients {
            for (_, handle) in client.handles {
                precondition(handle.readsInFlight >= 0, "\(id): a read has ended twice")
                precondition(handle.replaces || client.handlesByFile[handle.inode]?.contains(handle.id) == true, "\(id): index of handles")
                precondition(handle.underWay.allSatisfy { writeWindows.isKept($0.payload) }, "\(id): a write has lost its buffer")
            }
        }
    }

    /// The steps at the leader that precede `openSession`.
    mutating func prepareSession(
        _ filesystem: FilesystemID, _ options: SessionOptions, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        if let before = options.succeeds { try endPredecessor(before, filesystem, &node, &progress) }
        if let version = options.version { try prepareSnapshotSession(version, of: filesystem, &node, &progress) }
    }

    /// Releases the locks of the session that this one replaces, and fences its requests. The log does both, because its node may be gone.
    private func endPredecessor(
        _ before: SessionPredecessor, _ filesystem: FilesystemID, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard let group = node.group(of: filesystem) else { return }
        let fences = !before.session.isNFSClient && node.settings.mutant != .predecessorNotFenced
        let body: FilesCommand.Body =
            fences ? .replaceSession(LoggedSession(node: before.node, session: before.session)) : .endSession(before.node, before.session)
        try node.proposeUnstamped(body, to: group, &progress)
    }

    mutating func openSession(_ session: SessionContext, _ record: FilesystemRecord, _ node: NodeServices) throws(FileFailure) {
        guard !session.options.requireLocal || record.region == node.settings.region else {
            throw .sessionRefused(
                .notPermitted, record.id, "it lives in \(record.region), and this client is in \(node.settings.region)",
                "use it from \(record.region), or do not require local access")
        }
        clients[session.id] = NFSClient(caches: NFSCaches(lifetime: session.options.attributeCache))
    }

    /// Returns the buffers of unsent writes, which the caller drops.
    mutating func closeSession(_ id: SessionID, _ node: inout NodeServices) -> [BufferID] {
        guard let client = clients.remove(id), let session = node.sessions.remove(id) else { return [] }
        node.deferred.dropEvicted { readCache.drop(id, dropped: &$0) }
        if client.holdsLocks || client.handles.contains(where: { $0.value.writes > 0 }) {
            _ = node.startTask(.remoteFiles(.endSession(id, session.filesystem, session.group)), within: .seconds(30))
        }
        return client.handles.compactMap { $0.value.held?.payload }
    }

    mutating func perform(_ task: RemoteFileWork, _ node: inout NodeServices, _ progress: inout RequestProgress) throws(Interrupt) {
        switch task {
        case .flush(let session, let handle, let offset, let overwrites, let payload):
            try performFlush(session, handle, offset: offset, overwrites: overwrites, payload, &node, &progress)
        case .commitFile(let session, let handle): try performFileCommit(session, handle, &node, &progress)
        case .endSession(let session, let filesystem, let group):
            let context = SessionContext(id: session, filesystem: filesystem, group: group, options: SessionOptions())
            _ = try compound(Step(.call), [.endSession], context, change: true, &node, &progress)
        case .leaseSnapshot(let filesystem, let version): try performLeaseRenewal(version, of: filesystem, &node, &progress)
        }
    }

    mutating func finish(_ task: RemoteFileWork, _ failure: FileFailure?, _ progress: RequestProgress, _ node: inout NodeServices) {
        switch task {
        case .flush(let session, let handle, _, _, let payload): finishFlush(session, handle, payload, failure, progress, &node)
        case .commitFile(let session, let handle): finishFileCommit(session, handle, failure, progress, &node)
        case .endSession, .leaseSnapshot: break
        }
    }

    /// Whether the session has taken over the buffer of a finished write, to hold it back or to send it in the background.
    func payloadIsKept(_ operation: FileOperation, _ session: SessionID, _ payload: Payload) -> Bool {
        guard case .write(let handle, _) = operation else { return false }
        return writeWindows.isKept(payload.buffer) || clients[session]?.handles[handle]?.held?.payload == payload.buffer
    }
}

/// The state of one session, like that of a kernel's NFS client.
struct NFSClient {
    var caches: NFSCaches
    var handles = OrderedTable<HandleID, NFSHandle>()
    /// The handles of each open file, except those that replace a file.
    var handlesByFile: [InodeID: [HandleID]] = [:]
    /// Files with a truncation or a similar change in flight.
    var changingFiles: Set<InodeID> = []
    /// Whether this session ever took a lock: only then is it kept alive at the leader.
    var holdsLocks = false
    /// The ranges that the session was granted and has not released.
    var locks = LockTable()
}
