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

extension NFSState {
    /// A client that says so often that it has no such delegation has none. Before that the OPEN's answer may still be on its way.
    private static let denialLimit = 5
    /// A file that was changed or wanted a moment ago may be had soon.
    private static let refusalPause = Duration.seconds(5)
    /// How long a file system is watched after its last delegation: one may have been made whose answer was lost.
    private static let watchAfter = Duration.seconds(300)

    package var delegationFigures: NFSDelegationFigures {
        var figures = delegations.figures
        // any order: a sum of integers
        figures.held = delegations.watches.values.reduce(0) { $0 + $1.held }
        return figures
    }

    // MARK: Giving

    /// Asks for a delegation where the OPEN may bring one. Its number, where the leader has granted it: the file's attributes are as of then.
    /// - A read delegation comes with a client's second open, or on request. It is withheld if the file changed in the last 2 s, or is open
    ///   for writing on this server. A writer on another node triggers a recall with its next change.
    /// - A write delegation is withheld if another local client has the file open, or anyone else has a lock or delegation.
    /// - Neither is granted within 30 s of a recall.
    mutating func delegation(for asked: OpenArguments, _ key: ObjectKey, _ client: ClientID, _ run: inout CompoundRun, _ step: Int)
        throws(Stop) -> UInt64?
    {
        let writes = asked.access & NFSShare.write != 0
        if run.delegation == nil {
            guard mayDelegate(asked, key, client) else { return nil }
            // Most requests of 4.0 do not say whose they are, and so would wait for their own client's delegation for writing.
            if run.minor == 0, writes || needsConfirmation(asked, client, run) || !isReachable(client) { return nil }
            run.delegation = nextState
            if writes { clients[client]?.registrations[key.filesystem]?.isNamed = true }
            delegations.grants[nextState] = (ClientFile(client: client, object: key), writes)
            nextState += 1
            watch(key.filesystem)
        }
        guard let number = run.delegation, let registration = clients[client]?.registrations[key.filesystem] else { return nil }
        let name = NFSDelegationName(client: registration.told.number, number: number)
        switch try attempt(&run, step, own(key.filesystem), .client(.delegate(key.inode, name, writes: writes))) {
        case .success((.attributes(let now), _)):
            run.changed[.object(key.filesystem, key.inode)] = now
            return number
        case .success: throw .status(.serverfault)
        case .failure(let failure):
            delegations.grants[number] = nil
            delegations.refused[key] = now + Self.refusalPause
            // It may have been granted.
            if failure.code == .timedOut || failure.code == .unavailable {
                giveBack(Delegations.Return(filesystem: key.filesystem, inode: key.inode, name: name))
            }
            return nil
        }
    }

    private func mayDelegate(_ asked: OpenArguments, _ key: ObjectKey, _ client: ClientID) -> Bool {
        guard asked.deny == 0, asked.mayBeDelegated, !key.filesystem.isVolume else { return false }
        let (wish, writes) = (asked.wish, asked.access & NFSShare.write != 0)
        guard wish != DelegationWish.none, wish != DelegationWish.cancel else { return false }
        guard let record = clients[client], record.path != nil || hasBackChannel(record), states.count + 1 < limits.states,
            record.delegations + record.revoked.count < limits.delegations,
            !delegations.grants.values.contains(where: { $0.file == ClientFile(client: client, object: key) }),
            delegations.refused[key] ?? .zero <= now
        else { return false }
        for number in objects[key]?.opens ?? [] {
            guard let other = states[number] else { continue }
            if other.kind == .delegation, other.client == client { return false }
            // To read, where nobody writes; to write, where nobody else has it open.
            if writes ? other.client != client : other.access & NFSShare.write != 0 { return false }
        }
        // What was begun before the client is named would wait for the delegation, and that for what it commits.
        guard !writes || !isInUse(key) else { return false }
        if wish == DelegationWish.any || wish == (writes ? DelegationWish.write : DelegationWish.read) { return true }
        return (writes ? delegations.written : delegations.opened).contains(key, by: client)
    }

    /// Whether another compound is at work on the file.
    private func isInUse(_ key: ObjectKey) -> Bool {
        let handle = FileHandle.object(key.filesystem, key.inode)
        return runs.values.contains { $0.current == handle || $0.saved == handle }
    }

