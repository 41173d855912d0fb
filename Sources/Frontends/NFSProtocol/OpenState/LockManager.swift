import FileAPI
import Primitives

/// LOCK, LOCKT and LOCKU (RFC 8881 §18.10–18.12). The byte ranges are the cluster's, so they hold across hosts and nodes.
struct LockManager: Sendable {
    /// In order of arrival.
    private var waiters: [LockWaiter] = []

    private struct Wanted {
        var isExclusive: Bool
        /// READW_LT, WRITEW_LT: the client goes on to want it.
        var waits: Bool
        var range: LockRange

        init(type: UInt32, start: UInt64, length: UInt64) throws(Stop) {
            guard (1...4).contains(type) else { throw .status(.badxdr) }
            isExclusive = type == 2 || type == 4
            waits = type > 2
            guard length > 0, length == .max || start <= .max - length else { throw .status(.inval) }
            guard start < .max else { throw .status(.badRange) }
            range = LockRange(start: start, length: length == .max ? .max : length)
        }
    }

    mutating func lock(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        do throws(Stop) { try lockAsked(&run, &arguments, &server) } catch {
            if error != .waiting { disown(run, &server) }
            throw error
        }
    }

    /// The client is told that it has not got what the leader has granted, or may have: that must not stay there without a state that gives it back.
    private func disown(_ run: CompoundRun, _ server: inout ServerState) {
        guard let asked = run.lock else { return }
        if case .failed(let failure)? = run.answers[2], failure.code != .timedOut, failure.code != .unavailable { return }
        if let number = asked.state, server.states[number] != nil {
            server.states[number]!.isInDoubt = true
        } else {
            server.giveBack(asked.place)
        }
    }

    private mutating func lockAsked(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let type = try arguments.uint32()
        let isReclaim = try arguments.bool()
        let (start, length) = (try arguments.uint64(), try arguments.uint64())
        let isNew = try arguments.bool()
        var owner: [UInt8] = []
        var ownerClient: ClientID?
        var (openSequence, lockSequence): (UInt32, UInt32) = (0, 0)
        let given: StateID
        if isNew {
            openSequence = try arguments.uint32()
            given = try arguments.stateID()
            lockSequence = try arguments.uint32()
            ownerClient = ClientID(rawValue: try arguments.uint64())
            owner = Array(try arguments.opaque(limit: 1_024))
        } else {
            given = try arguments.stateID()
            lockSequence = try arguments.uint32()
        }
        // Before anything is refused, for that counts as a request of the owner too (RFC 7530 §9.1.7).
        try server.checkOwner(of: given, isNew ? openSequence : lockSequence, &run)
        let wanted = try Wanted(type: type, start: start, length: length)
        let key = try run.current.object(orElse: .isdir)
        guard let named = try server.state(given, key, &run, wasCurrent: run.lock != nil) else { throw .status(.badStateid) }
        guard isNew ? named.kind == .open : named.isLock else { throw .status(.badStateid) }
        // From 4.1 on the session names the client, and the lock owner's client id is ignored.
        if run.minor == 0, let ownerClient, ownerClient != named.client {
            _ = try server.client(ownerClient, &run)
            throw .status(.badStateid)
        }
        let needed = wanted.isExclusive ? NFSShare.write : NFSShare.read
        guard server.access(of: named) & needed != 0 else { throw .status(.openmode) }
        if !isReclaim { try server.requireReclaimed(named.client, run) }
        let registration = try server.registration(named.client, key.filesystem, &run, 20)
        if isReclaim {
            guard registration.told.isKnown, server.clients[named.client]?.hasReclaimed == false else { throw .status(.noGrace) }
        }
        let known = isNew ? lockState(of: named.client, owner, key, server) : named
        guard known != nil || server.hasRoom(for: named.client) else { throw .status(.resource) }
        let name =
            run.lock?.place.name ?? known?.lock ?? NFSLockName(registration.told.number, owner: owner, number: server.stateNumber(&run))
        try begin(LockPlace(object: key, name: name), wanted.range, of: known?.number, &run, server)
        let request = NFSClientRequest.lock(key.inode, wanted.range, exclusive: wanted.isExclusive, name, reclaim: isReclaim)
        switch try server.attempt(&run, 2, key.filesystem.rootUser, .client(request)) {
        case .success:
            // Its answer may have been on its way for so long that others have had it since.
            try server.confirm(named.client, in: key.filesystem, &run)
            // It has ended with the registration that it was granted to.
            guard server.clients[named.client]?.registrations[key.filesystem]?.told.number == name.client else { throw .status(.delay) }
        case .failure(let failure):
            switch failure.code {
            case .wouldBlock:
                let waiter = LockWaiter(
                    client: named.client, object: key, owner: isNew ? owner : named.owner, range: wanted.range,
                    isExclusive: wanted.isExclusive, asked: server.now)
                try denied(wanted, waiter, name, &run, &server)
            case .badHandle: throw server.lost(named.client, key.filesystem)
            // Somebody else may have had it since.
            case .invalid where isReclaim: throw .status(.reclaimBad)
            default: break
            }
            throw .status(NFSStatus(failure))
        }
        var state: NFSStateRecord
        let found = isNew ? lockState(of: named.client, owner, key, server) : server.states[named.number]
        if let found {
            // The same owner's first lock, asked for twice at the same time.
            guard found.lock == name else { throw .status(.delay) }
            state = found
            // What it gets now must not end with an open through which it holds nothing any more.
            if isNew, state.ranges.isEmpty, case .lock(let open) = state.kind, open != named.number {
                server.lockStates[open]?.removeAll { $0 == state.number }
                server.lockStates[named.number, default: []].append(state.number)
                state.kind = .lock(open: named.number)
            }
            state.sequence = state.sequence &+ 1
        } else {
            // Closed meanwhile, or the client has ended.
            guard isNew, server.states[named.number] != nil else { throw .status(.badStateid) }
            // The owner's state was freed meanwhile, and what it had is being given back under this name.
            guard run.lock?.state == nil else { throw .status(.delay) }
            state = try server.addState(&run) {
                NFSStateRecord(number: $0, client: named.client, kind: .lock(open: named.number), object: key, owner: owner, lock: name)
            }
        }
        if isNew { server.adopt(state, lockSequence, run) }
        state.ranges.insert(wanted.range)
        server.states[state.number] = state
        waiters.removeAll { $0.client == state.client && $0.object == key && $0.owner == state.owner && $0.range == wanted.range }
        run.returnState(server.id(of: state))
    }

