import Catalog
import FileAPI
import FileServer
import Primitives

// Clients of NFS servers at the leader of their file system. Their locks outlive the server's sessions, and end only where they are
// silent and somebody else asks for what they hold (courtesy, RFC 8881 §8.4.3), or after a day.

extension NodeState {
    /// A new leader gives each client a whole lease.
    mutating func leaseClients(of group: GroupID) {
        let clients = groups.with(group) { $0.machine.files?.nfsClients.entries ?? [] } ?? []
        for client in clients { server.leases.renew(ServerSessionKey(group: group, node: client.node, session: client.session), now: now) }
    }

    func leaseLeft(_ key: ServerSessionKey) -> Duration {
        guard let renewed = server.leases.lastRenewal(key) else { return .zero }
        let holds = groups.with(key.group) { $0.machine.files?.delegations.isHolder(key.session.rawValue) == true } ?? false
        return max(.zero, (holds ? NFSClientLimits.delegationLease : NFSClientLimits.lease) - (now - renewed))
    }

    private func isSilent(_ owner: LockOwner, _ group: GroupID) -> Bool {
        owner.session.isNFSClient
            && leaseLeft(ServerSessionKey(group: group, node: owner.node, session: owner.session)) == .zero
    }

    /// What stands in the way of a lock; what a silent client holds does not.
    func lockInTheWay(_ group: GroupID, _ inode: InodeID, _ range: LockRange, exclusive: Bool, _ owner: LockOwner) -> HeldLock? {
        let found = groups.with(group) { $0.machine.files?.locks.conflict(inode, range, exclusive: exclusive, owner: owner) } ?? nil
        return found.flatMap { isSilent($0.owner, group) ? nil : $0 }
    }

    /// Ends the silent clients that hold what is asked for, one after the other; more than eight wait for the next attempt.
    mutating func endSilentHolders(
        _ group: GroupID, _ inode: InodeID, _ range: LockRange, exclusive: Bool, _ owner: LockOwner, _ number: Int,
        _ progress: inout RequestProgress
    ) throws(Interrupt) {
        try endSilentHolders(group, number, &progress) { $0.locks.conflict(inode, range, exclusive: exclusive, owner: owner)?.owner }
    }

    /// `next`: who is in the way.
    private mutating func endSilentHolders(
        _ group: GroupID, _ number: Int, _ progress: inout RequestProgress, next: (FilesMachine) -> LockOwner?
    ) throws(Interrupt) {
        for round in 0..<8 {
            let place = Step(.propose, number, in: .expiredHolders, attempt: round)
            var silent: LockOwner?
            if !progress.hasBegun(place) {
                guard !progress.hasBegun(Step(.propose, number)) else { return }
                guard let holder = groups.with(group, { $0.machine.files.flatMap(next) }) ?? nil, isSilent(holder, group) else { return }
                // From now on it is told that it is gone: a renewal that came behind this would be believed, and its locks granted
                // to another.
                let key = ServerSessionKey(group: group, node: holder.node, session: holder.session)
                server.leases.revoke(key, now: now)
                silent = holder
            }
            _ = try step(place, &progress) { [silent] node, token in
                let holder = silent!
                let envelope = FilesCommand(stamp: nil, at: node.civil, body: .endSession(holder.node, holder.session)).xdrBytes
                node.call(group, .propose(envelope: envelope), fixed: node.settings.id, token: token)
            }
        }
    }

    mutating func serveClient(_ request: NFSClientRequest, _ number: Int, _ session: ServedSession, _ progress: inout RequestProgress)
        throws(Interrupt) -> FileResult
    {
        func key(_ number: UInt64) -> ServerSessionKey {
            ServerSessionKey(group: session.group, node: session.node, session: SessionID(number))
        }
        switch request {
        case .register:
            let result = try proposeServed(.client(session.node, request), number, session, &progress)
            guard case .client(.registered(let registration)) = result else { return result }
            server.leases.renew(key(registration.number), now: now)
            return tellingOfDeniers(.registered(registration), session)
        case .share(let share): return try serveShare(share, number, session, &progress)
        case .lock(let inode, let range, let exclusive, let name, reclaim: false):
            let owner = LockOwner(node: session.node, session: SessionID(name.client), owner: name.owner)
            try endSilentHolders(session.group, inode, range, exclusive: exclusive, owner, number, &progress)
            return try proposeServed(.client(session.node, request), number, session, &progress)
        case .lock, .unlock, .complete, .end, .giveBack, .forfeit:
            return try proposeServed(.client(session.node, request), number, session, &progress)
        case .testLock(let inode, let range, let exclusive, let name):
            let owner = LockOwner(node: session.node, session: SessionID(name.client), owner: name.owner)
            let found = lockInTheWay(session.group, inode, range, exclusive: exclusive, owner)
            return .lock(found.map { RangeLock(range: $0.range, exclusive: $0.exclusive) })
        case .renew(let numbers):
            let known = groups.with(session.group) { $0.machine.files?.nfsClients } ?? nil
            var unknown: [UInt64] = []
            for number in numbers {
                guard known?.entry(number, of: session.node) != nil, server.leases.revokedAt(key(number)) == nil else {
                    unknown.append(number)
                    continue
                }
                server.leases.renew(key(number), now: now)
            }
            return tellingOfDeniers(.unknown(unknown), session)
        case .delegate(let inode, let name, let writes):
            let wanted = HeldDelegation(inode: inode, name: name, node: session.node, granted: civil, writes: writes)
            return try serveDelegate(wanted, request, number, session, &progress)
        case .recalls(let after): return try serveRecalls(after: after, session, &progress)
        case .delegations: return .client(.delegations(delegations(of: session.group)))
        case .list:
            let files = groups.with(session.group) { $0.machine.files } ?? nil
            let clients = (files?.nfsClients.entries ?? []).map { entry in
                let key = ServerSessionKey(group: session.group, node: entry.node, session: entry.session)
                return NFSClientStatus(entry: entry, leaseLeft: leaseLeft(key))
            }
            let locks = (files?.locks.all ?? []).map { NFSLockStatus(inode: $0.inode, lock: $0.lock) }
            return .client(.list(clients, locks))
        }
    }

    // MARK: Share reservations

    /// So servers learn that their clients' opens are to be told, and without it that they need not be any more.
    private func tellingOfDeniers(_ reply: NFSClientReply, _ session: ServedSession) -> FileResult {
        guard let files = groups.with(session.group, { $0.machine.files }) ?? nil, files.nfsClients.hasDeniers,
            speaks(Message.sharingVersion, with: session.node), supports(.shareReservations)
        else { return .client(reply) }
        let untold = files.shares.untold(among: files.nfsClients).filter { $0.node == session.node }
        return .client(.amongDeniers(reply, untold: untold.map(\.number)))
    }

    /// What is refused is no entry of the log: clients ask again and again.
    private mutating func serveShare(_ request: ShareRequest, _ number: Int, _ session: ServedSession, _ progress: inout RequestProgress)
        throws(Interrupt) -> FileResult
    {
        try endSilentHolders(session.group, number, &progress) { files in
            files.shares.obstacle(to: request, of: session.node, among: files.nfsClients).map {
                LockOwner(node: $0.node, session: $0.session, owner: 0)
            }
        }
        if !progress.hasBegun(Step(.propose, number)) {
            let files = groups.with(session.group) { $0.machine.files } ?? nil
            if let files, let failure = files.shares.refusal(of: request, of: session.node, among: files.nfsClients) {
                throw .failure(failure)
            }
        }
        return request.isChange ? try proposeServed(.client(session.node, .share(request)), number, session, &progress) : .done
    }
}
