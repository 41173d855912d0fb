import FileAPI
import FileService
import NIOCore
import Primitives
import Synchronization

// The successor of a network file system's session: its open files, locks and unflushed writes.
//
// Locks are part of the replicated state, and outlive their node for their lease. The successor reclaims each in one log entry, so no
// other client can get it in between, and a lock that has lapsed cannot be reclaimed.

extension SessionEndpoint {

    func networkSuccessor(on node: any SessionNode, _ nodeID: NodeID, of lost: Link) async throws(FileFailure) -> Link {
        let files = state.withLock { state in
            state.addPredecessor(SessionPredecessor(node: lost.nodeID, session: lost.session))
            return state.files
        }
        let locking = files.filter { !$0.value.locks.isEmpty }.map(\.key)
        let session = try await node.open(filesystem, options: successorOptions, within: .seconds(10))
        let link = Link(generation: lost.generation + 1, node: node, nodeID: nodeID, session: session)
        do throws(FileFailure) {
            // Writes come last: whether they are sent again depends on the locks, and on the receipts of the replaced sessions.
            for handle in locking {
                try await failingIfRefused(handle) { () async throws(FileFailure) in
                    guard let real = try await openAgain(handle, link) else { return }
                    state.withLock { $0.didReopen(handle, as: real, link) }
                    try await reclaimLocks(handle, link)
                }
            }
            try await endPredecessors(through: node)
            for handle in files.keys {
                try await failingIfRefused(handle) { () async throws(FileFailure) in
                    guard locking.contains(handle) else { return try await reopen(handle, link) }
                    if let real = state.withLock({ $0.files[handle]?.real }) { try await resendWrites(of: handle, through: real, link) }
                }
            }
        } catch {
            // Closing the session would release the locks that it has reclaimed. The next successor ends it.
            if locking.isEmpty {
                await node.close(session)
            } else {
                state.withLock { $0.addPredecessor(SessionPredecessor(node: link.nodeID, session: session)) }
            }
            throw error
        }
        let lostLocks = state.withLock { state in locking.count { state.files[$0]?.hasLostLocks == true } }
        if !files.isEmpty { delegate.log("reopened \(files.count) \(files.count == 1 ? "file" : "files")") }
        if lostLocks > 0 {
            delegate.log("locks on \(lostLocks) \(lostLocks == 1 ? "file" : "files") were lost: other clients may have acquired them")
        }
        return link
    }

    /// Releases the locks that earlier sessions still hold, such as one whose grant never arrived. Opening a session does that.
    private func endPredecessors(through node: any SessionNode) async throws(FileFailure) {
        while let predecessor = state.withLock({ $0.predecessors.last }) {
            var options = successorOptions
            options.succeeds = predecessor
            await node.close(try await node.open(filesystem, options: options, within: .seconds(10)))
            state.withLock { $0.predecessors.removeAll { $0 == predecessor } }
        }
    }

    /// A permanent failure of `step` ends the file, and not the failover.
    private func failingIfRefused(_ handle: HandleID, _ step: () async throws(FileFailure) -> Void) async throws(FileFailure) {
        do throws(FileFailure) { try await step() } catch {
            guard !error.isTransient else { throw error }
            let failure = FileFailure(
                error.code == .notFound || error.code == .stale ? .stale : .ioError, operation: "use", object: "open file",
                cause: "cannot reopen it: \(error.cause)")
            state.withLock { state in
                state.files[handle]?.failure = failure
                if state.files[handle]?.locks.isEmpty == false { state.loseLocks(of: handle) }
            }
            delegate.log(failure.description)
        }
    }

    /// Gives the file a new handle that has its unflushed writes.
    func reopen(_ handle: HandleID, _ link: Link) async throws(FileFailure) {
        guard let real = try await openAgain(handle, link) else { return }
        try await resendWrites(of: handle, through: real, link)
        state.withLock { $0.didReopen(handle, as: real, link) }
    }

