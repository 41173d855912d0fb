import Primitives

/// A session of a client (RFC 8881 §2.10): slots that keep the last reply each, so that a request is carried out once, also when it
/// comes again over another connection.
struct NFSSession: Sendable {
    struct Slot: Sendable {
        var sequence: UInt32 = 0
        /// Whose request it was.
        var principal: ClientRecord.Principal?
        var isUnderWay = false
    }

    let key: SessionKey
    var slots: [Slot]
    let sizes: ChannelSizes
    let operations: Int
    /// Of the machine that has used it last.
    var address: String?
    /// To the client, where it wants to be called.
    var back: BackChannel?
    /// The back channel of a session created without CREATE_SESSION4_FLAG_CONN_BACK_CHAN, until BIND_CONN_TO_SESSION binds a connection.
    var unboundBack: BackChannel?
}

struct SlotKey: Hashable, Sendable {
    let session: SessionKey
    let number: Int
}

extension NFSState {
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

    mutating func createSession(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let id = ClientID(rawValue: try arguments.uint64())
        let sequence = try arguments.uint32()
        let flags = try arguments.uint32()
        var fore = try Channel(&arguments)
        var back = try Channel(&arguments)
        let program = try arguments.uint32()
        let credential = try callbackCredential(&arguments)
        guard let client = clients[id], client.minor > 0 else { throw .status(.staleClientid) }
        if let last = client.lastCreate, last.sequence == sequence {
            guard last.status == .ok else { throw .status(last.status) }
            run.body.write(fixed: last.reply)
            return
        }
        guard sequence == client.sequence else { throw .status(.seqMisordered) }
        // Only the first session confirms the client id, so only its principal must match (RFC 8881 §18.36.4).
        guard client.isConfirmed || client.principal == principal(run) else { throw .status(.clidInuse) }
        guard flags & ~7 == 0 else { throw refuseSession(of: id, sequence, .inval) }
        guard fore.isUsable, back.isUsable, fore.operations >= 2 else { throw refuseSession(of: id, sequence, .toosmall) }
        // No room for another reply cache (RFC 8881 §18.36.4).
        guard client.sessions.count < limits.sessionsPerClient else { throw refuseSession(of: id, sequence, .nospc) }
        try confirmRegistrations(id, &run)
        guard clients[id] != nil else { throw .status(.staleClientid) }
        fore.boundSizes(limits)
        fore.boundCounts(limits)
        back.boundSizes(limits)
        confirm(id)
        let key = SessionKey(client: id, number: nextSession)
        nextSession += 1
        sessions[key] = NFSSession(
            key: key, slots: [NFSSession.Slot](repeating: NFSSession.Slot(), count: Int(fore.requests)), sizes: fore.sizes,
            operations: Int(fore.operations), address: addresses[run.connection])
        // A callback takes two operations.
        if limits.delegations > 0, let credential, back.operations >= 2, back.requests >= 1, back.requestBytes >= 512 {
            let count = min(Int(back.requests), limits.slots, BackChannel.slotLimit)
            let slots = [BackChannel.Slot](repeating: BackChannel.Slot(), count: count)
            // CREATE_SESSION4_FLAG_CONN_BACK_CHAN.
            let isBound = flags & 2 != 0
            let channel = BackChannel(
                program: program, credential: credential, minor: run.minor, slots: slots, connections: isBound ? [run.connection] : [])
            if isBound { sessions[key]!.back = channel } else { sessions[key]!.unboundBack = channel }
        }
        clients[id]!.sessions.append(key)
        var writer = XDRWriter()
        key.encode(to: &writer)
        writer.write(sequence)
        // Not persistent.
        writer.write(UInt32(sessions[key]!.back == nil ? 0 : 2))
        fore.encode(to: &writer)
        back.encode(to: &writer)
        clients[id]!.sequence = sequence &+ 1
        clients[id]!.lastCreate = (sequence, NFSStatus.ok, writer.bytes)
        run.body.write(fixed: writer.bytes)
    }

    /// A CREATE_SESSION that is refused for its arguments or for lack of space still uses up its sequence number (RFC 8881 §18.36.4).
    private mutating func refuseSession(of id: ClientID, _ sequence: UInt32, _ status: NFSStatus) -> Stop {
        clients[id]!.sequence = sequence &+ 1
        clients[id]!.lastCreate = (sequence, status, [UInt8]())
        return .status(status)
    }

