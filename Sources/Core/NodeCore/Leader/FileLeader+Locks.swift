import FileAPI
import FileServer
import Primitives

// Locks, share reservations and registrations of NFS clients. Their locks outlive the server's sessions. A silent client loses them only to
// a conflicting request (courtesy, RFC 8881 §8.4.3), or after a day.
extension FileLeader {
    /// A new leader gives each client a full lease.
    mutating func leaseClients(of group: GroupID, _ node: NodeServices) {
        let clients = node.groups.with(group) { $0.machine.files?.nfsClients.entries ?? [] } ?? []
        for client in clients {
            leases.renew(ServerSessionKey(group: group, node: client.node, session: client.session), now: node.now)
        }
    }

    func leaseLeft(_ key: ServerSessionKey, _ node: NodeServices) -> Duration {
        guard let renewed = leases.lastRenewal(key) else { return .zero }
        let holds = node.groups.with(key.group) { $0.machine.files?.delegations.isHolder(key.session.rawValue) == true } ?? false
        return max(.zero, (holds ? NFSClientLimits.delegationLease : NFSClientLimits.lease) - (node.now - renewed))
    }

    private func isSilent(_ owner: LockOwner, _ group: GroupID, _ node: NodeServices) -> Bool {
        owner.session.isNFSClient
            && leaseLeft(ServerSessionKey(group: group, node: owner.node, session: owner.session), node) == .zero
    }

    /// The lock that conflicts with the requested one. Locks of silent clients do not count.
    func conflictingLock(_ group: GroupID, _ inode: InodeID, _ range: LockRange, exclusive: Bool, _ owner: LockOwner, _ node: NodeServices)
        -> HeldLock?
    {
        let found = node.groups.with(group) { $0.machine.files?.locks.conflict(inode, range, exclusive: exclusive, owner: owner) } ?? nil
        return found.flatMap { isSilent($0.owner, group, node) ? nil : $0 }
    }

    /// Expires the silent clients with conflicting locks, one at a time. Any beyond eight are left to the next attempt.
    private mutating func endSilentHolders(
        _ group: GroupID, _ inode: InodeID, _ range: LockRange, exclusive: Bool, _ owner: LockOwner, _ number: Int,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        try endSilentHolders(group, number, &node, &progress) { $0.locks.conflict(inode, range, exclusive: exclusive, owner: owner)?.owner }
    }

    /// `next` returns the next conflicting owner.
    private mutating func endSilentHolders(
        _ group: GroupID, _ number: Int, _ node: inout NodeServices, _ progress: inout RequestProgress, next: (FilesMachine) -> LockOwner?
    ) throws(Interrupt) {
        for round in 0..<8 {
            let place = Step(.propose, number, in: .expiredHolders, attempt: round)
            var silent: LockOwner?
            if !progress.hasBegun(place) {
                guard !progress.hasBegun(Step(.propose, number)) else { return }
                guard let holder = node.groups.with(group, { $0.machine.files.flatMap(next) }) ?? nil, isSilent(holder, group, node) else {
                    return
                }
                // Renewals are rejected from now on. Otherwise a later one would succeed although the client's locks go to another.
                let key = ServerSessionKey(group: group, node: holder.node, session: holder.session)
                leases.revoke(key, now: node.now)
                silent = holder
            }
            _ = try node.step(place, &progress) { [silent] node, token in
                let holder = silent!
                let envelope = FilesCommand(stamp: nil, at: node.wallTime, body: .endSession(holder.node, holder.session)).xdrBytes
                node.call(group, .propose(envelope: envelope), fixed: node.settings.id, token: token)
            }
        }
    }

