import FileAPI
import FileServer
import NFSProtocol
import Namespace
import Primitives

// Registered clients and their locks, as the leader of a file system's group and its machine keep them.

extension MemoryFiles {
    /// The server ends without a word: what it had open is gone, and what was not in the files.
    mutating func endServer() { handles = handles.filter { $0.value.node != node } }
}

extension MemoryFiles.Share {
    private func isSilent(_ number: UInt64, _ now: Instant) -> Bool { heard[number].map { $0 + NFSClientLimits.lease <= now } ?? true }

    mutating func perform(_ request: NFSClientRequest, of node: NodeID, now: Instant) throws(FileFailure) -> FileValue {
        func refused(_ code: FileFailure.Code) -> FileFailure {
            FileFailure(code, operation: request.word, object: "test", cause: "it is so")
        }
        func owner(_ name: NFSLockName) -> LockOwner { LockOwner(node: node, session: SessionID(name.client), owner: name.owner) }
        func telling(_ reply: NFSClientReply) -> FileValue {
            let untold = reservations.untold(among: clients).filter { $0.node == node }
            return .client(clients.hasDeniers ? .amongDeniers(reply, untold: untold.map(\.number)) : reply)
        }
        switch request {
        case .share(let share):
            while let other = reservations.obstacle(to: share, of: node, among: clients), isSilent(other.number, now) {
                clients.end(other.number)
                release([other])
            }
            if let failure = reservations.refusal(of: share, of: node, among: clients) { throw failure }
            reservations.apply(share)
            return .done
        case .forfeit(let number):
            guard let entry = clients.entry(number, of: node) else { throw refused(.badHandle) }
            for earlier in clients.past(of: entry) { delegations.releaseAll(of: earlier.number) }
            return .done
        case .register(let identity):
            guard let made = clients.register(identity, of: node, at: WallTime(nanoseconds: 0)) else { throw refused(.overloaded) }
            release(made.ended)
            heard[made.registration.number] = now
            return telling(.registered(made.registration))
        case .lock(let inode, let range, let exclusive, let name, let reclaim):
            guard let entry = clients.entry(name.client, of: node) else { throw refused(.badHandle) }
            guard namespace.contains(inode) else { throw refused(.stale) }
            if reclaim {
                let former = clients.predecessors(of: entry)
                func isFormer(_ held: LockOwner) -> Bool {
                    held == owner(name)
                        || name.isSameOwner(held.owner) && former.contains { $0.node == held.node && $0.session == held.session }
                }
                if locks.takeOver(inode, range, exclusive: exclusive, from: isFormer, to: owner(name)) { return .done }
                // One that the client had granted itself.
                guard delegations.isWritten(inode), !delegations.isWritten(inode, except: clients.own(name.client)),
                    locks.grant(inode, range, exclusive: exclusive, owner: owner(name))
                else { throw refused(.invalid) }
                return .done
            }
            try wait(for: inode, writes: exclusive, name.client, now)
            while let holder = locks.conflict(inode, range, exclusive: exclusive, owner: owner(name))?.owner {
                guard isSilent(holder.session.rawValue, now), let entry = clients.entry(holder.session.rawValue, of: holder.node) else {
                    throw refused(.wouldBlock)
                }
                clients.end(entry.number)
                release([entry])
            }
            guard locks.grant(inode, range, exclusive: exclusive, owner: owner(name)) else { throw refused(.overloaded) }
            return .done
        case .unlock(let inode, let range, let name):
            guard clients.entry(name.client, of: node) != nil else { throw refused(.badHandle) }
            _ = locks.release(inode, range, owner: owner(name))
            return .done
        case .testLock(let inode, let range, let exclusive, let name):
            try wait(for: inode, writes: false, name.client, now)
            let found = locks.conflict(inode, range, exclusive: exclusive, owner: owner(name))
            return .lock(
                found.flatMap { isSilent($0.owner.session.rawValue, now) ? nil : RangeLock(range: $0.range, exclusive: $0.exclusive) })
        case .complete(let number):
            guard let entry = clients.entry(number, of: node) else { throw refused(.badHandle) }
            release(clients.complete(entry))
            return .done
        case .end(let number):
            guard let entry = clients.entry(number, of: node) else { return .done }
            clients.end(number)
            release([entry])
            return .done
        case .renew(let numbers):
            let unknown = numbers.filter { clients.entry($0, of: node) == nil }
            for number in numbers where !unknown.contains(number) { heard[number] = now }
            return telling(.unknown(unknown))
        case .delegate(let inode, let name, let writes):
            guard clients.entry(name.client, of: node) != nil else { throw refused(.badHandle) }
            if !delegations.isHeld(inode) { wanted[inode] = nil }
            guard wanted[inode] == nil else { throw refused(.busy) }
            let held = HeldDelegation(inode: inode, name: name, node: node, granted: WallTime(nanoseconds: 0), writes: writes)
            guard delegations.grant(held) else { throw refused(.overloaded) }
            var attributes = try namespace.tree.file(inode)
            if let bytes = content[inode] { attributes.size = UInt64(bytes.count) }
            return .attributes(attributes)
        case .giveBack(let inode, let name):
            delegations.giveBack(inode, name)
            if !delegations.isHeld(inode) { wanted[inode] = nil }
            return .done
        case .recalls(let after):
            let files = wanted.filter { $0.value > after }.keys.sorted()
            let held = files.flatMap { inode in delegations.holders(of: inode).filter { $0.node == node } }
            return .client(
                .recalls(
                    NFSRecalls(wanted: held.map { NFSRecalls.Wanted(inode: $0.inode, name: $0.name) }, last: max(after, tellings))))
        case .delegations:
            return .client(.delegations(delegations.all.map { NFSDelegationStatus(held: $0, isWanted: wanted[$0.inode] != nil) }))
        case .list:
            return .client(
                .list(
                    clients.entries.map { NFSClientStatus(entry: $0, leaseLeft: .zero) },
                    locks.all.map { NFSLockStatus(inode: $0.inode, lock: $0.lock) }))
        }
    }

