import Primitives

// Calls to clients over their own connections, and what SEQUENCE tells of it (RFC 8881 §2.10.3.1, §18.46.3).

extension NFSState {
    func hasBackChannel(_ client: ClientRecord) -> Bool {
        client.sessions.contains { sessions[$0]?.back?.connections.isEmpty == false }
    }

    /// Whether who asks has a session that it is called in, though it may have to bind a connection for that anew.
    func isCalled(_ run: CompoundRun) -> Bool { run.slot.map { sessions[$0.session]?.back != nil } ?? false }

    /// sr_status_flags.
    func statusFlags(_ key: SessionKey) -> UInt32 {
        guard let client = clients[key.client] else { return 0 }
        // SEQ4_STATUS_RECALLABLE_STATE_REVOKED.
        var flags: UInt32 = client.revoked.isEmpty ? 0 : 0x40
        // CB_PATH_DOWN_SESSION, and CB_PATH_DOWN where no other session has one: the client binds a connection anew.
        if let back = sessions[key]?.back, back.connections.isEmpty { flags |= hasBackChannel(client) ? 0x200 : 0x201 }
        return flags
    }

    /// callback_sec_parms4<>: the first that can be used; nil where only RPCSEC_GSS is offered.
    func callbackCredential(_ arguments: inout Arguments) throws(Stop) -> BackChannel.Credential? {
        var found: BackChannel.Credential?
        for _ in 0..<(try arguments.count(limit: 16)) {
            switch try arguments.uint32() {
            case RPCCredential.none: found = found ?? BackChannel.Credential(flavor: RPCCredential.none, body: [])
            case RPCCredential.sys:
                var body = XDRWriter()
                body.write(try arguments.uint32())
                body.write(opaque: Array(try arguments.opaque(limit: 255)))
                body.write(try arguments.uint32())
                body.write(try arguments.uint32())
                let groups = try arguments.count(limit: 16)
                body.write(UInt32(groups))
                for _ in 0..<groups { body.write(try arguments.uint32()) }
                found = found ?? BackChannel.Credential(flavor: RPCCredential.sys, body: body.bytes)
            case 6:
                _ = try arguments.uint32()
                _ = try arguments.opaque(limit: 1_024)
                _ = try arguments.opaque(limit: 1_024)
            default: throw .status(.badxdr)
            }
        }
        return found
    }

    mutating func backchannelControl(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let program = try arguments.uint32()
        let credential = try callbackCredential(&arguments)
        guard let slot = run.slot, let credential else { return }
        sessions[slot.session]?.back?.program = program
        sessions[slot.session]?.back?.credential = credential
        sessions[slot.session]?.unboundBack?.program = program
        sessions[slot.session]?.unboundBack?.credential = credential
    }

    mutating func bindConnection(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let key = try arguments.sessionKey()
        let direction = try arguments.uint32()
        _ = try arguments.bool()
        guard let session = sessions[key] else { throw .status(.badsession) }
        guard (1...3).contains(direction) || direction == 7 else { throw .status(.badxdr) }
        var told: UInt32 = 1
        if let back = session.back ?? session.unboundBack {
            // CDFC4_BACK alone, or one of the two that take both.
            if direction != 1 {
                told = direction == 2 ? 2 : 3
                sessions[key]!.back = back
                sessions[key]!.unboundBack = nil
                sessions[key]!.back!.connections = back.connections.filter { $0 != run.connection } + [run.connection]
            }
        } else {
            // CDFC4_BACK and CDFC4_BACK_OR_BOTH can not be had; the others become CDFS4_FORE.
            guard direction != 2, direction != 7 else { throw .status(.inval) }
        }
        sessions[key]!.address = addresses[run.connection]
        key.encode(to: &run.body)
        run.body.write(told)
        run.body.write(false)
    }

    /// Asks something of a client about a file; false where there is no way or no free slot now.
    mutating func callBack(_ client: ClientID, _ request: CallbackRequest, of object: ObjectKey) -> Bool {
        if clients[client]?.minor == 0 { return callOverPath(client, request, of: object) }
        for key in clients[client]?.sessions ?? [] {
            guard let back = sessions[key]?.back, let connection = back.connections.last,
                let slot = back.slots.firstIndex(where: { !$0.isBusy })
            else { continue }
            let transaction = expect(
                Callback(slot: SlotKey(session: key, number: slot), connection: connection, request: request, sent: now))
            sessions[key]!.back!.slots[slot].isBusy = true
            let handle = FileHandle.object(object.filesystem, object.inode)
            effects.append(.callBack(connection, back.call(transaction, key, slot: slot, request, handle)))
            return true
        }
        return false
    }

    /// The number under which it is to be answered.
    mutating func expect(_ callback: Callback) -> UInt32 {
        defer { delegations.nextCallback &+= 1 }
        delegations.callbacks[delegations.nextCallback] = callback
        return delegations.nextCallback
    }

    /// A record that answers a call of the server's.
    mutating func calledBack(_ record: [UInt8], on connection: ConnectionID) {
        let transaction = record.prefix(4).reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
        guard let callback = delegations.callbacks[transaction], callback.connection == connection else {
            effects.append(.close(connection, why: "unexpected RPC reply"))
            return
        }
        delegations.callbacks[transaction] = nil
        let answer = CallbackAnswer(record: record, isInSession: callback.slot != nil)
        if callback.slot == nil { answeredOverPath(connection, answer) }
        if let slot = callback.slot, var back = sessions[slot.session]?.back {
            back.slots[slot.number].isBusy = false
            switch answer.sequence {
            case NFSStatus.ok.rawValue: back.slots[slot.number].sequence &+= 1
            // It counts from the beginning.
            case NFSStatus.seqMisordered.rawValue: back.slots[slot.number].sequence = 1
            case NFSStatus.delay.rawValue: break
            // Nobody listens there: SEQUENCE says so.
            default: back.connections.removeAll { $0 == connection }
            }
            sessions[slot.session]!.back = back
        }
        answered(callback, answer)
    }

    /// A connection has ended: what was called over it is called again over another, under the same number, for it may have been heard.
    mutating func backChannelLost(_ connection: ConnectionID) {
        // any order: each session is changed for itself
        for key in sessions.keys where sessions[key]!.back?.connections.contains(connection) == true {
            sessions[key]!.back!.connections.removeAll { $0 == connection }
        }
        forgetCalls(over: connection)
    }

    mutating func forgetCalls(over connection: ConnectionID) {
        for transaction in delegations.callbacks.keys.sorted() where delegations.callbacks[transaction]!.connection == connection {
            let callback = delegations.callbacks.removeValue(forKey: transaction)!
            if let slot = callback.slot { sessions[slot.session]?.back?.slots[slot.number].isBusy = false }
            if let number = callback.request.delegation { delegations.recalls[number]?.isAsked = false }
        }
    }
}
