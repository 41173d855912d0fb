import FileAPI
import Primitives

/// A client as it has named itself (RFC 8881 §18.35; in 4.0 by SETCLIENTID).
struct ClientRecord: Sendable {
    let id: ClientID
    let owner: [UInt8]
    /// Changes when the client starts anew.
    let verifier: [UInt8]
    let principal: Principal
    let minor: UInt32
    var isConfirmed = false
    /// Of the next CREATE_SESSION, and the reply to the last one.
    var sequence: UInt32 = 1
    var lastCreate: (sequence: UInt32, status: NFSStatus, reply: [UInt8])?
    var sessions: [SessionKey] = []
    /// Its opens and locks.
    var states: Set<UInt64> = []
    /// Those among them that the cluster keeps others from, by file system.
    private(set) var held: [ExportID: (locks: Int, delegations: Int)] = [:]
    /// Delegations that were taken from it and that it has not acknowledged.
    var revoked: Set<UInt64> = []
    var renewed: Instant
    /// Since when it was silent, and how many states it had left, as its working copies were closed last.
    var closedCopies: (silentSince: Instant, states: Int)?
    /// `renewed` when its uncommitted writes were last discarded.
    var discardedAfter: Instant?
    var hasReclaimed = false
    /// The id that it had at another node before.
    var former: ClientID?
    var registrations: [ExportID: Registration] = [:]
    /// 4.0: the verifier that confirmed it last, and that of a SETCLIENTID which is not confirmed yet.
    var confirmation: UInt64?
    var nextConfirmation: UInt64?
    /// 4.0: where it is called, and where it is to be from its next confirmation on.
    var path: CallbackPath?
    var nextPath: CallbackPath?

    // any order: a sum of integers
    var delegations: Int { held.values.reduce(0) { $0 + $1.delegations } }

    mutating func add(_ state: NFSStateRecord) {
        states.insert(state.number)
        count(state, 1)
    }

    mutating func remove(_ state: NFSStateRecord) {
        guard states.remove(state.number) != nil else { return }
        count(state, -1)
    }

    private mutating func count(_ state: NFSStateRecord, _ change: Int) {
        var held = held[state.object.filesystem] ?? (0, 0)
        switch state.kind {
        case .open: return
        case .lock: held.locks += change
        case .delegation: held.delegations += change
        }
        self.held[state.object.filesystem] = held == (0, 0) ? nil : held
    }

    /// As far as AUTH_SYS can tell.
    struct Principal: Hashable, Sendable {
        var flavor: UInt32
        var user: UInt32
    }
}

/// Clients of one owner: one in force, and one that has not been confirmed.
struct ClientIDs: Sendable {
    var confirmed: ClientID?
    var unconfirmed: ClientID?
}

extension ServerState {
    func isExpired(_ client: ClientRecord) -> Bool { client.renewed + lease < now }

    mutating func renew(_ id: ClientID) { clients[id]?.renewed = now }

    /// Ends a client with all that it has.
    mutating func end(_ id: ClientID) {
        guard let client = clients[id] else { return }
        discardGuardedWrites(of: client)
        // Its locks and delegations end with its registrations, in one step for each file system.
        clients[id]!.registrations = [:]
        for state in client.states.sorted() {
            states[state]?.lock = nil
            purge(state)
        }
        endRegistrations(of: client)
        for session in client.sessions { end(session) }
        if let connection = client.path?.connection { hangUp(connection, why: "the client was removed") }
        clients[id] = nil
        forgetOwners(of: id)
        if owners[client.owner]?.confirmed == id { owners[client.owner]?.confirmed = nil }
        if owners[client.owner]?.unconfirmed == id { owners[client.owner]?.unconfirmed = nil }
        if let left = owners[client.owner], left.confirmed == nil, left.unconfirmed == nil { owners[client.owner] = nil }
    }

    /// With the replies in its slots.
    mutating func end(_ key: SessionKey) {
        guard let session = sessions.removeValue(forKey: key) else { return }
        for number in session.slots.indices { slotReplies.drop(SlotKey(session: key, number: number)) }
    }