    private mutating func release(_ ended: [NFSClientEntry]) {
        for entry in ended {
            locks.releaseAll(node: entry.node, session: entry.session)
            delegations.releaseAll(of: entry.number)
            reservations.releaseAll(of: entry.number)
        }
    }

    // MARK: Delegations

    mutating func wait(for change: NamespaceOperation, _ asker: UInt64?, _ now: Instant) throws(FileFailure) {
        let own = asker.map { clients.own($0) } ?? []
        if let inode = delegations.inTheWay(of: change, by: own, in: namespace.tree) { try wait(for: inode, writes: true, asker, now) }
    }

    /// Refuses what would break a delegation that is not the asker's; a silent client's ends with all that it has.
    mutating func wait(for inode: InodeID, writes: Bool, _ asker: UInt64?, _ now: Instant) throws(FileFailure) {
        let own = asker.map { clients.own($0) } ?? []
        func isInTheWay() -> Bool { writes ? delegations.isHeld(inode, except: own) : delegations.isWritten(inode, except: own) }
        guard isInTheWay() else { return }
        for holder in Array(delegations.holders(of: inode)) where isSilent(holder.name.client, now) {
            if let entry = clients.entry(holder.name.client, of: holder.node) {
                clients.end(entry.number)
                release([entry])
            }
        }
        guard isInTheWay() else { return }
        tellings += 1
        wanted[inode] = tellings
        throw .delegated(inode)
    }
}

extension NFSClientRequest {
    var word: String {
        switch self {
        case .register: "register"
        case .lock: "lock"
        case .unlock: "unlock"
        case .testLock: "test_lock"
        case .complete: "complete"
        case .end: "end"
        case .renew: "renew"
        case .list: "list"
        case .delegate: "delegate"
        case .giveBack: "give_back"
        case .recalls: "recalls"
        case .delegations: "delegations"
        case .forfeit: "forfeit"
        case .share(.tell): "tell"
        case .share(.stopTelling): "stop_telling"
        case .share(.requireTold): "require_told"
        case .share(.reserve): "reserve"
        case .share(.release): "release"
        case .share(.test): "test_share"
        }
    }
}