    /// An owner's requests about the same bytes go one after the other: else they might be answered in another order than the leader has
    /// carried them out in, and the client would count on a lock that it has not got.
    private func begin(_ place: LockPlace, _ range: LockRange, of state: UInt64?, _ run: inout CompoundRun, _ server: ServerState)
        throws(Stop)
    {
        guard run.lock == nil else { return }
        let bytes = RangeSet.range(range)
        // any order: whether there is one
        guard !server.runs.values.contains(where: { $0.lock?.place == place && $0.lock?.bytes.overlaps(bytes) == true }) else {
            throw .status(.delay)
        }
        run.lock = (place, bytes, state)
    }

    private func lockState(of client: ClientID, _ owner: [UInt8], _ key: ObjectKey, _ server: ServerState) -> NFSStateRecord? {
        let locks = server.objects[key]?.opens.flatMap { server.lockStates[$0] ?? [] } ?? []
        return locks.filter { server.states[$0]?.client == client && server.states[$0]?.owner == owner }.min().flatMap { server.states[$0] }
    }

    /// LOCK4denied: the range in the way. Whose it is, is not told: the owner may be a client of another node.
    private mutating func denied(
        _ wanted: Wanted, _ waiter: LockWaiter, _ name: NFSLockName, _ run: inout CompoundRun, _ server: inout ServerState
    ) throws(Stop)
        -> Never
    {
        let request = NFSClientRequest.testLock(waiter.object.inode, wanted.range, exclusive: wanted.isExclusive, name)
        var holder = RangeLock(range: wanted.range, exclusive: true)
        if case .success((.lock(let found?), _)) = try server.attempt(&run, 3, waiter.object.filesystem.rootUser, .client(request)) {
            holder = found
        }
        if wanted.waits, server.isCalled(run) { wait(waiter, &server) }
        throw .result(.denied, Self.encode(holder))
    }

