package import Primitives

/// Who holds a lock for a client of an NFS server.
package struct NFSLockName: Hashable, Sendable {
    /// The registration; 0 is nobody's.
    package var client: UInt64
    /// In the upper half what the owner's name comes to, by which it is known after a restart of the server (docs/formats/nfs.md);
    /// below, a number of the server's for these locks.
    package var owner: UInt64
    package init(client: UInt64, owner: UInt64) {
        self.client = client
        self.owner = owner
    }

    package func isSameOwner(_ other: UInt64) -> Bool { owner >> 32 == other >> 32 }
}

/// What an NFS server asks of a file system for its clients, so that what they have outlives it
/// (docs/internals/nfs-server.md#registrations-and-reclaim).
package enum NFSClientRequest: Hashable, Sendable {
    case register(NFSClientIdentity)
    /// `reclaim`: the owner has held it under an earlier registration; it is taken over, or this fails (`invalid`).
    case lock(InodeID, LockRange, exclusive: Bool, NFSLockName, reclaim: Bool)
    case unlock(InodeID, LockRange, NFSLockName)
    /// What stands in the way of such a lock.
    case testLock(InodeID, LockRange, exclusive: Bool, NFSLockName)
    /// Nothing more will be reclaimed.
    case complete(UInt64)
    /// The registration ends with all its locks.
    case end(UInt64)
    /// The clients are alive. Answered with those that are not registered any more. Costs no entry of the log.
    case renew([UInt64])
    /// All clients and all locks, for those who look.
    case list
    /// A delegation of a file, answered with its attributes as of the grant.
    case delegate(InodeID, NFSDelegationName, writes: Bool)
    case giveBack(InodeID, NFSDelegationName)
    /// Which delegations of the server's clients are wanted back, of those that were asked for behind this number (`NFSRecalls.last`).
    /// Answered when there are some, or with none after a few seconds.
    case recalls(after: UInt64)
    /// All delegations, for those who look.
    case delegations
    /// The client relies no more on the delegations of its earlier registrations. For those of 4.0, which never say `complete`.
    case forfeit(UInt64)
    case share(ShareRequest)

    package var isChange: Bool {
        switch self {
        case .register, .lock, .unlock, .complete, .end, .delegate, .giveBack, .forfeit: true
        case .testLock, .renew, .list, .recalls, .delegations: false
        case .share(let request): request.isChange
        }
    }
}

/// Delegations that are wanted back.
package struct NFSRecalls: Hashable, Sendable {
    package struct Wanted: Hashable, Sendable {
        package var inode: InodeID
        package var name: NFSDelegationName
        package init(inode: InodeID, name: NFSDelegationName) {
            self.inode = inode
            self.name = name
        }
    }

    package var wanted: [Wanted]
    /// Grows, also with another leader.
    package var last: UInt64
    package init(wanted: [Wanted], last: UInt64) {
        self.wanted = wanted
        self.last = last
    }
}

package enum NFSClientReply: Hashable, Sendable {
    case registered(NFSRegistration)
    case unknown([UInt64])
    case list([NFSClientStatus], [NFSLockStatus])
    case recalls(NFSRecalls)
    case delegations([NFSDelegationStatus])
    /// Around `registered` and `unknown`, where a client of the file system denies others their opens. `untold`: the server's
    /// registrations that are to tell theirs.
    indirect case amongDeniers(NFSClientReply, untold: [UInt64])
}

/// A delegation as others see it.
package struct NFSDelegationStatus: Hashable, Sendable {
    package var held: HeldDelegation
    /// Somebody waits for it.
    package var isWanted: Bool
    package init(held: HeldDelegation, isWanted: Bool) {
        self.held = held
        self.isWanted = isWanted
    }
}

/// A registered client as others see it.
package struct NFSClientStatus: Hashable, Sendable {
    package var entry: NFSClientEntry
    /// Until whoever asks may have what it holds; zero once that is so.
    package var leaseLeft: Duration
    package init(entry: NFSClientEntry, leaseLeft: Duration) {
        self.entry = entry
        self.leaseLeft = leaseLeft
    }
}

/// A held lock, of anybody.
package struct NFSLockStatus: Hashable, Sendable {
    package var inode: InodeID
    package var lock: HeldLock
    package init(inode: InodeID, lock: HeldLock) {
        self.inode = inode
        self.lock = lock
    }
}

extension NFSLockName: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(client)
        writer.write(owner)
    }
    package init(from reader: inout XDRReader) throws(XDRError) { self.init(client: try reader.uint64(), owner: try reader.uint64()) }
}

extension NFSClientRequest: XDRCodable {
    /// Registrations told as alive at once.
    private static var renewLimit: Int { NFSClientLimits.clients }

