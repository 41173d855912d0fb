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

/// The clients' connections, and what each may do by its address, its port and its use of TLS.
struct ConnectionTable: Sendable {
    private let squash: NFSSquash
    private let rules: [NFSRule]
    /// Refuse source ports from 1024 up, which any user of a client host can bind.
    private let requiresPrivilegedPort: Bool
    private let security: NFSTransportSecurity
    private(set) var addresses: [ConnectionID: String] = [:]
    private var ruled: [ConnectionID: NFSRule] = [:]
    /// Connections that continue inside TLS.
    private(set) var secured: Set<ConnectionID> = []

    init(squash: NFSSquash, rules: [NFSRule], requiresPrivilegedPort: Bool, security: NFSTransportSecurity) {
        (self.squash, self.rules, self.requiresPrivilegedPort, self.security) = (squash, rules, requiresPrivilegedPort, security)
    }

    /// The rule for a connection from this address and source port.
    func rule(for address: String, port: Int) -> NFSRule? {
        guard port < 1_024 || !requiresPrivilegedPort else { return NFSRule(network: nil, access: .none) }
        return rules.first { $0.matches(address) }
    }

    /// False if hosts without access now have more than `refusedLimit` connections. They must not take those that others need.
    mutating func add(_ connection: ConnectionID, address: String, port: Int, refusedLimit: Int) -> Bool {
        addresses[connection] = address
        ruled[connection] = rule(for: address, port: port)
        // any order: a count
        return ruled[connection]?.access != NFSRule.Access.none || ruled.values.count(where: { $0.access == .none }) <= refusedLimit
    }

    mutating func remove(_ connection: ConnectionID) {
        (addresses[connection], ruled[connection]) = (nil, nil)
        secured.remove(connection)
    }

    /// Who calls, by the rule for the machine that the call has come from.
    func caller(_ credential: RPCCredential, on connection: ConnectionID) -> Caller {
        let rule = ruled[connection]
        return Caller(credential, rule?.squash ?? squash, readsOnly: rule?.access == .readOnly)
    }

    /// Answers a call that begins TLS, lacks required TLS, or comes from a host without access. Nil if the call may proceed.
    ///
    /// The listener guarantees that after `beginTLS` every record of the connection has come through TLS.
    mutating func intercept(_ call: RPCCall, on connection: ConnectionID) -> [NFSEffect]? {
        func refusal(_ why: RPCRefusal.Authentication) -> [NFSEffect] {
            RPCReply.denied(.authentication(transaction: call.transaction, why.rawValue)).map { [.reply(connection, [$0])] } ?? []
        }
        let isInside = secured.contains(connection)
        guard call.credential.flavor == RPCCredential.tls else {
            let isRefused = security == .required && !isInside || ruled[connection]?.access == NFSRule.Access.none
            // RFC 5531 §12.1: procedure 0 needs no authentication, in whatever program.
            return isRefused && call.procedure != 0 ? refusal(.tooWeak) : nil
        }
        // RFC 9289 §4.1: no other procedure, and not twice.
        guard call.procedure == 0, !isInside, security != .off else { return refusal(.badCredential) }
        secured.insert(connection)
        return [.beginTLS(connection, RPCReply.beginTLS(call.transaction))]
    }
}
