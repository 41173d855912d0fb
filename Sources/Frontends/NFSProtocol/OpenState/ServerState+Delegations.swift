import FileAPI
import Primitives

// Delegations (RFC 8881 §10.4): given with an OPEN, asked back where others want the file, and taken from clients that do not answer.
// The file system's leader knows of each, and lets nothing happen to the file before it is given back there.

/// What an OPEN says of delegations (RFC 8881 §18.16.3).
enum DelegationWish {
    static let mask: UInt32 = 0xff00
    static let read: UInt32 = 0x0100
    static let write: UInt32 = 0x0200
    static let any: UInt32 = 0x0300
    static let none: UInt32 = 0x0400
    static let cancel: UInt32 = 0x0500
}

extension ServerState {
    /// A client that says so often that it has no such delegation has none. Before that the OPEN's answer may still be on its way.
    private static let denialLimit = 5
    /// How long a file system is watched after its last delegation: one may have been made whose answer was lost.
    private static let watchAfter = Duration.seconds(300)

    // MARK: Back

    /// The state has ended: the leader learns it, where it has not learned that the client has.
    mutating func ended(delegation state: NFSStateRecord) {
        delegations.recalls[state.number] = nil
        delegations.watches[state.object.filesystem]?.held -= 1
        delegations.watches[state.object.filesystem]?.used = now
        guard let registration = clients[state.client]?.registrations[state.object.filesystem] else { return }
        let name = NFSDelegationName(client: registration.told.number, number: state.number)
        giveBack(Delegations.Return(filesystem: state.object.filesystem, inode: state.object.inode, name: name))
    }

    mutating func giveBack(_ held: Delegations.Return) {
        delegations.returning[post(.giveBack(held.inode, held.name), to: held.filesystem)] = held
    }

    // MARK: Recalls

    /// What a client has for writing is its alone: another one of this server goes through the open handle that they would share only when
    /// it is back.
    mutating func requireReturned(_ key: ObjectKey, _ client: ClientID?) throws(Stop) {
        for number in objects[key]?.opens ?? [] {
            guard let held = states[number], held.kind == .delegation, held.writes, held.client != client else {
                continue
            }
            recall(number)
            throw .status(.delay)
        }
        // Or will be in a moment.
        let isAsked = delegations.grants.values.contains { $0.writes && $0.file.object == key && $0.file.client != client }
        if isAsked { throw .status(.delay) }
    }

    /// Asks the file system's leader which delegations are wanted back, as long as there may be some.
    mutating func watch(_ filesystem: ExportID) {
        var watch = delegations.watches[filesystem] ?? Delegations.Watch(asked: now, used: now)
        watch.used = now
        if watch.call == nil {
            watch.call = post(.recalls(after: watch.after), to: filesystem)
            watch.asked = now
        }
        delegations.watches[filesystem] = watch
    }

    /// Answers to calls of nobody; false where it is none of them.
    mutating func answeredDelegation(_ call: CallID, _ answer: SeamAnswer) -> Bool {
        if let held = delegations.returning.removeValue(forKey: call) {
            if case .failed(let failure) = answer, failure.code != .badHandle, failure.code != .stale {
                delegations.returnAgain.append(held)
            }
            return true
        }
        // any order: no two watches wait for the same call
        guard let filesystem = delegations.watches.first(where: { $0.value.call == call })?.key else { return false }
        delegations.watches[filesystem]!.call = nil
        guard case .value(.client(.recalls(let recalls)), _) = answer else { return true }
        delegations.watches[filesystem]!.after = max(delegations.watches[filesystem]!.after, recalls.last)
        for wanted in recalls.wanted { self.wanted(wanted, filesystem) }
        // A leader that answers at once with nothing is asked again with the next tick.
        if !recalls.wanted.isEmpty || delegations.watches[filesystem]!.asked + .seconds(1) <= now { watchOn(filesystem) }
        return true
    }