    /// Where a table is full courtesy ends: of the clients whose lease is over the one that was silent for longest makes room.
    mutating func endLongestSilent(where holds: (ClientRecord) -> Bool) {
        // any order: the smaller id is first where both were heard at the same time
        let silent = clients.values.filter { isExpired($0) && holds($0) }.min { ($0.renewed, $0.id) < ($1.renewed, $1.id) }
        if let silent { end(silent.id) }
    }

    /// Whether the client may have one more open or lock owner.
    mutating func hasRoom(for client: ClientID) -> Bool {
        if states.count >= limits.states { endLongestSilent { !$0.states.isEmpty && $0.id != client } }
        return states.count < limits.states
    }

    /// Courtesy: a client that is silent keeps what it has until somebody else wants it, but not for more than a day; one that was
    /// never confirmed ends with its lease. Of its locks the file systems' leaders know who wants them.
    mutating func expire() {
        for id in clients.keys.sorted() {
            guard let client = clients[id] else { continue }
            let silent = now - client.renewed
            // Early enough that a commit in flight has timed out when the leader can grant the client's locks to another.
            if silent > lease / 3, client.discardedAfter != client.renewed {
                clients[id]?.discardedAfter = client.renewed
                discardGuardedWrites(of: client)
            }
            guard silent > lease else { continue }
            if !client.isConfirmed || silent > NFSClientLimits.courtesy { end(id) } else { closeWorkingCopies(of: client) }
        }
    }

    /// Uncommitted writes under a lock or a write delegation must not reach the file after the next holder's. The write verifier changes,
    /// so a client that still has its state sends them again.
    private mutating func discardGuardedWrites(of client: ClientRecord) {
        for number in client.states.sorted() {
            guard let state = states[number], objects[state.object]?.pending != nil else { continue }
            if !state.ranges.isEmpty || state.kind == .delegation && state.writes { lost(state.object) }
        }
    }

    /// What is open for writing is left out of a volume's versions, which others want. The client opens it again when it is back.
    private mutating func closeWorkingCopies(of client: ClientRecord) {
        // Nothing comes to be open while it is silent, but by what was under way.
        if let last = client.closedCopies, last == (client.renewed, client.states.count) { return }
        for number in client.states.sorted() {
            guard let state = states[number], state.object.filesystem.isWorkingCopy, state.writes else { continue }
            purge(number)
        }
        let left = clients[client.id]?.states.count ?? 0
        clients[client.id]?.closedCopies = (client.renewed, left)
    }

    /// Sessions of the seam that nobody has used for a while and that hold no open file; and where there are as many versions of volumes as
    /// there may be, the half of them that was used longest ago.
    mutating func endIdleSessions() {
        let idle = Duration.seconds(Int64(limits.idleSeconds))
        var candidates = seamUsers.keys.filter { seamUsers[$0]! + idle < now }.sorted()
        let versions = seamUsers.keys.filter { $0.filesystem.version != nil }.sorted()
        if candidates.isEmpty, versions.count >= limits.versions {
            candidates = Array(versions.sorted { (seamUsers[$0]!, $0) < (seamUsers[$1]!, $1) }.prefix(versions.count / 2))
        }
        guard !candidates.isEmpty else { return }
        var used = Set(objects.values.flatMap { [$0.reader?.user, $0.writer?.user].compactMap { $0 } })
        used.formUnion(runs.values.flatMap { [$0.handle?.user, $0.opened?.user].compactMap { $0 } })
        for user in candidates {
            // One that holds files is looked at again after as long, for that takes a look at all files.
            seamUsers[user] = used.contains(user) ? now : nil
            if !used.contains(user) { effects.append(.endSession(user)) }
        }
    }

    /// Of 4.1 on a client gets no new open or lock before its RECLAIM_COMPLETE, even if it had nothing (RFC 8881 §18.51.3).
    func requireReclaimed(_ client: ClientID, _ run: CompoundRun) throws(Stop) {
        if run.minor > 0, clients[client]?.hasReclaimed == false { throw .status(.grace) }
    }

}
