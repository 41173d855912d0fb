import FileAPI
import Primitives

// LOCK, LOCKT, LOCKU (RFC 8881 §18.10–18.12): byte ranges that hold across hosts and nodes, for they are the cluster's.

extension NFSState {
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

    mutating func lock(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        do throws(Stop) { try lockAsked(&run, &arguments) } catch {
            if error != .waiting { disown(run) }
            throw error
        }
    }

    /// The client is told that it has not got what the leader has granted, or may have: that must not stay there without a state that gives it back.
    private mutating func disown(_ run: CompoundRun) {
        guard let asked = run.lock else { return }
        if case .failed(let failure)? = run.answers[2], failure.code != .timedOut, failure.code != .unavailable { return }
        if let number = asked.state, states[number] != nil { states[number]!.isInDoubt = true } else { giveBack(asked.place) }
    }

    private mutating func lockAsked(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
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
        try checkOwner(of: given, isNew ? openSequence : lockSequence, &run)
        let wanted = try Wanted(type: type, start: start, length: length)
        let key = try object(run.current, orElse: .isdir)
        guard let named = try state(given, key, &run, wasCurrent: run.lock != nil) else { throw .status(.badStateid) }
        guard isNew ? named.kind == .open : named.isLock else { throw .status(.badStateid) }
        // From 4.1 on the session names the client, and the lock owner's client id is ignored.
        if run.minor == 0, let ownerClient, ownerClient != named.client {
            _ = try client(ownerClient, &run)
            throw .status(.badStateid)
        }
        let needed = wanted.isExclusive ? NFSShare.write : NFSShare.read
        guard access(of: named) & needed != 0 else { throw .status(.openmode) }
        if !isReclaim { try requireReclaimed(named.client, run) }
        let registration = try registration(named.client, key.filesystem, &run, 20)
        if isReclaim {
            guard registration.told.isKnown, clients[named.client]?.hasReclaimed == false else { throw .status(.noGrace) }
        }
        let known = isNew ? lockState(of: named.client, owner, key) : named
        guard known != nil || hasRoom(for: named.client) else { throw .status(.resource) }
        let name = run.lock?.place.name ?? known?.lock ?? NFSLockName(registration.told.number, owner: owner, number: stateNumber(&run))
        try begin(LockPlace(object: key, name: name), wanted.range, of: known?.number, &run)
        let request = NFSClientRequest.lock(key.inode, wanted.range, exclusive: wanted.isExclusive, name, reclaim: isReclaim)
        switch try attempt(&run, 2, own(key.filesystem), .client(request)) {
        case .success:
            // Its answer may have been on its way for so long that others have had it since.
            try confirm(named.client, in: key.filesystem, &run)
            // It has ended with the registration that it was granted to.
            guard clients[named.client]?.registrations[key.filesystem]?.told.number == name.client else { throw .status(.delay) }
        case .failure(let failure):
            switch failure.code {
            case .wouldBlock:
                let waiter = LockWaiter(
                    client: named.client, object: key, owner: isNew ? owner : named.owner, range: wanted.range,
                    isExclusive: wanted.isExclusive, asked: now)
                try denied(wanted, waiter, name, &run)
            case .badHandle: throw lost(named.client, key.filesystem)
            // Somebody else may have had it since.
            case .invalid where isReclaim: throw .status(.reclaimBad)
            default: break
            }
            throw .status(NFSStatus(failure))
        }
        var state: NFSStateRecord
        let found = isNew ? lockState(of: named.client, owner, key) : states[named.number]
        if let found {
            // The same owner's first lock, asked for twice at the same time.
            guard found.lock == name else { throw .status(.delay) }
            state = found
            // What it gets now must not end with an open through which it holds nothing any more.
            if isNew, state.ranges.isEmpty, case .lock(let open) = state.kind, open != named.number {
                lockStates[open]?.removeAll { $0 == state.number }
                lockStates[named.number, default: []].append(state.number)
                state.kind = .lock(open: named.number)
            }
            state.sequence = state.sequence &+ 1
        } else {
            // Closed meanwhile, or the client has ended.
            guard isNew, states[named.number] != nil else { throw .status(.badStateid) }
            // The owner's state was freed meanwhile, and what it had is being given back under this name.
            guard run.lock?.state == nil else { throw .status(.delay) }
            state = try addState(&run) {
                NFSStateRecord(number: $0, client: named.client, kind: .lock(open: named.number), object: key, owner: owner, lock: name)
            }
        }
        if isNew { adopt(state, lockSequence, run) }
        state.ranges.insert(wanted.range)
        states[state.number] = state
        lockWaiters.removeAll { $0.client == state.client && $0.object == key && $0.owner == state.owner && $0.range == wanted.range }
        id(of: state).encode(to: &run.body)
        run.currentState = id(of: state)
    }

    /// An owner's requests about the same bytes go one after the other: else they might be answered in another order than the leader has
    /// carried them out in, and the client would count on a lock that it has not got.
    private func begin(_ place: LockPlace, _ range: LockRange, of state: UInt64?, _ run: inout CompoundRun) throws(Stop) {
        guard run.lock == nil else { return }
        let bytes = RangeSet.range(range)
        // any order: whether there is one
        guard !runs.values.contains(where: { $0.lock?.place == place && $0.lock?.bytes.overlaps(bytes) == true }) else {
            throw .status(.delay)
        }
        run.lock = (place, bytes, state)
    }