    mutating func destroySession(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let key = try arguments.sessionKey()
        guard let session = sessions[key] else { throw .status(.badsession) }
        // RFC 8881 §18.37.3 wants a connection that is associated with the session. Any of the same machine is taken for one: clients that have
        // several open them again as they need them, and may do so for this very request.
        guard session.address == addresses[run.connection] else { throw .status(.connNotBoundToSession) }
        // In a compound of the session itself it must be the last operation; others may be under way in no case.
        if let slot = run.slot, slot.session == key, run.left > 1 { throw .status(.notOnlyOp) }
        let mine = run.slot.map { $0.session == key ? 1 : 0 } ?? 0
        guard session.slots.count(where: \.isUnderWay) <= mine else { throw .status(.delay) }
        end(key)
        clients[key.client]?.sessions.removeAll { $0 == key }
    }

    /// With the replies in its slots.
    mutating func end(_ key: SessionKey) {
        guard let session = sessions.removeValue(forKey: key) else { return }
        for number in session.slots.indices { slotReplies.drop(SlotKey(session: key, number: number)) }
    }

    /// SEQUENCE: the request is new, or its reply is sent again (RFC 8881 §2.10.6).
    mutating func sequence(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let key = try arguments.sessionKey()
        let sequence = try arguments.uint32()
        let number = Int(try arguments.uint32())
        let highest = Int(try arguments.uint32())
        run.wantsReplyKept = try arguments.bool()
        // No copy of the slots may live on: they would be copied with the change of one.
        let known = sessions[key].map { (slots: $0.slots.count, operations: $0.operations, sizes: $0.sizes) }
        guard let session = known else {
            if key.client.rawValue >> 32 != UInt64(boot) { strangers[run.connection] = key.client }
            throw .status(.badsession)
        }
        guard number < session.slots else { throw .status(.badslot) }
        guard highest < session.slots else { throw .status(.badHighSlot) }
        // Before a kept reply too: it may grant a lock that another has had since.
        try confirmRegistrations(key.client, &run)
        guard let slot = sessions[key]?.slots[number] else { throw .status(.badsession) }
        if sequence == slot.sequence {
            // What one user was answered is not for another (§2.10.6.1.3.1).
            guard slot.principal == nil || slot.principal == principal(run) else { throw .status(.seqFalseRetry) }
            // It is being carried out: the client asks again.
            guard !slot.isUnderWay else { throw .status(.delay) }
            guard let reply = slotReplies[SlotKey(session: key, number: number)] else {
                if slot.sequence == 0 { throw .status(.seqMisordered) }
                run.slot = nil
                writeSequence(key, sequence, number, of: session.slots, &run)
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
        writeSequence(key, sequence, number, of: session.slots, &run)
        try run.requireRoom(for: run.body.bytes.count)
        slotReplies.drop(SlotKey(session: key, number: number))
        sessions[key]!.slots[number] = NFSSession.Slot(sequence: sequence, principal: principal(run), isUnderWay: true)
        sessions[key]!.address = addresses[run.connection]
        run.slot = (key, number)
    }

    private func writeSequence(_ key: SessionKey, _ sequence: UInt32, _ number: Int, of slots: Int, _ run: inout CompoundRun) {
        key.encode(to: &run.body)
        run.body.write(sequence)
        run.body.write(UInt32(number))
        run.body.write(UInt32(slots - 1))
        run.body.write(UInt32(slots - 1))
        run.body.write(statusFlags(key))
    }

    /// The reply of a compound that had a slot, where the client wants that, or something may have changed: all others may be carried out again
    /// (RFC 8881 §2.10.6.1.3).
    mutating func keep(_ parts: [any OpaqueBytes], of run: CompoundRun, _ key: SessionKey, _ number: Int) {
        guard sessions[key] != nil else { return }
        sessions[key]!.slots[number].isUnderWay = false
        let bytes = parts.reduce(0) { $0 + $1.count }
        // Those that must be kept are no longer (`requireRoom`).
        let limit = run.wantsReplyKept ? limits.keptReplyBytes : run.mayHaveChanged ? limits.unaskedReplyBytes : 0
        guard bytes <= limit else { return }
        slotReplies.keep(parts.joined(), bytes, for: SlotKey(session: key, number: number), now: now, limits)
    }
}