    package func encode(to writer: inout XDRWriter) {
        switch self {
        case .register(let identity):
            writer.write(UInt32(1))
            writer.write(identity)
        case .lock(let inode, let range, let exclusive, let name, let reclaim):
            writer.write(UInt32(2))
            writer.write(inode)
            writer.write(range)
            writer.write(exclusive)
            writer.write(name)
            writer.write(reclaim)
        case .unlock(let inode, let range, let name):
            writer.write(UInt32(3))
            writer.write(inode)
            writer.write(range)
            writer.write(name)
        case .testLock(let inode, let range, let exclusive, let name):
            writer.write(UInt32(4))
            writer.write(inode)
            writer.write(range)
            writer.write(exclusive)
            writer.write(name)
        case .complete(let number):
            writer.write(UInt32(5))
            writer.write(number)
        case .end(let number):
            writer.write(UInt32(6))
            writer.write(number)
        case .renew(let numbers):
            writer.write(UInt32(7))
            writer.write(numbers: numbers)
        case .list: writer.write(UInt32(8))
        case .delegate(let inode, let name, let writes):
            writer.write(UInt32(writes ? 13 : 9))
            writer.write(inode)
            writer.write(name)
        case .giveBack(let inode, let name):
            writer.write(UInt32(10))
            writer.write(inode)
            writer.write(name)
        case .recalls(let after):
            writer.write(UInt32(11))
            writer.write(after)
        case .delegations: writer.write(UInt32(12))
        case .forfeit(let number):
            writer.write(UInt32(14))
            writer.write(number)
        case .share(let request):
            writer.write(UInt32(15))
            writer.write(request)
        }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        switch try reader.uint32() {
        case 1: self = .register(try reader.value())
        case 2:
            self = .lock(
                try reader.value(), try reader.value(), exclusive: try reader.bool(), try reader.value(), reclaim: try reader.bool())
        case 3: self = .unlock(try reader.value(), try reader.value(), try reader.value())
        case 4: self = .testLock(try reader.value(), try reader.value(), exclusive: try reader.bool(), try reader.value())
        case 5: self = .complete(try reader.uint64())
        case 6: self = .end(try reader.uint64())
        case 7: self = .renew(try reader.numbers(limit: Self.renewLimit))
        case 8: self = .list
        case 9: self = .delegate(try reader.value(), try reader.value(), writes: false)
        case 10: self = .giveBack(try reader.value(), try reader.value())
        case 11: self = .recalls(after: try reader.uint64())
        case 12: self = .delegations
        case 13: self = .delegate(try reader.value(), try reader.value(), writes: true)
        case 14: self = .forfeit(try reader.uint64())
        case 15: self = .share(try reader.value())
        case let other: throw .badValue(what: "request of an NFS client", value: UInt64(other))
        }
    }
}

extension NFSClientReply: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        switch self {
        case .registered(let registration):
            writer.write(UInt32(1))
            writer.write(registration)
        case .unknown(let numbers):
            writer.write(UInt32(2))
            writer.write(numbers: numbers)
        case .list(let clients, let locks):
            writer.write(UInt32(3))
            writer.write(UInt32(clients.count))
            for client in clients {
                writer.write(client.entry)
                writer.write(client.leaseLeft.inNanoseconds)
            }
            writer.write(UInt32(locks.count))
            for lock in locks {
                writer.write(lock.inode)
                writer.write(lock.lock)
            }
        case .recalls(let recalls):
            writer.write(UInt32(4))
            writer.write(UInt32(recalls.wanted.count))
            for wanted in recalls.wanted {
                writer.write(wanted.inode)
                writer.write(wanted.name)
            }
            writer.write(recalls.last)
        case .delegations(let delegations):
            writer.write(UInt32(5))
            writer.write(UInt32(delegations.count))
            for delegation in delegations {
                writer.write(delegation.held)
                writer.write(UInt32((delegation.isWanted ? 1 : 0) | (delegation.held.writes ? 2 : 0)))
            }
        case .amongDeniers(let reply, let untold):
            writer.write(UInt32(6))
            writer.write(reply)
            writer.write(numbers: untold)
        }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        switch try reader.uint32() {
        case 1: self = .registered(try reader.value())
        case 2: self = .unknown(try reader.numbers(limit: NFSClientLimits.clients))
        case 3:
            var clients: [NFSClientStatus] = []
            for _ in 0..<(try reader.count(limit: NFSClientLimits.clients)) {
                clients.append(NFSClientStatus(entry: try reader.value(), leaseLeft: .nanoseconds(try reader.int64())))
            }
            var locks: [NFSLockStatus] = []
            for _ in 0..<(try reader.count(limit: LockTable.capacity)) {
                locks.append(NFSLockStatus(inode: try reader.value(), lock: try reader.value()))
            }
            self = .list(clients, locks)
        case 4:
            var wanted: [NFSRecalls.Wanted] = []
            for _ in 0..<(try reader.count(limit: NFSClientLimits.delegations, minimumSize: 24)) {
                wanted.append(NFSRecalls.Wanted(inode: try reader.value(), name: try reader.value()))
            }
            self = .recalls(NFSRecalls(wanted: wanted, last: try reader.uint64()))
        case 5:
            var delegations: [NFSDelegationStatus] = []
            for _ in 0..<(try reader.count(limit: NFSClientLimits.delegations, minimumSize: 44)) {
                var held: HeldDelegation = try reader.value()
                let flags = try reader.uint32()
                guard flags <= 3 else { throw .badValue(what: "flags of a delegation", value: UInt64(flags)) }
                held.writes = flags & 2 != 0
                delegations.append(NFSDelegationStatus(held: held, isWanted: flags & 1 != 0))
            }
            self = .delegations(delegations)
        case 6:
            let reply: NFSClientReply
            switch try reader.uint32() {
            case 1: reply = .registered(try reader.value())
            case 2: reply = .unknown(try reader.numbers(limit: NFSClientLimits.clients))
            case let other: throw .badValue(what: "reply among clients that deny", value: UInt64(other))
            }
            self = .amongDeniers(reply, untold: try reader.numbers(limit: NFSClientLimits.clients))
        case let other: throw .badValue(what: "reply to an NFS client", value: UInt64(other))
        }
    }
}

extension XDRWriter {
    package mutating func write(numbers: [UInt64]) {
        write(UInt32(numbers.count))
        for number in numbers { write(number) }
    }
}

extension XDRReader {
    package mutating func numbers(limit: Int) throws(XDRError) -> [UInt64] {
        var numbers: [UInt64] = []
        for _ in 0..<(try count(limit: limit, minimumSize: 8)) { numbers.append(try uint64()) }
        return numbers
    }
}
