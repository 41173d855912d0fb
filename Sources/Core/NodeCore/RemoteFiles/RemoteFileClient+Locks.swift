import Catalog
import FileAPI
import FileServer
import Primitives

// Locks of a session of a network file system. The leader releases them when their lease expires, which the session cannot notice
// during a partition. Each request on a locked file therefore names one of its lock owners, and fails unless that owner still has a lock.
// A session loses all its locks at once, so one owner is enough.
extension RemoteFileClient {
    mutating func openLockOwner(_ inode: InodeID, _ session: SessionContext, _ node: inout NodeServices) -> FileValue {
        var handle = NFSHandle(
            id: node.identifiers.makeHandle(), path: FilePath(base: inode, components: []), mode: .read, inode: inode, size: 0)
        handle.isUnverified = true
        _ = clients.update(session.id) { $0.insert(handle) }
        var attributes = node.emptyAttributes
        attributes.inode = inode
        return .opened(handle.id, attributes)
    }

    mutating func lock(
        _ handle: HandleID, _ range: LockRange, exclusive: Bool, wait: Bool, _ session: SessionContext, _ operation: FileOperation,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        let open = try openHandle(handle, session, operation)
        _ = clients.update(session.id) { $0.holdsLocks = true }
        // A waiting lock polls, as NFS clients do (RFC 8881 §9.6): after 0.1 s, then less often. Each attempt is a change of its own.
        let attempt = progress.remote.lockAttempt
        var requests: [FileRequest] = [.lock(open.inode, range: range, exclusive: exclusive, owner: handle.rawValue)]
        // A mount needs the size under the lock, and would otherwise spend another round trip on it.
        if session.options.keepsNumbers { requests.append(.getAttributes(open.inode)) }
        if open.isUnverified { requests.insert(.open(open.inode, write: false), at: 0) }
        var results = try compound(Step(.call, attempt: attempt), requests, session, change: true, &node, &progress).results[...]
        // Only that open answers with attributes first. The flag may have changed since the compound was sent.
        if case .attributes? = results.first {
            results.removeFirst()
            updateHandle(session.id, handle) { $0.isUnverified = false }
        }
        if case .failed(let failure)? = results.first {
            guard wait, failure.code == .wouldBlock else { throw .failure(failure.about(operation)) }
            let pause = Duration.milliseconds(100 * min(attempt, 10))
            try node.backOff(Step(.wait, attempt: attempt), for: pause, &progress)
            progress.remote.retryLock()
            return try lock(handle, range, exclusive: exclusive, wait: wait, session, operation, &node, &progress)
        }
        noteLock(range, of: handle, on: open.inode, session.id, &node)
        if case .attributes(let attributes)? = results.last, session.options.keepsNumbers { return .attributes(attributes) }
        return .done
    }

    mutating func reclaimLock(
        _ handle: HandleID, _ range: LockRange, exclusive: Bool, former: [LockOwner], _ session: SessionContext, _ operation: FileOperation,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        guard former.allSatisfy({ session.options.maySucceed($0.session) && !$0.session.isNFSClient }) else {
            throw .refusal(.permissionDenied, operation, "another token holds the lock")
        }
        let inode = try openHandle(handle, session, operation).inode
        if node.settings.mutant == .lockNotReclaimed { return .done }
        _ = clients.update(session.id) { $0.holdsLocks = true }
        let request = FileRequest.reclaimLock(inode, range: range, exclusive: exclusive, owner: handle.rawValue, former: former)
        _ = try compoundOrFail(Step(.call), [request], session, operation, change: true, &node, &progress)
        noteLock(range, of: handle, on: inode, session.id, &node)
        return .done
    }

    private mutating func noteLock(
        _ range: LockRange, of handle: HandleID, on inode: InodeID, _ session: SessionID, _ node: inout NodeServices
    ) {
        // Only the ranges matter here. Recorded as shared, they never conflict.
        let owner = lockOwner(handle, session, node)
        _ = clients.update(session) { $0.locks.grant(inode, range, exclusive: false, owner: owner) }
        // The new holder must see what the last one wrote.
        dropReads(session, inode, &node)
    }

    mutating func unlock(
        _ handle: HandleID, _ range: LockRange, _ session: SessionContext, _ operation: FileOperation, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        let inode = try openHandle(handle, session, operation).inode
        if !progress.hasBegun(Step(.call)) {
            // Changes made under the lock must reach the file before its next holder does.
            try awaitChange(of: inode, session, &node)
            try awaitWrites(to: inode, session, &node)
        }
        // This runs again with the reply, which also covers a lock that was granted while the request was in flight.
        forgetLock(range, of: handle, on: inode, session.id, node)
        _ = try compoundOrFail(
            Step(.call), [.unlock(inode, range: range, owner: handle.rawValue)], session, operation, change: true, &node, &progress)
        return .done
    }

    mutating func forgetLock(_ range: LockRange, of handle: HandleID, on inode: InodeID, _ session: SessionID, _ node: NodeServices) {
        guard !range.isEmpty, withClient(session, { $0.locks.count }) ?? 0 > 0 else { return }
        let owner = lockOwner(handle, session, node)
        _ = clients.update(session) { $0.locks.release(inode, range, owner: owner) }
    }

    private func lockOwner(_ handle: HandleID, _ session: SessionID, _ node: NodeServices) -> LockOwner {
        LockOwner(node: node.settings.id, session: session, owner: handle.rawValue)
    }

    /// The lock on which a compound depends; nil if the session has none on its file.
    func fence(for requests: [FileRequest], _ session: SessionID) -> LockFence? {
        let request = requests.first { if case .lock = $0 { true } else { false } } ?? requests.last
        guard let inode = request?.fencedFile, let lock = withClient(session, { $0.locks.locks(on: inode).first }) else { return nil }
        return LockFence(inode: inode, owner: lock.owner)
    }

    /// Whether the session itself has released the lock since it sent the fence.
    func hasReleased(_ fence: LockFence?) -> Bool {
        guard let fence else { return false }
        return withClient(fence.owner.session) { fence.holds(in: $0.locks) } == false
    }

    /// Runs every second. Renews the leases of the sessions with locks at their leaders, and returns those for this node.
    func renewLocks(_ node: inout NodeServices) -> [SessionLease] {
        guard node.now.nanoseconds / 1_000_000_000 % 5 == 0 else { return [] }
        var byGroup = OrderedTable<GroupID, [SessionID]>()
        for id in clients.keys(where: { $0.holdsLocks }) {
            if let group = node.sessions.with(id, { $0.group }) { byGroup[group] = (byGroup[group] ?? []) + [id] }
        }
        var local: [SessionLease] = []
        for (group, ids) in byGroup {
            let lease = SessionLease(group: group, sessions: ids)
            // An idle node without a replica does not learn of a new leader, so it renews at every voter.
            for peer in node.groups[group]?.leader.map({ [$0] }) ?? node.knownVoters(of: group) {
                if peer == node.settings.id {
                    local.append(lease)
                } else {
                    node.send(.call(CallID(0), .renew([lease])), to: peer, about: nil)
                }
            }
        }
        return local
    }
}

extension FileRequest {
    fileprivate var fencedFile: InodeID? {
        switch self {
        case .read(let inode, _, _), .extents(let inode, _, _), .commit(let inode, _, _), .zeroRange(let inode, _, _, _),
            .copyRange(_, let inode, _), .lock(let inode, _, _, _):
            inode
        case .setAttributes(let inode, let changes): changes.size == nil ? nil : inode
        default: nil
        }
    }
}