    private static func encode(_ holder: RangeLock) -> [UInt8] {
        var writer = XDRWriter()
        writer.write(holder.range.start)
        writer.write(holder.range.length)
        writer.write(UInt32(holder.exclusive ? 2 : 1))
        writer.write(UInt64(0))
        writer.write(opaque: [])
        return writer.bytes
    }

    func testLock(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let type = try arguments.uint32()
        let (start, length) = (try arguments.uint64(), try arguments.uint64())
        let id = ClientID(rawValue: try arguments.uint64())
        let owner = Array(try arguments.opaque(limit: 1_024))
        let wanted = try Wanted(type: type, start: start, length: length)
        let key = try run.current.object(orElse: .isdir)
        let client = try server.client(id, &run)
        try server.requireFile(key, &run, 1)
        let name = lockState(of: client, owner, key, server)?.lock ?? NFSLockName(client: 0, owner: 0)
        let request = NFSClientRequest.testLock(key.inode, wanted.range, exclusive: wanted.isExclusive, name)
        switch try server.attempt(&run, 2, key.filesystem.rootUser, .client(request)) {
        case .success((.lock(nil), _)): break
        case .success((.lock(let found?), _)): throw .result(.denied, Self.encode(found))
        case .success: throw .status(.serverfault)
        case .failure(let failure): throw .status(NFSStatus(failure))
        }
    }

    mutating func unlock(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let type = try arguments.uint32()
        let sequence = try arguments.uint32()
        let given = try arguments.stateID()
        let (start, length) = (try arguments.uint64(), try arguments.uint64())
        try server.checkOwner(of: given, sequence, &run)
        let wanted = try Wanted(type: type, start: start, length: length)
        let key = try run.current.object(orElse: .isdir)
        guard let named = try server.state(given, key, &run, wasCurrent: run.lock != nil), named.isLock, let name = named.lock else {
            throw .status(.badStateid)
        }
        try begin(LockPlace(object: key, name: name), wanted.range, of: named.number, &run, server)
        switch try server.attempt(&run, 1, key.filesystem.rootUser, .client(.unlock(key.inode, wanted.range, name))) {
        case .success: break
        case .failure(let failure) where failure.code == .badHandle: throw server.lost(named.client, key.filesystem)
        case .failure(let failure): throw .status(NFSStatus(failure))
        }
        askForWaiters(of: key, &server)
        guard var state = server.states[named.number] else { throw .status(.badStateid) }
        state.ranges.remove(wanted.range)
        state.sequence = state.sequence &+ 1
        server.states[state.number] = state
        run.returnState(server.id(of: state))
    }

    mutating func awaitUnlocks(_ run: inout CompoundRun, _ server: inout ServerState) throws(Stop) {
        while let place = run.unlocks.last {
            let call = server.unlocking(place)
            let answer = try server.ask(&run, 2_002, call)
            run.answers[2_002] = nil
            run.unlocks.removeLast()
            gaveBack(place, answer, &server)
        }
    }

    private mutating func gaveBack(_ place: LockPlace, _ answer: SeamAnswer, _ server: inout ServerState) {
        if case .failed(let failure) = answer, failure.code != .badHandle, failure.code != .stale {
            server.registrationCalls.unlockAgain.append(place)
        } else {
            askForWaiters(of: place.object, &server)
        }
    }

    /// False if the call is not a background unlock.
    mutating func answeredUnlock(_ call: CallID, _ answer: SeamAnswer, _ server: inout ServerState) -> Bool {
        guard let place = server.registrationCalls.unlocking.removeValue(forKey: call) else { return false }
        gaveBack(place, answer, &server)
        return true
    }

    // MARK: Waiters

    /// Denied: remembered, or still in its place where it has asked before.
    private mutating func wait(_ waiter: LockWaiter, _ server: inout ServerState) {
        if let place = waiters.firstIndex(where: { $0.isSame(waiter) }) {
            waiters[place].asked = server.now
            waiters[place].told = nil
            waiters[place].timesTold = 0
        } else if waiters.count < LockWaiter.limit {
            waiters.append(waiter)
        }
    }

