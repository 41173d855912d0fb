import FileAPI
import Primitives

/// The operations that establish and end client ids and sessions, and SEQUENCE.
struct SessionManager: Sendable {
    /// Who this server is to clients that know several: another for each node.
    private let identity: [UInt8]
    /// Servers of one scope let each other's clients reclaim: those of a cluster.
    private let scope: [UInt8]
    /// Connections that have shown a session which this server has not given, and the client's id in it: the client takes this server for
    /// the one that has, as where one node's address has passed to another.
    private var strangers: [ConnectionID: ClientID] = [:]
    private var nextClient: UInt32 = 1
    private var nextSession: UInt64 = 1

    init(identity: String, scope: String) { (self.identity, self.scope) = (Array(identity.utf8), Array(scope.utf8)) }

    mutating func forget(_ connection: ConnectionID) { strangers[connection] = nil }

    // MARK: Client ids

    /// The cases of RFC 8881 §18.35.5.
    mutating func exchangeID(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let verifier = Array(try arguments.fixed(8))
        let owner = Array(try arguments.opaque(limit: 1_024))
        let flags = try arguments.uint32()
        switch try arguments.uint32() {
        case 0: break
        case 1: throw .status(.inval)
        case 2: throw .status(.encrAlgUnsupp)
        default: throw .status(.badxdr)
        }
        for _ in 0..<(try arguments.count(limit: 1)) {
            _ = try arguments.opaque(limit: 1_024)
            _ = try arguments.opaque(limit: 1_024)
            _ = try arguments.fixed(12)
        }
        let (updates, confirmedFlag): (UInt32, UInt32) = (0x4000_0000, 0x8000_0000)
        // EXCHGID4_FLAG_SUPP_FENCE_OPS (4) exists from 4.2 on.
        let known: UInt32 = run.minor > 1 ? 0x4007_0107 : 0x4007_0103
        guard flags & ~known == 0 else { throw .status(.inval) }
        let confirmed = server.owners[owner]?.confirmed.flatMap { server.clients[$0] }
        let id: ClientID
        var told: UInt32 = 0x0001_0000
        if flags & updates != 0 {
            guard let confirmed, confirmed.minor > 0 else { throw .status(.noent) }
            guard confirmed.verifier == verifier else { throw .status(.notSame) }
            guard confirmed.principal == run.principal else { throw .status(.perm) }
            id = confirmed.id
            told |= confirmedFlag
        } else if let confirmed, confirmed.principal == run.principal, confirmed.verifier == verifier, confirmed.minor > 0 {
            id = confirmed.id
            told |= confirmedFlag
        } else {
            guard !isTaken(owner, from: run.principal, server) else { throw .status(.clidInuse) }
            if let confirmed, confirmed.principal != run.principal { server.end(confirmed.id) }
            id = try admit(owner, verifier, run.principal, minor: run.minor, &server)
            server.clients[id]!.former = strangers[run.connection]
        }
        server.renew(id)
        run.body.write(id.rawValue)
        run.body.write(server.clients[id]!.sequence)
        run.body.write(told)
        run.body.write(UInt32(0))
        // Server owner, this node's alone, and scope: what its clients had can be reclaimed at others.
        run.body.write(UInt64(0))
        run.body.write(opaque: identity)
        run.body.write(opaque: scope)
        run.body.write(UInt32(0))
    }

    /// The cases of RFC 7530 §16.33.5.
    mutating func setClientID(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let verifier = Array(try arguments.fixed(8))
        let owner = Array(try arguments.opaque(limit: 1_024))
        let program = try arguments.uint32()
        let path = CallbackPath(
            network: try arguments.opaque(limit: 128), address: try arguments.opaque(limit: 128), program: program,
            ident: try arguments.uint32(), from: server.connections.addresses[run.connection] ?? "")
        let confirmed = server.owners[owner]?.confirmed.flatMap { server.clients[$0] }
        if isTaken(owner, from: run.principal, server) {
            var holder = XDRWriter()
            holder.write("tcp")
            holder.write("")
            throw .result(.clidInuse, holder.bytes)
        }
        // Each SETCLIENTID replaces the owner's unconfirmed one.
        if let confirmed { server.clients[confirmed.id]?.nextConfirmation = nil }
        let id: ClientID
        if let confirmed, confirmed.verifier == verifier, confirmed.principal == run.principal, confirmed.minor == 0 {
            if let unconfirmed = server.owners[owner]?.unconfirmed { server.end(unconfirmed) }
            // Only its address for calls may be another.
            id = confirmed.id
        } else {
            id = try admit(owner, verifier, run.principal, minor: 0, &server)
        }
        // Calls would go in the clear.
        server.clients[id]!.nextPath = server.connections.secured.contains(run.connection) ? nil : path
        nextSession += 1
        let confirmation: UInt64 = UInt64(server.boot) << 32 | nextSession & 0xffff_ffff
        server.clients[id]!.nextConfirmation = confirmation
        run.body.write(id.rawValue)
        run.body.write(confirmation)
    }

