import Primitives

// Calls to clients of 4.0, which have no back channel: the server connects to where SETCLIENTID has said, and gives no delegation before
// CB_NULL was answered there (RFC 7530 §10.2).

/// cb_client4 and callback_ident, and what has become of calls there.
struct CallbackPath: Sendable {
    enum Health: Equatable, Sendable {
        case untried
        /// It has answered; its connection may have been closed since, for being idle.
        case up
        case down(since: Instant)
    }

    let host: String
    let port: Int
    let program: UInt32
    let ident: UInt32
    var health = Health.untried
    var connection: ConnectionID?
    /// CB_NULL was answered over that one.
    var isReady = false

    /// Nil where the client is not to be called. Only the machine that asks is: else anybody could have the server connect to what is
    /// behind its firewall. `address`: a universal one (RFC 5665 §5.2.3), the host and the two bytes of the port.
    init?(network: ArraySlice<UInt8>, address: ArraySlice<UInt8>, program: UInt32, ident: UInt32, from peer: String) {
        let words = String(decoding: address, as: UTF8.self).split(separator: ".", omittingEmptySubsequences: false)
        guard ["tcp", "tcp6"].contains(String(decoding: network, as: UTF8.self)), words.count > 2,
            let high = UInt8(words[words.count - 2]), let low = UInt8(words[words.count - 1]), high | low != 0,
            IPNetwork(words.dropLast(2).joined(separator: "."))?.contains(peer) == true
        else { return nil }
        (host, port) = (peer, Int(high) << 8 | Int(low))
        self.program = program
        self.ident = ident
    }

    /// CB_NULL, or CB_COMPOUND with CB_RECALL, as a record.
    func call(_ transaction: UInt32, recalling: (state: StateID, file: FileHandle)?) -> [UInt8] {
        var writer = XDRWriter(reserving: 160)
        for word in [transaction, 0, 2, program, 1, recalling == nil ? 0 : 1, RPCCredential.sys] { writer.write(word) }
        // Linux takes no CB_COMPOUND from nobody: root, of a machine without a name. No verifier.
        for word: UInt32 in [20, 0, 0, 0, 0, 0, 0, 0] { writer.write(word) }
        guard let recalling else { return writer.bytes }
        // No tag; minor version 0.
        for word in [0, 0, ident, 1, 4] { writer.write(word) }
        recalling.state.encode(to: &writer)
        // The file is not about to be cut.
        writer.write(false)
        writer.write(opaque: recalling.file.bytes)
        return writer.bytes
    }
}

extension ServerState {
    /// A client that could not be called is tried again after so long, where there is a reason to.
    private static let pathPause = Duration.seconds(5)

    /// SETCLIENTID_CONFIRM.
    mutating func takeNextPath(of client: ClientID) {
        guard let record = clients[client] else { return }
        if let connection = record.path?.connection { hangUp(connection, why: "the client's callback address changed") }
        clients[client]!.path = record.nextPath
    }

    /// Whether the client answers calls. If that is not known it is found out, for the next time.
    mutating func isReachable(_ client: ClientID) -> Bool {
        if clients[client]?.path?.health == .up { return true }
        dial(client)
        return false
    }

    /// Whether RENEW is to say NFS4ERR_CB_PATH_DOWN, upon which the client gives its delegations back by itself (RFC 7530 §10.4.6).
    func isPathDown(_ client: ClientID) -> Bool {
        guard let record = clients[client], record.delegations > 0 else { return false }
        return record.path.map { $0.health != .up && $0.health != .untried } ?? true
    }

    private mutating func dial(_ client: ClientID) {
        guard let path = clients[client]?.path, path.connection == nil, delegations.dialled.count < limits.callbackConnections else {
            return
        }
        if case .down(let since) = path.health, now < since + Self.pathPause { return }
        let connection = ConnectionID(dialled: delegations.nextDialled)
        delegations.nextDialled += 1
        delegations.dialled[connection] = client
        clients[client]!.path!.connection = connection
        effects.append(.dial(connection, host: path.host, port: path.port))
    }

    mutating func reached(_ connection: ConnectionID) {
        guard let client = delegations.dialled[connection] else {
            return effects.append(.close(connection, why: "no longer needed"))
        }
        call(client, .probe, of: nil)
    }

    /// False where there is no way now, or enough is under way.
    mutating func callOverPath(_ client: ClientID, _ request: CallbackRequest, of object: ObjectKey) -> Bool {
        guard let path = clients[client]?.path else { return false }
        guard path.isReady else {
            dial(client)
            return false
        }
        // any order: a count
        guard delegations.callbacks.values.count(where: { $0.connection == path.connection }) < BackChannel.slotLimit else { return false }
        call(client, request, of: object)
        return true
    }

    private mutating func call(_ client: ClientID, _ request: CallbackRequest, of object: ObjectKey?) {
        guard let path = clients[client]?.path, let connection = path.connection else { return }
        var recalling: (state: StateID, file: FileHandle)?
        if case .recall(_, let state) = request, let object { recalling = (state, object.handle) }
        let transaction = expect(Callback(slot: nil, connection: connection, request: request, sent: now))
        effects.append(.callBack(connection, path.call(transaction, recalling: recalling)))
    }

    mutating func answeredOverPath(_ connection: ConnectionID, _ answer: CallbackAnswer) {
        guard let client = delegations.dialled[connection] else { return }
        guard answer.isAccepted else { return giveUp(connection, why: "the client rejects callbacks") }
        clients[client]?.path?.health = .up
        clients[client]?.path?.isReady = true
    }

    /// The connection has ended, or could not be made.
    mutating func hungUp(_ connection: ConnectionID) {
        guard let client = delegations.dialled.removeValue(forKey: connection) else { return }
        let wasIdle = clients[client]?.path?.isReady == true && !delegations.callbacks.values.contains { $0.connection == connection }
        if !wasIdle { clients[client]?.path?.health = .down(since: now) }
        clients[client]?.path?.connection = nil
        clients[client]?.path?.isReady = false
        forgetCalls(over: connection)
    }

    mutating func hangUp(_ connection: ConnectionID, why: String) {
        effects.append(.close(connection, why: why))
        hungUp(connection)
    }

    private mutating func giveUp(_ connection: ConnectionID, why: String) {
        if let client = delegations.dialled[connection] { clients[client]?.path?.isReady = false }
        hangUp(connection, why: why)
    }

    /// Once a second.
    mutating func tendPaths() {
        guard !delegations.dialled.isEmpty else { return }
        let late = Set(delegations.callbacks.values.filter { $0.slot == nil && $0.sent + NFSState.callPatience < now }.map(\.connection))
        for connection in late.sorted() { giveUp(connection, why: "the client is not responding") }
    }
}