    /// Asks whether what clients wait for is free, in the order in which they came: who can not have it beside an earlier one is not
    /// asked for. `object`: where something was given back just now, so that what was asked before is old.
    private mutating func askForWaiters(of object: ObjectKey? = nil, _ server: inout ServerState) {
        for place in waiters.indices where object == nil || waiters[place].object == object {
            let waiter = waiters[place]
            guard waiter.told == nil, waiter.question == nil || object != nil else { continue }
            guard !waiters[..<place].contains(where: { $0.excludes(waiter) }) else { continue }
            let number = server.clients[waiter.client]?.registrations[waiter.object.filesystem]?.told.number ?? 0
            let name = lockState(of: waiter.client, waiter.owner, waiter.object, server)?.lock ?? NFSLockName(client: number, owner: 0)
            let request = NFSClientRequest.testLock(waiter.object.inode, waiter.range, exclusive: waiter.isExclusive, name)
            waiters[place].question = server.post(request, to: waiter.object.filesystem)
        }
    }

    /// False where it is no answer to such a question.
    mutating func answeredForWaiter(_ call: CallID, _ answer: SeamAnswer, _ server: inout ServerState) -> Bool {
        guard let place = waiters.firstIndex(where: { $0.question == call }) else { return false }
        waiters[place].question = nil
        let waiter = waiters[place]
        // Where its client can not be told now it is asked for again.
        guard waiter.told == nil, case .value(.lock(nil), _) = answer,
            server.callBack(waiter.client, .notifyLock(waiter.client, owner: waiter.owner), of: waiter.object)
        else { return true }
        waiters[place].told = server.now
        waiters[place].timesTold += 1
        return true
    }

    /// Once a second. Who was told and has not asked lets the others go first, and is told again: the notice may be lost.
    mutating func tendWaiters(_ server: inout ServerState) {
        guard !waiters.isEmpty else { return }
        let known = waiters.filter { server.clients[$0.client] != nil && $0.asked + LockWaiter.patience >= server.now }
        func isLate(_ waiter: LockWaiter) -> Bool { waiter.told.map { $0 + LockWaiter.turn <= server.now } ?? false }
        var late = known.filter { isLate($0) && $0.timesTold < LockWaiter.tellings }
        for place in late.indices { late[place].told = nil }
        waiters = known.filter { !isLate($0) } + late
        askForWaiters(&server)
    }

    // MARK: Stateids

    func freeState(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let given = try arguments.stateID()
        // The client knows now that it has lost a delegation.
        if given.boot == server.boot, let slot = run.slot, server.clients[slot.session.client]?.revoked.remove(given.number) != nil {
            return
        }
        if given.boot == server.boot, let entry = server.purged[given.number], entry.client == run.client {
            server.purged.remove(given.number)
            return
        }
        guard let state = try server.state(given, nil, &run) else { throw .status(.badStateid) }
        guard state.isLock, state.ranges.isEmpty else { throw .status(.locksHeld) }
        server.release(state.number)
    }

    func testStates(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let count = try arguments.count(limit: 4_096, minimumSize: 16)
        run.body.write(UInt32(count))
        for _ in 0..<count {
            let id = try arguments.stateID()
            var status = NFSStatus.ok
            do throws(Stop) {
                if id == .current || id.isSpecial { throw .status(.badStateid) }
                _ = try server.state(id, nil, &run)
            } catch { if case .status(let told) = error { status = told } }
            run.body.write(status.rawValue)
        }
    }

    func releaseLockOwner(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let id = try server.client(ClientID(rawValue: try arguments.uint64()), &run)
        let owner = Array(try arguments.opaque(limit: 1_024))
        let mine = (server.clients[id]?.states ?? []).filter { server.states[$0]?.isLock == true && server.states[$0]?.owner == owner }
        guard !mine.contains(where: { server.states[$0]?.ranges.isEmpty == false }) else { throw .status(.locksHeld) }
        for state in mine.sorted() { server.release(state) }
        server.counted[OwnerKey(client: id, name: owner, locks: true)] = nil
    }
}