    mutating func serveClient(
        _ request: NFSClientRequest, _ number: Int, _ session: ServedSession, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileResult {
        func key(_ number: UInt64) -> ServerSessionKey {
            ServerSessionKey(group: session.group, node: session.node, session: SessionID(number))
        }
        switch request {
        case .register:
            let result = try proposeServed(.client(session.node, request), number, session, &node, &progress)
            guard case .client(.registered(let registration)) = result else { return result }
            leases.renew(key(registration.number), now: node.now)
            return withShareDenials(.registered(registration), session, node)
        case .share(let share): return try serveShare(share, number, session, &node, &progress)
        case .lock(let inode, let range, let exclusive, let name, reclaim: false):
            let owner = LockOwner(node: session.node, session: SessionID(name.client), owner: name.owner)
            try endSilentHolders(session.group, inode, range, exclusive: exclusive, owner, number, &node, &progress)
            return try proposeServed(.client(session.node, request), number, session, &node, &progress)
        case .lock, .unlock, .complete, .end, .giveBack, .forfeit:
            return try proposeServed(.client(session.node, request), number, session, &node, &progress)
        case .testLock(let inode, let range, let exclusive, let name):
            let owner = LockOwner(node: session.node, session: SessionID(name.client), owner: name.owner)
            let found = conflictingLock(session.group, inode, range, exclusive: exclusive, owner, node)
            return .lock(found.map { RangeLock(range: $0.range, exclusive: $0.exclusive) })
        case .renew(let numbers):
            let known = node.groups.with(session.group) { $0.machine.files?.nfsClients } ?? nil
            var unknown: [UInt64] = []
            for number in numbers {
                guard known?.entry(number, of: session.node) != nil, leases.revokedAt(key(number)) == nil else {
                    unknown.append(number)
                    continue
                }
                leases.renew(key(number), now: node.now)
            }
            return withShareDenials(.unknown(unknown), session, node)
        case .delegate(let inode, let name, let writes):
            let wanted = HeldDelegation(inode: inode, name: name, node: session.node, granted: node.wallTime, writes: writes)
            return try serveDelegate(wanted, request, number, session, &node, &progress)
        case .recalls(let after): return try serveRecalls(after: after, session, &node, &progress)
        case .delegations: return .client(.delegations(delegations(of: session.group, node)))
        case .list:
            let files = node.groups.files(of: session.group)
            let clients = (files?.nfsClients.entries ?? []).map { entry in
                let key = ServerSessionKey(group: session.group, node: entry.node, session: entry.session)
                return NFSClientStatus(entry: entry, leaseLeft: leaseLeft(key, node))
            }
            let locks = (files?.locks.all ?? []).map { NFSLockStatus(inode: $0.inode, lock: $0.lock) }
            return .client(.list(clients, locks))
        }
    }

    // MARK: Share reservations

    /// While any client denies access, the reply instructs servers to report their clients' opens. A plain reply lets them stop.
    private func withShareDenials(_ reply: NFSClientReply, _ session: ServedSession, _ node: NodeServices) -> FileResult {
        guard let files = node.groups.files(of: session.group), files.nfsClients.hasDeniers else { return .client(reply) }
        let untold = files.shares.untold(among: files.nfsClients).filter { $0.node == session.node }
        return .client(.amongDeniers(reply, untold: untold.map(\.number)))
    }

    /// A refused request adds no log entry, because clients poll.
    private mutating func serveShare(
        _ request: ShareRequest, _ number: Int, _ session: ServedSession, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileResult {
        try endSilentHolders(session.group, number, &node, &progress) { files in
            files.shares.obstacle(to: request, of: session.node, among: files.nfsClients).map {
                LockOwner(node: $0.node, session: $0.session, owner: 0)
            }
        }
        if !progress.hasBegun(Step(.propose, number)) {
            let files = node.groups.files(of: session.group)
            if let files, let failure = files.shares.refusal(of: request, of: session.node, among: files.nfsClients) {
                throw .failure(failure)
            }
        }
        return request.isChange ? try proposeServed(.client(session.node, .share(request)), number, session, &node, &progress) : .done
    }

    mutating func serveLock(
        _ request: FileRequest, _ number: Int, _ session: ServedSession, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileResult {
        let key = ServerSessionKey(group: session.group, node: session.node, session: session.id)
        leases.renew(key, now: node.now)
        switch request {
        case .lock(let inode, let range, let exclusive, let owner):
            let holder = LockOwner(node: session.node, session: session.id, owner: owner)
            try endSilentHolders(session.group, inode, range, exclusive: exclusive, holder, number, &node, &progress)
            return try proposeServed(.lock(inode, range, exclusive: exclusive, holder), number, session, &node, &progress)
        case .reclaimLock(let inode, let range, let exclusive, let owner, let former):
            let holder = LockOwner(node: session.node, session: session.id, owner: owner)
            return try proposeServed(
                .reclaimLock(inode, range, exclusive: exclusive, holder, former: former), number, session, &node, &progress)
        case .unlock(let inode, let range, let owner):
            let holder = LockOwner(node: session.node, session: session.id, owner: owner)
            return try proposeServed(.unlock(inode, range, holder), number, session, &node, &progress)
        case .endSession:
            stages.drop(key, into: &node.effects)
            leases.release(key)
            return try proposeServed(.endSession(session.node, session.id), number, session, &node, &progress)
        default: preconditionFailure("no lock request: \(request)")
        }
    }
}
