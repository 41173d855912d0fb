package import Primitives

/// An NFS server as one value: records of clients and answers of the cluster in, replies and calls out. It waits for nothing, reads
/// no clock and draws no chance. Versions 4.2 (RFC 7862) in part, 4.1 (RFC 8881)
/// and 4.0 (RFC 7530).
///
/// Opens, locks' stateids and sessions live here, with the node; locks themselves and who may reclaim them, names and content are the
/// cluster's.
package struct NFSState: Sendable {
    let limits: NFSLimits
    let squash: NFSSquash
    let rules: [NFSRule]
    /// Refuse source ports from 1024 up, which any user of a client host can bind.
    let requiresPrivilegedPort: Bool
    let security: NFSTransportSecurity
    /// Who this server is to clients that know several: another for each node.
    let identity: [UInt8]
    /// Servers of one scope let each other's clients reclaim: those of a cluster.
    let scope: [UInt8]
    /// The start of the server: in client ids, stateids and the write verifier.
    let boot: UInt32
    let started: WallTime

    var now = Instant.zero
    /// The first event.
    private(set) var begun: Instant!
    var civil = WallTime(nanoseconds: 0)
    var effects: [NFSEffect] = []

    var addresses: [ConnectionID: String] = [:]
    /// The rules for them, where there are any.
    var ruled: [ConnectionID: NFSRule] = [:]
    /// Connections that have shown a session which this server has not given, and the client's id in it: the client takes this server for
    /// the one that has, as where one node's address has passed to another.
    var strangers: [ConnectionID: ClientID] = [:]
    /// Connections that go on inside TLS.
    var secured: Set<ConnectionID> = []
    var runs: [UInt64: CompoundRun] = [:]
    /// The compound that waits for a call, and the object that a call of nobody closes.
    var waiting: [CallID: UInt64] = [:]
    var closing: [CallID: ObjectKey] = [:]
    var registrationCalls = RegistrationCalls()
    var delegations = Delegations()
    var reservations = Reservations()
    /// In the order in which they came.
    var lockWaiters: [LockWaiter] = []
    var unlinked = UnlinkedFiles()

    var clients: [ClientID: ClientRecord] = [:]
    var owners: [[UInt8]: ClientIDs] = [:]
    var sessions: [SessionKey: NFSSession] = [:]
    var states: [UInt64: NFSStateRecord] = [:]
    var purged = PurgedStates()
    /// Locks by the number of the open that they are under.
    var lockStates: [UInt64: [UInt64]] = [:]
    var objects: [ObjectKey: OpenObject] = [:]
    /// Owners of 4.0, and the stateids that their last CLOSE has ended.
    var counted: [OwnerKey: OwnerRecord] = [:]
    var closedStates: [UInt64: OwnerKey] = [:]
    /// When idle ones are looked for again.
    var nextIdleOwners = Instant.zero
    var replies = ReplyCache()
    /// The last ones of sessions' slots.
    var slotReplies = KeptReplies<SlotKey, [UInt8]>()
    var seamUsers: [SeamUser: Instant] = [:]
    var lists: [ObjectKey: KnownList] = [:]
    /// When clients of this server have removed, moved or linked something last.
    var namesChanged: [ExportID: Instant] = [:]

    var nextRun: UInt64 = 1
    var nextCall: UInt64 = 1
    var nextClient: UInt32 = 1
    var nextSession: UInt64 = 1
    var nextState: UInt64 = 1
    /// Counts the losses of writes that were not committed: clients that see it grow send theirs again.
    var losses: UInt32 = 0
    /// Counts writes that a COMMIT makes durable.
    var writes: UInt64 = 0

    package private(set) var figures = NFSFigures()

    package init(
        limits: NFSLimits = NFSLimits(), squash: NFSSquash = .root, rules: [NFSRule] = [], security: NFSTransportSecurity = .off,
        requiresPrivilegedPort: Bool = false, identity: String, scope: String, started: WallTime
    ) {
        self.limits = limits
        self.squash = squash
        self.rules = rules
        self.requiresPrivilegedPort = requiresPrivilegedPort
        self.security = security
        self.identity = Array(identity.utf8)
        self.started = started
        self.scope = Array(scope.utf8)
        // Tenths of seconds: another at each start, for ten years. Mixed with the server's name: what another server of the scope has
        // given out means nothing here (RFC 8881 §2.10.4).
        let name = identity.utf8.reduce(UInt32(0x811c_9dc5)) { ($0 ^ UInt32($1)) &* 0x0100_0193 }
        boot = UInt32(truncatingIfNeeded: started.nanoseconds / 100_000_000) ^ name
    }

    package var counts: (clients: Int, sessions: Int, states: Int, connections: Int) {
        (clients.count, sessions.count, states.count, addresses.count)
    }

    package mutating func handle(_ event: NFSEvent, now: Instant, civil: WallTime, into out: inout [NFSEffect]) {
        self.now = now
        self.civil = civil
        if begun == nil { begun = now }
        switch event {
        case .connected(let id, _, _) where id.isDialled: reached(id)
        case .disconnected(let id) where id.isDialled: hungUp(id)
        case .connected(let id, let address, let port):
            addresses[id] = address
            ruled[id] = rule(for: address, port: port)
            limitRefused(id)
        case .disconnected(let id):
            addresses[id] = nil
            ruled[id] = nil
            strangers[id] = nil
            backChannelLost(id)
            secured.remove(id)
        case .record(let id, let bytes): received(bytes, on: id)
        case .answered(let call, let answer): answered(call, answer)
        case .tick: expire()
        }
        // Most find an empty list: what is in it need not be copied.
        if out.isEmpty { return swap(&out, &effects) }
        out.append(contentsOf: effects)
        effects.removeAll(keepingCapacity: true)
    }

    // MARK: Calls

    private mutating func received(_ bytes: [UInt8], on connection: ConnectionID) {
        if RPCCall.isAnswer(bytes) { return calledBack(bytes, on: connection) }
        guard !connection.isDialled else { return effects.append(.close(connection, why: "expected an RPC reply, got a call")) }
        let call: RPCCall
        do throws(RPCRefusal) { call = try RPCCall(record: bytes) } catch {
            if let reply = RPCReply.denied(error) {
                effects.append(.reply(connection, [reply]))
            } else {
                effects.append(.close(connection, why: "malformed RPC call"))
            }
            return
        }
        func refuse(_ status: RPCReply.Accepted) {
            effects.append(.reply(connection, [RPCReply.accepted(call.transaction, status).bytes]))
        }
        guard call.program == 100_003 else { return refuse(.programUnavailable) }
        guard call.version == 4 else {
            effects.append(.reply(connection, [RPCReply.programMismatch(call.transaction)]))
            return
        }
        guard isSecure(call, on: connection), isAdmitted(call, on: connection) else { return }
        switch call.procedure {
        case 0: refuse(.success)
        case 1:
            guard var run = compound(call, on: connection) else { return refuse(.garbageArguments) }
            run.requestBytes = bytes.count
            if isNew(&run, call) { go(on: consume run) }
        default: refuse(.procedureUnavailable)
        }
    }

    private mutating func compound(_ call: RPCCall, on connection: ConnectionID) -> CompoundRun? {
        var reader = call.arguments
        guard let tag = try? reader.opaque(limit: 1_024), let minor = try? reader.uint32(), let count = try? reader.count() else {
            return nil
        }
        let id = nextRun
        nextRun += 1
        return CompoundRun(
            id: id, connection: connection, call: call, minor: minor, tag: Array(tag), caller: caller(call.credential, on: connection),
            left: count,
            arguments: Arguments(reader), replyLimit: limits.recordBytes)
    }

    private mutating func answered(_ call: CallID, _ answer: SeamAnswer) {
        if let key = closing.removeValue(forKey: call) {
            if case .failed = answer { lost(key) }
            if objects[key]?.writer == nil, !closing.values.contains(key) { objects[key]?.pending = nil }
            closeIfUnused(key)
            return
        }
        if answeredRegistration(call, answer) || answeredDelegation(call, answer) || answeredForWaiter(call, answer) { return }
        if answeredReservation(call, answer) { return }
        guard let id = waiting.removeValue(forKey: call), var run = runs.removeValue(forKey: id), let asked = run.asked else { return }
        run.asked = nil
        run.answers[asked.step] = answer
        go(on: consume run)
    }

    /// Moved, and not copied, from hand to hand: it has dozens of parts.
    private mutating func go(on run: consuming CompoundRun) {
        guard let status = advance(&run) else {
            let id = run.id
            runs[id] = consume run
            return
        }
        finish(run, run.reply(status))
    }

    /// Until the compound is over, which is told by its status, or waits.
    private mutating func advance(_ run: inout CompoundRun) -> NFSStatus? {
        guard run.minor <= 2 else { return .minorVersMismatch }
        guard run.left + run.position <= limits.operations else { return run.minor == 0 ? .resource : .tooManyOps }
        if run.position == 0, run.operation == nil, runs.count >= limits.compounds { return .delay }
        while run.left > 0 {
            if run.operation == nil {
                guard let number = try? run.arguments.uint32() else { return .badxdr }
                run.begin(number, at: now)
            }
            let number = run.operation!
            run.body.removeAll()
            var arguments = run.arguments
            do throws(Stop) {
                try perform(number, &run, &arguments)
                count(run, .ok, run.body.bytes)
                figures.add(number, now - run.began, isError: false)
                keepAttributes(run)
                run.end(number, arguments)
            } catch {
                if case .waiting = error { return nil }
                // It may have been done in part.
                if case .object(let filesystem, let inode)? = run.current {
                    dropAttributes(of: ObjectKey(filesystem: filesystem, inode: inode))
                }
                figures.add(number, now - run.began, isError: error.isError)
                switch error {
                case .waiting: return nil
                case .replay(let status): return status
                case .again(let status, let body, let current):
                    run.body = XDRWriter()
                    run.body.write(fixed: body)
                    guard status == .ok else {
                        run.append(number, status, body)
                        return status
                    }
                    // The arguments that were not read are behind those of the same operation: it was read as a whole before.
                    run.current = current
                    run.end(number, arguments)
                case .result(let status, let rest):
                    count(run, status, rest)
                    run.data = nil
                    run.append(number, status, rest)
                    return status
                case .status(let found):
                    let status = found.told(minor: run.minor)
                    run.data = nil
                    count(run, status, [])
                    // SETATTR tells what was set also where it failed.
                    run.append(status == .opIllegal ? 10_044 : number, status, number == 34 ? [0, 0, 0, 0] : [])
                    return status
                }
            }
        }
        return .ok
    }

    /// The reply goes out, and into its slot.
    mutating func finish(_ run: CompoundRun, _ parts: [any OpaqueBytes]) {
        if let number = run.delegation { delegations.grants[number] = nil }
        // No state has taken it: the operation has failed.
        if let number = run.reservation { unreserve([number]) }
        if let slot = run.slot { keep(parts, of: run, slot.session, slot.number) }
        answerAgain(run, parts)
        send(parts, run.transaction, on: run.connection)
    }

    mutating func send(_ parts: [any OpaqueBytes], _ transaction: UInt32, on connection: ConnectionID) {
        guard addresses[connection] != nil else { return }
        effects.append(.reply(connection, [RPCReply.accepted(transaction, .success).bytes] + parts))
    }
}
