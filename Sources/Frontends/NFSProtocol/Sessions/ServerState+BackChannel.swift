import Primitives

// Calls to clients over their own connections (RFC 8881 §2.10.3.1).

extension ServerState {
    func hasBackChannel(_ client: ClientRecord) -> Bool {
        client.sessions.contains { sessions[$0]?.back?.connections.isEmpty == false }
    }

    /// Whether who asks has a session that it is called in, though it may have to bind a connection for that anew.
    func isCalled(_ run: CompoundRun) -> Bool { run.slot.map { sessions[$0.session]?.back != nil } ?? false }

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
            let handle = object.handle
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
            return effects.append(.close(connection, why: "unexpected RPC reply"))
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