    private mutating func watchOn(_ filesystem: ExportID) {
        guard let watch = delegations.watches[filesystem], watch.call == nil else { return }
        if watch.held > 0 || watch.used + Self.watchAfter > now {
            let used = watch.held > 0 ? now : watch.used
            self.watch(filesystem)
            delegations.watches[filesystem]!.used = used
        } else {
            delegations.watches[filesystem] = nil
        }
    }

    private mutating func wanted(_ wanted: NFSRecalls.Wanted, _ filesystem: ExportID) {
        // What the leader told of an earlier start of this server is its clients' to reclaim or to lose: the numbers are others'.
        // any order: a registration is of one client
        guard let client = clients.values.first(where: { $0.registrations[filesystem]?.told.number == wanted.name.client })?.id else {
            return
        }
        if let state = states[wanted.name.number], state.kind == .delegation, state.client == client { return recall(state.number) }
        // The leader tells again what is on its way to the client; what is on its way back is there soon. All else nobody has.
        let held = Delegations.Return(filesystem: filesystem, inode: wanted.inode, name: wanted.name)
        guard delegations.grants[wanted.name.number] == nil, !delegations.returnAgain.contains(held),
            !delegations.returning.values.contains(held)
        else { return }
        giveBack(held)
    }

    mutating func recall(_ number: UInt64) {
        guard delegations.recalls[number] == nil else { return }
        delegations.recalls[number] = Delegations.Recall(since: now, next: now)
        delegations.figures.recalled += 1
        askBack()
    }

    /// Calls the clients whose delegations are wanted back, as far as their slots go.
    private mutating func askBack() {
        for number in delegations.recalls.keys.sorted() {
            guard let recall = delegations.recalls[number], !recall.isAsked, recall.next <= now, let state = states[number] else {
                continue
            }
            if callBack(state.client, .recall(number, id(of: state)), of: state.object) { delegations.recalls[number]!.isAsked = true }
        }
    }

    /// A client has answered.
    mutating func answered(_ callback: Callback, _ answer: CallbackAnswer) {
        defer { askBack() }
        guard let number = callback.request.delegation, var recall = delegations.recalls[number] else { return }
        switch answer.recall {
        // It sends DELEGRETURN when it has opened anew what it has open.
        case NFSStatus.ok.rawValue: return
        case NFSStatus.badhandle.rawValue, NFSStatus.badStateid.rawValue:
            recall.denials += 1
            if recall.denials >= Self.denialLimit { return release(number) }
        default: break
        }
        recall.isAsked = false
        recall.next = now + .seconds(1)
        delegations.recalls[number] = recall
    }

    /// Once a second: what was not heard is said again, and what does not come back ends (RFC 8881 §10.4.5).
    mutating func tendDelegations() {
        let again = delegations.returnAgain
        delegations.returnAgain = []
        for held in again { giveBack(held) }
        for filesystem in delegations.watches.keys.sorted() { watchOn(filesystem) }
        // Whose lease is over relies on nothing any more. The leader knows nothing of leases of clients but what it is told here, and would
        // wait for longer.
        for id in clients.keys.sorted() where clients[id]!.delegations > 0 && isExpired(clients[id]!) {
            // One of 4.0 loses all with one, and so keeps them while nobody asks.
            let waits = clients[id]!.minor == 0
            for number in clients[id]!.states.sorted() where states[number]?.kind == .delegation {
                if !waits || delegations.recalls[number] != nil { revoke(number) }
            }
        }
        // Who renews its lease all the while, and does not give back what it was asked for.
        for number in delegations.recalls.filter({ $1.since + lease + lease < now }).keys.sorted() { revoke(number) }
        askBack()
    }

    /// Told with the client's next request, until it has acknowledged it by FREE_STATEID.
    private mutating func revoke(_ number: UInt64) {
        guard let client = states[number]?.client else { return }
        delegations.figures.revoked += 1
        // 4.0 has no word for it: a client that renews its lease would go on to read its copy. It is told that the lease is over.
        guard clients[client]?.minor != 0 else { return end(client) }
        clients[client]?.revoked.insert(number)
        release(number)
    }
}
