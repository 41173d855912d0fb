import Primitives

// Minor version 0 (RFC 7530): owners whose requests are counted one by one, in the place of sessions.

/// An open owner or a lock owner of a client, whose requests come one after the other (RFC 7530 §9.1.7).
struct OwnerKey: Hashable, Sendable {
    let client: ClientID
    let name: [UInt8]
    let locks: Bool
}

struct OwnerRecord: Sendable {
    var sequence: UInt32
    /// When its last request was answered.
    var used: Instant
    var isConfirmed = false
    var isUnderWay = false
    /// What was answered last.
    var operation: UInt32 = 0
    var status = NFSStatus.ok
    var body: [UInt8] = []
    var current: FileHandle?
    /// The stateid that the last CLOSE has ended: the same CLOSE may come again.
    var closed: UInt64?
}

extension ServerState {
    /// The client of a request: that of its session, in 4.0 the one it names.
    mutating func client(_ named: ClientID, _ run: inout CompoundRun) throws(Stop) -> ClientID {
        if run.minor > 0 {
            guard let slot = run.slot else { throw .status(.opNotInSession) }
            return slot.session.client
        }
        guard let client = clients[named], client.minor == 0 else {
            throw .status(UInt32(named.rawValue >> 32) == boot && named.rawValue != 0 ? .expired : .staleClientid)
        }
        guard client.isConfirmed else { throw .status(.staleClientid) }
        try confirmRegistrations(named, &run)
        guard clients[named] != nil else { throw .status(.expired) }
        return named
    }

    /// A request of the owner of a state. In 4.1 its slot has taken care of the order.
    mutating func checkOwner(of given: StateID, _ sequence: UInt32, _ run: inout CompoundRun) throws(Stop) {
        guard run.minor == 0, run.owner == nil, given.boot == boot else { return }
        if let state = states[given.number], state.kind != .delegation {
            renew(state.client)
            let key = OwnerKey(client: state.client, name: state.owner, locks: state.kind != .open)
            try checkOwner(key, sequence, &run)
        } else if let key = closedStates[given.number] {
            try checkOwner(key, sequence, &run)
        } else if let key = purged[given.number]?.owner, counted[key] != nil {
            // NFS4ERR_EXPIRED advances the owner's sequence number (§9.1.7).
            try checkOwner(key, sequence, &run)
        }
    }

    /// The next request, or the last one again, which is answered as before.
    mutating func checkOwner(_ key: OwnerKey, _ sequence: UInt32, _ run: inout CompoundRun) throws(Stop) {
        guard run.minor == 0, run.owner == nil else { return }
        if var record = counted[key] {
            guard !record.isUnderWay else { throw .status(.delay) }
            if sequence == record.sequence, record.operation == run.operation {
                throw .again(record.status, record.body, record.current)
            }
            if sequence != record.sequence &+ 1 {
                guard run.operation == 18, !record.isConfirmed, !key.locks else { throw .status(.badSeqid) }
                cancelUnconfirmed(of: key)
            }
            if let closed = record.closed {
                closedStates[closed] = nil
                record.closed = nil
            }
            record.isUnderWay = true
            counted[key] = record
        } else {
            guard counted.count < limits.states else { throw .status(.resource) }
            counted[key] = OwnerRecord(sequence: sequence &- 1, used: now, isUnderWay: true)
        }
        run.owner = (key, sequence)
    }

    /// An owner begins anew: what it has not confirmed was an old request come again, and nobody would close it (RFC 7530 §16.18.5).
    private mutating func cancelUnconfirmed(of key: OwnerKey) {
        let opens = (clients[key.client]?.states ?? []).filter { states[$0]?.isUnconfirmed == true && states[$0]?.owner == key.name }
        for number in opens.sorted() { release(number) }
    }

    /// What an owner's request was answered is kept for the case that it comes again.
    mutating func count(_ run: CompoundRun, _ status: NFSStatus, _ body: [UInt8]) {
        guard let (key, sequence) = run.owner else { return }
        guard clients[key.client] != nil, var record = counted[key] else {
            counted[key] = nil
            return
        }
        record.isUnderWay = false
        record.used = now
        switch status {
        // §9.1.7: these do not count.
        case .staleClientid, .staleStateid, .badStateid, .badSeqid, .badxdr, .resource, .nofilehandle: break
        default:
            record.sequence = sequence
            record.operation = run.operation ?? 0
            record.status = status
            record.body = body
            record.current = run.current
        }
        counted[key] = record
    }

    /// The owner of a new lock: its own requests are counted from here.
    mutating func adopt(_ state: NFSStateRecord, _ sequence: UInt32, _ run: CompoundRun) {
        guard run.minor == 0 else { return }
        counted[OwnerKey(client: state.client, name: state.owner, locks: true)] = OwnerRecord(
            sequence: sequence, used: now, isConfirmed: true)
    }

    /// A client's owners end with it.
    mutating func forgetOwners(of id: ClientID) {
        // any order: each is taken out for itself
        for key in counted.keys.filter({ $0.client == id }) { forget(key) }
    }

    private mutating func forget(_ key: OwnerKey) {
        if let closed = counted.removeValue(forKey: key)?.closed { closedStates[closed] = nil }
    }

    /// An owner that holds nothing, and has asked for nothing for as long as a lease, is forgotten (RFC 7530 §9.1.11): clients make new ones
    /// all the time. If it comes back it is confirmed anew. They are looked for once in a lease, for that takes a look at all states.
    mutating func forgetIdleOwners() {
        guard now >= nextIdleOwners else { return }
        nextIdleOwners = now + lease
        let idle = counted.filter { !$1.isUnderWay && $1.used + lease < now }
        guard !idle.isEmpty else { return }
        // What was not confirmed in that time can not be closed either (§16.18.5).
        let abandoned = states.filter { $1.isUnconfirmed && idle[OwnerKey(client: $1.client, name: $1.owner, locks: false)] != nil }
        for number in abandoned.keys.sorted() { release(number) }
        let holding = Set(states.values.map { OwnerKey(client: $0.client, name: $0.owner, locks: $0.isLock) })
        // any order: each is taken out for itself
        for key in idle.keys where !holding.contains(key) { forget(key) }
    }
}