    /// Opens the file by its inode. Nil if it has been closed or has failed.
    private func openAgain(_ handle: HandleID, _ link: Link) async throws(FileFailure) -> HandleID? {
        guard let file = state.withLock({ $0.files[handle] }), file.failure == nil else { return nil }
        let operation = FileOperation.open(path: FilePath(base: file.object, components: []), mode: file.writes ? .write : .read)
        var reply: FileReply
        do throws(FileFailure) {
            reply = try await link.node.perform(operation, session: link.session, payload: nil, within: .seconds(20))
        } catch {
            guard error.code == .readOnly else { throw error }
            // A cutover refuses new writers, and waits for this one.
            reply = try await link.node.perform(
                .mount(.reopenWriter(file.object)), session: link.session, payload: nil, within: .seconds(20))
        }
        guard case .opened(let real, _) = reply.outcome.value else { throw FileFailure.unexpectedReply(to: operation) }
        return real
    }

    /// Sends the writes that no flush has stored, unless a lock on the file was lost.
    private func resendWrites(of handle: HandleID, through real: HandleID, _ link: Link) async throws(FileFailure) {
        try await dropStoredWrites(of: handle, link)
        state.withLock { $0.dropWritesUnderLostLocks(handle) }
        guard let file = state.withLock({ $0.files[handle] }), file.failure == nil else { return }
        for write in file.unflushed {
            let operation = FileOperation.write(handle: real, offset: write.offset)
            _ = try await link.node.perform(operation, session: link.session, payload: write.bytes(), within: .seconds(60))
        }
    }

    /// Gives the file a handle of the present session that has all its unflushed writes. Concurrent callers share one.
    func renewHandle(_ handle: HandleID, of object: InodeID, _ link: Link, _ operation: FileOperation) async throws(FileFailure) {
        guard let turn = await renewals.enter(.file(object)) else { throw Self.cancelled(operation) }
        defer { renewals.leave(turn) }
        let (file, isPresent) = state.withLock { ($0.files[handle], $0.isPresent(link)) }
        guard isPresent else { throw Self.cancelled(operation) }
        guard let file, file.generation < link.generation || file.needsRewrite else { return }
        if file.generation == link.generation, file.locks.isEmpty {
            // The node first ends the old handle's requests, so none of them is applied after the new handle's.
            do throws(FileFailure) { _ = try await call(.close(handle: file.real, abandon: true), nil, link, nil) } catch {
                guard !error.isTransient else { throw error }
            }
        }
        try await reopen(handle, link)
    }

    /// A lock that has lapsed is noted as lost.
    private func reclaimLocks(_ handle: HandleID, _ link: Link) async throws(FileFailure) {
        guard let file = state.withLock({ $0.files[handle] }) else { return }
        let owner = LockOwner(node: link.nodeID, session: link.session, owner: file.real.rawValue)
        state.withLock { $0.files[handle]?.lockOwners = file.lockOwners.keepingFirstAndLatest(MountStep.ownerLimit - 1) + [owner] }
        do throws(FileFailure) {
            for lock in file.locks {
                let step = MountStep.reclaimLock(file.real, lock.range, exclusive: lock.exclusive, former: file.lockOwners)
                _ = try await link.node.perform(.mount(step), session: link.session, payload: nil, within: .seconds(10))
            }
            state.withLock { $0.files[handle]?.lockOwners = [owner] }
        } catch {
            guard !error.isTransient else { throw error }
            state.withLock { $0.loseLocks(of: handle) }
        }
    }
}

extension SessionEndpoint.State {
    fileprivate mutating func didReopen(_ handle: HandleID, as real: HandleID, _ link: SessionEndpoint.Link) {
        // A successor may have reopened it meanwhile.
        guard files[handle]?.generation ?? .max <= link.generation else { return }
        files[handle]?.real = real
        files[handle]?.generation = link.generation
        files[handle]?.needsRewrite = false
    }

    fileprivate mutating func loseLocks(of handle: HandleID) {
        files[handle]?.hasLostLocks = true
        files[handle]?.locks = []
    }

    fileprivate mutating func addPredecessor(_ session: SessionPredecessor) {
        if !predecessors.contains(session) { predecessors = predecessors.keepingFirstAndLatest(MountStep.ownerLimit - 1) + [session] }
    }
}

extension Array {
    fileprivate func keepingFirstAndLatest(_ limit: Int) -> [Element] { Array(prefix(1) + dropFirst().suffix(limit - 1)) }
}

extension FileFailure {
    /// Another attempt, perhaps on another node, may succeed.
    var isTransient: Bool { [.unavailable, .timedOut, .overloaded].contains(code) || has(.sessionEnded) || has(.otherToken) }
}
