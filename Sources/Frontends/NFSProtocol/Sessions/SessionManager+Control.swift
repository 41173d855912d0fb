import FileAPI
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

// Operations on existing clients and sessions.
extension SessionManager {
    func renewLease(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let id = try server.client(ClientID(rawValue: try arguments.uint64()), &run)
        // The lease is renewed all the same.
        if server.isPathDown(id) { throw .status(.cbPathDown) }
    }

    /// What the client has not reclaimed of what it had is given up.
    func reclaimComplete(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let isOneFilesystem = try arguments.bool()
        guard let slot = run.slot else { throw .status(.opNotInSession) }
        if isOneFilesystem {
            _ = try run.current.required()
            return
        }
        guard server.clients[slot.session.client]?.hasReclaimed == false else { throw .status(.completeAlready) }
        let registrations = server.clients[slot.session.client]!.registrations
        for (place, filesystem) in registrations.keys.sorted().enumerated() where registrations[filesystem]!.told.isKnown {
            // Where this fails it ends with its lease.
            _ = try server.attempt(&run, 1 + place, filesystem.rootUser, .client(.complete(registrations[filesystem]!.told.number)))
        }
        server.clients[slot.session.client]?.hasReclaimed = true
    }

    func destroyClient(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let id = ClientID(rawValue: try arguments.uint64())
        guard let client = server.clients[id], client.minor > 0 else { throw .status(.staleClientid) }
        guard client.sessions.isEmpty, client.states.isEmpty else { throw .status(.clientidBusy) }
        server.end(id)
    }

    func destroySession(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let key = try arguments.sessionKey()
        guard let session = server.sessions[key] else { throw .status(.badsession) }
        // RFC 8881 §18.37.3 wants a connection that is associated with the session. Any of the same machine is taken for one: clients that have
        // several open them again as they need them, and may do so for this very request.
        guard session.address == server.connections.addresses[run.connection] else { throw .status(.connNotBoundToSession) }
        // In a compound of the session itself it must be the last operation; others may be under way in no case.
        if let slot = run.slot, slot.session == key, run.left > 1 { throw .status(.notOnlyOp) }
        let mine = run.slot.map { $0.session == key ? 1 : 0 } ?? 0
        guard session.slots.count(where: \.isUnderWay) <= mine else { throw .status(.delay) }
        server.end(key)
        server.clients[key.client]?.sessions.removeAll { $0 == key }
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

    func backchannelControl(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let program = try arguments.uint32()
        let credential = try callbackCredential(&arguments)
        guard let slot = run.slot, let credential else { return }
        server.sessions[slot.session]?.back?.program = program
        server.sessions[slot.session]?.back?.credential = credential
        server.sessions[slot.session]?.unboundBack?.program = program
        server.sessions[slot.session]?.unboundBack?.credential = credential
    }

    func bindConnection(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let key = try arguments.sessionKey()
        let direction = try arguments.uint32()
        _ = try arguments.bool()
        guard let session = server.sessions[key] else { throw .status(.badsession) }
        guard (1...3).contains(direction) || direction == 7 else { throw .status(.badxdr) }
        var told: UInt32 = 1
        if let back = session.back ?? session.unboundBack {
            // CDFC4_BACK alone, or one of the two that take both.
            if direction != 1 {
                told = direction == 2 ? 2 : 3
                server.sessions[key]!.back = back
                server.sessions[key]!.unboundBack = nil
                server.sessions[key]!.back!.connections = back.connections.filter { $0 != run.connection } + [run.connection]
            }
        } else {
            // CDFC4_BACK and CDFC4_BACK_OR_BOTH can not be had; the others become CDFS4_FORE.
            guard direction != 2, direction != 7 else { throw .status(.inval) }
        }
        server.sessions[key]!.address = server.connections.addresses[run.connection]
        key.encode(to: &run.body)
        run.body.write(told)
        run.body.write(false)
    }

    /// The reply of a compound that had a slot, where the client wants that, or something may have changed: all others may be carried out again
    /// (RFC 8881 §2.10.6.1.3).
    func keep(_ parts: [any OpaqueBytes], of run: CompoundRun, _ key: SessionKey, _ number: Int, _ server: inout ServerState) {
        guard server.sessions[key] != nil else { return }
        server.sessions[key]!.slots[number].isUnderWay = false
        let bytes = parts.reduce(0) { $0 + $1.count }
        // Those that must be kept are no longer (`requireRoom`).
        let limit = run.wantsReplyKept ? server.limits.keptReplyBytes : run.mayHaveChanged ? server.limits.unaskedReplyBytes : 0
        guard bytes <= limit else { return }
        server.slotReplies.keep(parts.joined(), bytes, for: SlotKey(session: key, number: number), now: server.now, server.limits)
    }
}