    func confirmClientID(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let id = ClientID(rawValue: try arguments.uint64())
        let confirmation = try arguments.uint64()
        guard let client = server.clients[id], client.minor == 0 else { throw .status(.staleClientid) }
        let isRetransmission = client.confirmation == confirmation
        guard isRetransmission || client.nextConfirmation == confirmation else { throw .status(.staleClientid) }
        guard client.principal == run.principal, !isTaken(client.owner, from: client.principal, server) else { throw .status(.clidInuse) }
        server.renew(id)
        guard !isRetransmission else { return }
        server.clients[id]!.confirmation = confirmation
        server.clients[id]!.nextConfirmation = nil
        confirmClient(id, &server)
        server.takeNextPath(of: id)
    }

    /// Whether the owner's name belongs to another principal that holds state under a valid lease. A session counts as state.
    private func isTaken(_ owner: [UInt8], from principal: ClientRecord.Principal, _ server: ServerState) -> Bool {
        guard let id = server.owners[owner]?.confirmed, let holder = server.clients[id] else { return false }
        guard holder.principal != principal, !server.isExpired(holder) else { return false }
        return !holder.states.isEmpty || !holder.sessions.isEmpty
    }

    /// A new record, not confirmed yet.
    private mutating func admit(
        _ owner: [UInt8], _ verifier: [UInt8], _ principal: ClientRecord.Principal, minor: UInt32, _ server: inout ServerState
    ) throws(Stop) -> ClientID {
        if let old = server.owners[owner]?.unconfirmed { server.end(old) }
        if server.clients.count >= server.limits.clients { server.endLongestSilent { _ in true } }
        guard server.clients.count < server.limits.clients else { throw .status(.resource) }
        let id = ClientID(rawValue: UInt64(server.boot) << 32 | UInt64(nextClient))
        nextClient += 1
        server.clients[id] = ClientRecord(id: id, owner: owner, verifier: verifier, principal: principal, minor: minor, renewed: server.now)
        server.owners[owner, default: ClientIDs()].unconfirmed = id
        return id
    }

    /// The record comes into force; an earlier start of the same client ends with its state.
    private func confirmClient(_ id: ClientID, _ server: inout ServerState) {
        guard let client = server.clients[id], !client.isConfirmed else { return }
        if let old = server.owners[client.owner]?.confirmed, old != id { server.end(old) }
        server.clients[id]!.isConfirmed = true
        server.owners[client.owner] = ClientIDs(confirmed: id, unconfirmed: nil)
    }

    // MARK: Sessions

    /// channel_attrs4 as the server takes it.
    private struct Channel {
        var requestBytes: UInt32
        var replyBytes: UInt32
        var keptReplyBytes: UInt32
        var operations: UInt32
        var requests: UInt32

        init(_ arguments: inout Arguments) throws(Stop) {
            _ = try arguments.uint32()
            requestBytes = try arguments.uint32()
            replyBytes = try arguments.uint32()
            keptReplyBytes = try arguments.uint32()
            operations = try arguments.uint32()
            requests = try arguments.uint32()
            for _ in 0..<(try arguments.count(limit: 1)) { _ = try arguments.uint32() }
        }

        var sizes: ChannelSizes { ChannelSizes(request: Int(requestBytes), reply: Int(replyBytes), keptReply: Int(keptReplyBytes)) }

        /// Whether a lone SEQUENCE and its reply, with their RPC headers, fit. They need up to 100 bytes.
        var isUsable: Bool { requestBytes >= 100 && replyBytes >= 100 }