    /// open_delegation4 of an OPEN that has succeeded.
    mutating func writeDelegation(
        _ number: UInt64?, for asked: OpenArguments, _ key: ObjectKey, _ client: ClientID, _ run: inout CompoundRun
    ) {
        let writes = asked.access & NFSShare.write != 0
        if writes { delegations.written.insert(key, by: client) } else { delegations.opened.insert(key, by: client) }
        guard let number else {
            let wish = asked.wish
            guard wish != 0 else { return run.body.write(UInt32(0)) }
            // OPEN_DELEGATE_NONE_EXT: WND4_NOT_WANTED, WND4_CANCELLED, or WND4_RESOURCE, and no word when there is some.
            run.body.write(UInt32(3))
            guard wish != DelegationWish.none, wish != DelegationWish.cancel else {
                return run.body.write(UInt32(wish == DelegationWish.none ? 0 : 7))
            }
            run.body.write(UInt32(2))
            return run.body.write(false)
        }
        var state = NFSStateRecord(
            number: number, client: client, kind: .delegation, object: key, owner: [], access: writes ? NFSShare.both : NFSShare.read,
            standing: run.caller.standing)
        state.users.add(asked.access, for: run.caller.user)
        delegations.grants[number] = nil
        delegations.figures.granted += 1
        delegations.watches[key.filesystem]?.held += 1
        states[number] = state
        clients[client]?.add(state)
        objects[key, default: OpenObject()].opens.append(number)
        run.body.write(UInt32(writes ? 2 : 1))
        id(of: state).encode(to: &run.body)
        // Not wanted back already.
        run.body.write(false)
        // nfs_space_limit4 of no bytes: nothing reserves room, so that a close goes on to write and to tell where there is none.
        if writes { for word: UInt32 in [1, 0, 0] { run.body.write(word) } }
        // Nobody is let in without ACCESS: an entry that allows nothing.
        for word: UInt32 in [0, 0, 0, 0] { run.body.write(word) }
    }

    // MARK: Back

    mutating func returnDelegation(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let given = try arguments.stateID()
        let key = try object(run.current, orElse: .badStateid)
        guard let state = try state(given, key, &run), state.kind == .delegation else { throw .status(.badStateid) }
        // What the client has written is in the file before others are let in. Where it can not be, the write verifier tells.
        if state.access & NFSShare.write != 0 {
            do throws(Stop) { try settle(key, &run, 1) } catch { if case .waiting = error { throw error } }
        }
        release(state.number)
    }

    /// The state has ended: the leader learns it, where it has not learned that the client has.
    mutating func ended(delegation state: NFSStateRecord) {
        delegations.recalls[state.number] = nil
        delegations.watches[state.object.filesystem]?.held -= 1
        delegations.watches[state.object.filesystem]?.used = now
        guard let registration = clients[state.client]?.registrations[state.object.filesystem] else { return }
        let name = NFSDelegationName(client: registration.told.number, number: state.number)
        giveBack(Delegations.Return(filesystem: state.object.filesystem, inode: state.object.inode, name: name))
    }

    private mutating func giveBack(_ held: Delegations.Return) {
        let call = post(.file(own(held.filesystem), .client(.giveBack(held.inode, held.name)), payload: []))
        delegations.returning[call] = held
    }

    // MARK: Recalls

    /// What a client has for writing is its alone: another one of this server goes through the open handle that they would share only when
    /// it is back.
    mutating func requireReturned(_ key: ObjectKey, _ client: ClientID?) throws(Stop) {
        for number in objects[key]?.opens ?? [] {
            guard let held = states[number], held.kind == .delegation, held.access & NFSShare.write != 0, held.client != client else {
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
    private mutating func watch(_ filesystem: ExportID) {
        var watch = delegations.watches[filesystem] ?? Delegations.Watch(asked: now, used: now)
        watch.used = now
        if watch.call == nil {
            watch.call = post(.file(own(filesystem), .client(.recalls(after: watch.after)), payload: []))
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
        delegations.refused = delegations.refused.filter { $0.value > now }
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