    func lockState(of client: ClientID, _ owner: [UInt8], _ key: ObjectKey) -> NFSStateRecord? {
        let locks = objects[key]?.opens.flatMap { lockStates[$0] ?? [] } ?? []
        return locks.filter { states[$0]?.client == client && states[$0]?.owner == owner }.min().flatMap { states[$0] }
    }

    mutating func lost(_ client: ClientID, _ filesystem: ExportID) -> Stop {
        unregistered(client, filesystem)
        return .status(clients[client] == nil ? .expired : .delay)
    }

    /// LOCK4denied: the range in the way. Whose it is, is not told: the owner may be a client of another node.
    private mutating func denied(_ wanted: Wanted, _ waiter: LockWaiter, _ name: NFSLockName, _ run: inout CompoundRun) throws(Stop)
        -> Never
    {
        let request = NFSClientRequest.testLock(waiter.object.inode, wanted.range, exclusive: wanted.isExclusive, name)
        var holder = RangeLock(range: wanted.range, exclusive: true)
        if case .success((.lock(let found?), _)) = try attempt(&run, 3, own(waiter.object.filesystem), .client(request)) { holder = found }
        if wanted.waits, isCalled(run) { wait(waiter) }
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

    mutating func testLock(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let type = try arguments.uint32()
        let (start, length) = (try arguments.uint64(), try arguments.uint64())
        let id = ClientID(rawValue: try arguments.uint64())
        let owner = Array(try arguments.opaque(limit: 1_024))
        let wanted = try Wanted(type: type, start: start, length: length)
        let key = try object(run.current, orElse: .isdir)
        let client = try client(id, &run)
        try requireFile(key, &run, 1)
        let name = lockState(of: client, owner, key)?.lock ?? NFSLockName(client: 0, owner: 0)
        let request = NFSClientRequest.testLock(key.inode, wanted.range, exclusive: wanted.isExclusive, name)
        let answer = try attempt(&run, 2, own(key.filesystem), .client(request))
        switch answer {
        case .success((.lock(nil), _)): break
        case .success((.lock(let found?), _)): throw .result(.denied, Self.encode(found))
        case .success: throw .status(.serverfault)
        case .failure(let failure): throw .status(NFSStatus(failure))
        }
    }

    mutating func unlock(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let type = try arguments.uint32()
        let sequence = try arguments.uint32()
        let given = try arguments.stateID()
        let (start, length) = (try arguments.uint64(), try arguments.uint64())
        try checkOwner(of: given, sequence, &run)
        let wanted = try Wanted(type: type, start: start, length: length)
        let key = try object(run.current, orElse: .isdir)
        guard let named = try state(given, key, &run, wasCurrent: run.lock != nil), named.isLock, let name = named.lock else {
            throw .status(.badStateid)
        }
        try begin(LockPlace(object: key, name: name), wanted.range, of: named.number, &run)
        switch try attempt(&run, 1, own(key.filesystem), .client(.unlock(key.inode, wanted.range, name))) {
        case .success: break
        case .failure(let failure) where failure.code == .badHandle: throw lost(named.client, key.filesystem)
        case .failure(let failure): throw .status(NFSStatus(failure))
        }
        askForWaiters(of: key)
        guard var state = states[named.number] else { throw .status(.badStateid) }
        state.ranges.remove(wanted.range)
        state.sequence = state.sequence &+ 1
        states[state.number] = state
        id(of: state).encode(to: &run.body)
        run.currentState = id(of: state)
    }

    /// CLOSE waits until the locks that end with it are free: who learns of it may ask for them at another node at once.
    mutating func takeLocks(under open: UInt64, _ run: inout CompoundRun) {
        for number in lockStates[open] ?? [] {
            guard let place = states[number]?.held else { continue }
            run.unlocks.append(place)
            states[number]!.ranges = RangeSet()
            states[number]!.isInDoubt = false
        }
    }

    mutating func awaitUnlocks(_ run: inout CompoundRun) throws(Stop) {
        while let place = run.unlocks.last {
            let call = unlocking(place)
            let answer = try ask(&run, 2_002, call)
            run.answers[2_002] = nil
            run.unlocks.removeLast()
            gaveBack(place, answer)
        }
    }

    // MARK: Stateids

    mutating func freeState(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let given = try arguments.stateID()
        // The client knows now that it has lost a delegation.
        if given.boot == boot, let slot = run.slot, clients[slot.session.client]?.revoked.remove(given.number) != nil { return }
        if given.boot == boot, let entry = purged[given.number], entry.client == run.client {
            purged.remove(given.number)
            return
        }
        guard let state = try state(given, nil, &run) else { throw .status(.badStateid) }
        guard state.isLock, state.ranges.isEmpty else { throw .status(.locksHeld) }
        release(state.number)
    }

    mutating func testStates(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let count = try arguments.count(limit: 4_096, minimumSize: 16)
        var found: [UInt32] = []
        for _ in 0..<count {
            let id = try arguments.stateID()
            var status = NFSStatus.ok
            do throws(Stop) {
                if id == .current || id.isSpecial { throw .status(.badStateid) }
                _ = try state(id, nil, &run)
            } catch { if case .status(let told) = error { status = told } }
            found.append(status.rawValue)
        }
        run.body.write(UInt32(found.count))
        for status in found { run.body.write(status) }
    }
}