        mutating func boundSizes(_ limits: NFSLimits) {
            requestBytes = min(requestBytes, UInt32(limits.recordBytes))
            replyBytes = min(replyBytes, UInt32(limits.recordBytes))
            keptReplyBytes = min(keptReplyBytes, UInt32(limits.keptReplyBytes))
        }

        /// For the fore channel only: the server must not change the counts of the back channel (RFC 8881 §18.36.3).
        mutating func boundCounts(_ limits: NFSLimits) {
            operations = min(operations, UInt32(limits.operations))
            requests = max(1, min(requests, UInt32(limits.slots)))
        }

        func encode(to writer: inout XDRWriter) {
            for word in [0, requestBytes, replyBytes, keptReplyBytes, operations, requests, 0] { writer.write(word) }
        }
    }

    mutating func createSession(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let id = ClientID(rawValue: try arguments.uint64())
        let sequence = try arguments.uint32()
        let flags = try arguments.uint32()
        var fore = try Channel(&arguments)
        var back = try Channel(&arguments)
        let program = try arguments.uint32()
        let credential = try callbackCredential(&arguments)
        guard let client = server.clients[id], client.minor > 0 else { throw .status(.staleClientid) }
        if let last = client.lastCreate, last.sequence == sequence {
            guard last.status == .ok else { throw .status(last.status) }
            run.body.write(fixed: last.reply)
            return
        }
        guard sequence == client.sequence else { throw .status(.seqMisordered) }
        // Only the first session confirms the client id, so only its principal must match (RFC 8881 §18.36.4).
        guard client.isConfirmed || client.principal == run.principal else { throw .status(.clidInuse) }
        guard flags & ~7 == 0 else { throw refuseSession(of: id, sequence, .inval, &server) }
        guard fore.isUsable, back.isUsable, fore.operations >= 2 else { throw refuseSession(of: id, sequence, .toosmall, &server) }
        // No room for another reply cache (RFC 8881 §18.36.4).
        guard client.sessions.count < server.limits.sessionsPerClient else { throw refuseSession(of: id, sequence, .nospc, &server) }
        try server.confirmRegistrations(id, &run)
        guard server.clients[id] != nil else { throw .status(.staleClientid) }
        fore.boundSizes(server.limits)
        fore.boundCounts(server.limits)
        back.boundSizes(server.limits)
        confirmClient(id, &server)
        let key = SessionKey(client: id, number: nextSession)
        nextSession += 1
        server.sessions[key] = NFSSession(
            key: key, slots: [NFSSession.Slot](repeating: NFSSession.Slot(), count: Int(fore.requests)), sizes: fore.sizes,
            operations: Int(fore.operations), address: server.connections.addresses[run.connection])
        // A callback takes two operations.
        if server.limits.delegations > 0, let credential, back.operations >= 2, back.requests >= 1, back.requestBytes >= 512 {
            let count = min(Int(back.requests), server.limits.slots, BackChannel.slotLimit)
            let slots = [BackChannel.Slot](repeating: BackChannel.Slot(), count: count)
            // CREATE_SESSION4_FLAG_CONN_BACK_CHAN.
            let isBound = flags & 2 != 0
            let channel = BackChannel(
                program: program, credential: credential, minor: run.minor, slots: slots, connections: isBound ? [run.connection] : [])
            if isBound { server.sessions[key]!.back = channel } else { server.sessions[key]!.unboundBack = channel }
        }
        server.clients[id]!.sessions.append(key)
        var writer = XDRWriter()
        key.encode(to: &writer)
        writer.write(sequence)
        // Not persistent.
        writer.write(UInt32(server.sessions[key]!.back == nil ? 0 : 2))
        fore.encode(to: &writer)
        back.encode(to: &writer)
        server.clients[id]!.sequence = sequence &+ 1
        server.clients[id]!.lastCreate = (sequence, NFSStatus.ok, writer.bytes)
        run.body.write(fixed: writer.bytes)
    }

    /// A CREATE_SESSION that is refused for its arguments or for lack of space still uses up its sequence number (RFC 8881 §18.36.4).
    private func refuseSession(of id: ClientID, _ sequence: UInt32, _ status: NFSStatus, _ server: inout ServerState) -> Stop {
        server.clients[id]!.sequence = sequence &+ 1
        server.clients[id]!.lastCreate = (sequence, status, [UInt8]())
        return .status(status)
    }

