import Primitives

/// Whether clients speak inside TLS (RFC 9289).
package enum NFSTransportSecurity: String, Hashable, Sendable, CaseIterable {
    /// A client that asks for it is told that there is none, and may go on in the clear.
    case off
    /// Each client decides.
    case allowed
    /// Nothing but the NULL procedure is answered in the clear.
    case required
}

extension NFSState {
    /// False where the call is answered here: because it begins TLS, or because it may not be made like that.
    ///
    /// Once a connection has been told to begin, all that it brings has come through TLS or not at all: that is the listener's word.
    mutating func isSecure(_ call: RPCCall, on connection: ConnectionID) -> Bool {
        let isInside = secured.contains(connection)
        guard call.credential.flavor == RPCCredential.tls else {
            // RFC 5531 §12.1: procedure 0 needs no authentication, in whatever program.
            guard security == .required, !isInside, call.procedure != 0 else { return true }
            return refuse(call, .tooWeak, on: connection)
        }
        // RFC 9289 §4.1: no other procedure, and not twice.
        guard call.procedure == 0, !isInside, security != .off else { return refuse(call, .badCredential, on: connection) }
        secured.insert(connection)
        effects.append(.beginTLS(connection, RPCReply.beginTLS(call.transaction)))
        return false
    }

    mutating func refuse(_ call: RPCCall, _ why: RPCRefusal.Authentication, on connection: ConnectionID) -> Bool {
        if let reply = RPCReply.denied(.authentication(transaction: call.transaction, why.rawValue)) {
            effects.append(.reply(connection, [reply]))
        }
        return false
    }
}
