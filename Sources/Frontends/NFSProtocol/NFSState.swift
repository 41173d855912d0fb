package import Primitives

/// An NFS server as one value: records of clients and answers of the cluster in, replies and calls out. It waits for nothing, reads
/// no clock and draws no chance. Versions 4.2 (RFC 7862) in part, 4.1 (RFC 8881)
/// and 4.0 (RFC 7530).
///
/// This type decodes calls, runs compounds and routes each operation to a part (docs/internals/nfs-server.md#structure).
package struct NFSState: Sendable {
    /// The timeout of a connection to a client, and of each callback.
    package static let callPatience = Duration.seconds(10)

    var server: ServerState
    var sessionManager: SessionManager
    var opens = OpenManager()
    var locks = LockManager()
    var directories = DirectoryOperations()
    var data = DataOperations()
    private var replies = ReplyCache()
    private var nextRun: UInt64 = 1
    package private(set) var figures = NFSFigures()

    package init(
        limits: NFSLimits = NFSLimits(), squash: NFSSquash = .root, rules: [NFSRule] = [], security: NFSTransportSecurity = .off,
        requiresPrivilegedPort: Bool = false, identity: String, scope: String, started: WallTime
    ) {
        // Tenths of seconds: another at each start, for ten years. Mixed with the server's name: what another server of the scope has
        // given out means nothing here (RFC 8881 §2.10.4).
        let name = identity.utf8.reduce(UInt32(0x811c_9dc5)) { ($0 ^ UInt32($1)) &* 0x0100_0193 }
        let boot = UInt32(truncatingIfNeeded: started.nanoseconds / 100_000_000) ^ name
        let table = ConnectionTable(squash: squash, rules: rules, requiresPrivilegedPort: requiresPrivilegedPort, security: security)
        server = ServerState(limits: limits, boot: boot, pseudo: PseudoFilesystem(started: started), connections: table)
        sessionManager = SessionManager(identity: identity, scope: scope)
    }

    package var counts: (clients: Int, sessions: Int, states: Int, connections: Int) {
        (server.clients.count, server.sessions.count, server.states.count, server.connections.addresses.count)
    }

    /// Whether a connection from this address and source port may see anything.
    package func admits(_ address: String, port: Int = 0) -> Bool {
        server.connections.rule(for: address, port: port)?.access != NFSRule.Access.none
    }

    package var delegationFigures: NFSDelegationFigures {
        var figures = server.delegations.figures
        // any order: a sum of integers
        figures.held = server.delegations.watches.values.reduce(0) { $0 + $1.held }
        return figures
    }

    package mutating func handle(_ event: NFSEvent, now: Instant, civil: WallTime, into out: inout [NFSEffect]) {
        server.now = now
        server.civil = civil
        if server.begun == nil { server.begun = now }
        switch event {
        case .connected(let id, _, _) where id.isDialled: server.reached(id)
        case .disconnected(let id) where id.isDialled: server.hungUp(id)
        case .connected(let id, let address, let port):
            guard !server.connections.add(id, address: address, port: port, refusedLimit: server.limits.refusedConnections) else { break }
            server.effects.append(.close(id, why: "too many connections from hosts without access"))
        case .disconnected(let id):
            server.connections.remove(id)
            sessionManager.forget(id)
            server.backChannelLost(id)
        case .record(let id, let bytes): received(bytes, on: id)
        case .answered(let call, let answer): answered(call, answer)
        case .tick: tick()
        }
        // Most find an empty list: what is in it need not be copied.
        if out.isEmpty { return swap(&out, &server.effects) }
        out.append(contentsOf: server.effects)
        server.effects.removeAll(keepingCapacity: true)
    }

    private mutating func tick() {
        server.expire()
        opens.forgetRefusals(before: server.now)
        server.forgetIdleOwners()
        server.renewRegistrations()
        server.tendPaths()
        server.tendDelegations()
        server.tendReservations()
        locks.tendWaiters(&server)
        directories.holdOn(&server)
        server.endIdleSessions()
    }

    // MARK: Calls

    private mutating func received(_ bytes: [UInt8], on connection: ConnectionID) {
        if RPCCall.isAnswer(bytes) { return server.calledBack(bytes, on: connection) }
        guard !connection.isDialled else { return server.effects.append(.close(connection, why: "expected an RPC reply, got a call")) }
        let call: RPCCall
        do throws(RPCRefusal) { call = try RPCCall(record: bytes) } catch {
            guard let reply = RPCReply.denied(error) else { return server.effects.append(.close(connection, why: "malformed RPC call")) }
            return server.effects.append(.reply(connection, [reply]))
        }
        func refuse(_ status: RPCReply.Accepted) {
            server.effects.append(.reply(connection, [RPCReply.accepted(call.transaction, status).bytes]))
        }
        guard call.program == 100_003 else { return refuse(.programUnavailable) }
        guard call.version == 4 else { return server.effects.append(.reply(connection, [RPCReply.programMismatch(call.transaction)])) }
        if let answer = server.connections.intercept(call, on: connection) { return server.effects.append(contentsOf: answer) }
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
        defer { nextRun += 1 }
        return CompoundRun(
            id: nextRun, connection: connection, call: call, minor: minor, tag: Array(tag),
            caller: server.connections.caller(call.credential, on: connection), left: count, arguments: Arguments(reader),
            replyLimit: server.limits.recordBytes)
    }

    private mutating func answered(_ call: CallID, _ answer: SeamAnswer) {
        if let key = server.closing.removeValue(forKey: call) {
            if case .failed = answer { server.lost(key) }
            if server.objects[key]?.writer == nil, !server.closing.values.contains(key) { server.objects[key]?.pending = nil }
            return server.closeIfUnused(key)
        }
        if server.answeredRegistration(call, answer) || server.answeredDelegation(call, answer) { return }
        if server.answeredReservation(call, answer) { return }
        if locks.answeredForWaiter(call, answer, &server) || locks.answeredUnlock(call, answer, &server) { return }
        guard let id = server.waiting.removeValue(forKey: call), var run = server.runs.removeValue(forKey: id), let asked = run.asked else {
            return
        }
        run.asked = nil
        run.answers[asked.step] = answer
        go(on: consume run)
    }

    /// Moved, and not copied, from hand to hand: it has dozens of parts.
    private mutating func go(on run: consuming CompoundRun) {
        guard let status = advance(&run) else {
            let id = run.id
            server.runs[id] = consume run
            return
        }
        finish(run, run.reply(status))
    }

    /// Until the compound is over, which is told by its status, or waits.
    private mutating func advance(_ run: inout CompoundRun) -> NFSStatus? {
        guard run.minor <= 2 else { return .minorVersMismatch }
        guard run.left + run.position <= server.limits.operations else { return run.minor == 0 ? .resource : .tooManyOps }
        if run.position == 0, run.operation == nil, server.runs.count >= server.limits.compounds { return .delay }
        while run.left > 0 {
            if run.operation == nil {
                guard let number = try? run.arguments.uint32() else { return .badxdr }
                run.begin(number, at: server.now)
            }
            let number = run.operation!
            run.body.removeAll()
            var arguments = run.arguments
            do throws(Stop) {
                try perform(number, &run, &arguments)
                server.count(run, .ok, run.body.bytes)
                figures.add(number, server.now - run.began, isError: false)
                server.keepAttributes(run)
                run.end(number, arguments)
            } catch {
                if case .waiting = error { return nil }
                // It may have been done in part.
                if let key = run.current?.key { server.dropAttributes(of: key) }
                figures.add(number, server.now - run.began, isError: error.isError)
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
                    server.count(run, status, rest)
                    run.data = nil
                    run.append(number, status, rest)
                    return status
                case .status(let found):
                    let status = found.told(minor: run.minor)
                    run.data = nil
                    server.count(run, status, [])
                    // SETATTR tells what was set also where it failed.
                    run.append(status == .opIllegal ? 10_044 : number, status, number == 34 ? [0, 0, 0, 0] : [])
                    return status
                }
            }
        }
        return .ok
    }

    /// The reply goes out, and into its slot.
    private mutating func finish(_ run: CompoundRun, _ parts: [any OpaqueBytes]) {
        if let number = run.delegation { server.delegations.grants[number] = nil }
        // No state has taken it: the operation has failed.
        if let number = run.reservation { server.unreserve([number]) }
        if let slot = run.slot { sessionManager.keep(parts, of: run, slot.session, slot.number, &server) }
        answerAgain(run, parts)
        send(parts, run.transaction, on: run.connection)
    }

    private mutating func send(_ parts: [any OpaqueBytes], _ transaction: UInt32, on connection: ConnectionID) {
        guard server.connections.addresses[connection] != nil else { return }
        server.effects.append(.reply(connection, [RPCReply.accepted(transaction, .success).bytes] + parts))
    }

    /// False where a request has come before, over another connection: it is answered as it was then, or will be.
    private mutating func isNew(_ run: inout CompoundRun, _ call: RPCCall) -> Bool {
        guard run.minor == 0 else { return true }
        let request = ReplyCache.Request(call, from: server.connections.addresses[run.connection] ?? "")
        switch replies.begin(request, on: run.connection, now: server.now, server.limits) {
        case .new(let isFirst):
            if isFirst { run.request = request }
            return true
        case .underWay: return false
        case .answered(let reply):
            send([reply], run.transaction, on: run.connection)
            return false
        }
    }

    /// Keeps the reply, where the request may have changed something, and sends it to all who wait for it.
    private mutating func answerAgain(_ run: CompoundRun, _ parts: [any OpaqueBytes]) {
        guard let request = run.request else { return }
        let others = replies.end(request, reply: run.mayHaveChanged ? parts.joined() : nil, now: server.now, server.limits)
        for connection in others { send(parts, run.transaction, on: connection) }
    }
}