    /// SEQUENCE: the request is new, or its reply is sent again (RFC 8881 §2.10.6).
    mutating func sequence(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let key = try arguments.sessionKey()
        let sequence = try arguments.uint32()
        let number = Int(try arguments.uint32())
        let highest = Int(try arguments.uint32())
        run.wantsReplyKept = try arguments.bool()
        // No copy of the slots may live on: they would be copied with the change of one.
        let known = server.sessions[key].map { (slots: $0.slots.count, operations: $0.operations, sizes: $0.sizes) }
        guard let session = known else {
            if key.client.rawValue >> 32 != UInt64(server.boot) { strangers[run.connection] = key.client }
            throw .status(.badsession)
        }
        guard number < session.slots else { throw .status(.badslot) }
        guard highest < session.slots else { throw .status(.badHighSlot) }
        // Before a kept reply too: it may grant a lock that another has had since.
        try server.confirmRegistrations(key.client, &run)
        guard let slot = server.sessions[key]?.slots[number] else { throw .status(.badsession) }
        if sequence == slot.sequence {
            // What one user was answered is not for another (§2.10.6.1.3.1).
            guard slot.principal == nil || slot.principal == run.principal else { throw .status(.seqFalseRetry) }
            // It is being carried out: the client asks again.
            guard !slot.isUnderWay else { throw .status(.delay) }
            guard let reply = server.slotReplies[SlotKey(session: key, number: number)] else {
                if slot.sequence == 0 { throw .status(.seqMisordered) }
                run.slot = nil
                writeSequence(key, sequence, number, of: session.slots, &run, server)
                run.append(53, .ok, run.body.bytes)
                // Alone it has told all.
                guard run.left > 1 else { throw .replay(.ok) }
                var arguments = arguments
                // The operation after SEQUENCE is told (§2.10.6.1.2).
                run.append((try? arguments.uint32()) ?? 10_044, .retryUncachedRep, [])
                throw .replay(.retryUncachedRep)
            }
            run.kept = reply
            throw .replay(.ok)
        }
        guard sequence == slot.sequence &+ 1 else { throw .status(.seqMisordered) }
        guard !slot.isUnderWay else { throw .status(.delay) }
        guard run.left <= session.operations else { throw .status(.tooManyOps) }
        // Before the slot is taken, which an error of SEQUENCE leaves as it was (§2.10.6.4).
        guard run.requestBytes <= session.sizes.request else { throw .status(.reqTooBig) }
        (run.replyLimit, run.keptReplyLimit) = (session.sizes.reply, session.sizes.keptReply)
        writeSequence(key, sequence, number, of: session.slots, &run, server)
        try run.requireRoom(for: run.body.bytes.count)
        server.slotReplies.drop(SlotKey(session: key, number: number))
        server.sessions[key]!.slots[number] = NFSSession.Slot(sequence: sequence, principal: run.principal, isUnderWay: true)
        server.sessions[key]!.address = server.connections.addresses[run.connection]
        run.slot = (key, number)
    }

    private func writeSequence(
        _ key: SessionKey, _ sequence: UInt32, _ number: Int, of slots: Int, _ run: inout CompoundRun, _ server: ServerState
    ) {
        key.encode(to: &run.body)
        run.body.write(sequence)
        run.body.write(UInt32(number))
        run.body.write(UInt32(slots - 1))
        run.body.write(UInt32(slots - 1))
        run.body.write(statusFlags(key, server))
    }

    /// sr_status_flags.
    private func statusFlags(_ key: SessionKey, _ server: ServerState) -> UInt32 {
        guard let client = server.clients[key.client] else { return 0 }
        // SEQ4_STATUS_RECALLABLE_STATE_REVOKED.
        var flags: UInt32 = client.revoked.isEmpty ? 0 : 0x40
        // CB_PATH_DOWN_SESSION, and CB_PATH_DOWN where no other session has one: the client binds a connection anew.
        if let back = server.sessions[key]?.back, back.connections.isEmpty { flags |= server.hasBackChannel(client) ? 0x200 : 0x201 }
        return flags
    }
}
