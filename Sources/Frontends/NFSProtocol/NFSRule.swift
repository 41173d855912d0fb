package import Primitives

/// What the machines of a network may do. The first rule that an address is in counts; one that is in none may do everything.
/// A last rule without a network changes that default.
///
/// Rules are part of each node's configuration, because addresses depend on where they are seen. A host without access gets AUTH_TOOWEAK
/// for the whole call, so it cannot create state or probe other sessions.
package struct NFSRule: Hashable, Sendable {
    package enum Access: String, Hashable, Sendable, CaseIterable {
        case readWrite = "read-write"
        /// As if all file systems were read-only.
        case readOnly = "read-only"
        /// Nothing is served.
        case none
    }

    /// Nil matches every host.
    let network: IPNetwork?
    package let access: Access
    /// Nil: the server's.
    let squash: NFSSquash?

    package init(network: IPNetwork?, access: Access, squash: NFSSquash? = nil) {
        self.network = network
        self.access = access
        self.squash = squash
    }

    package func matches(_ address: String) -> Bool { network?.contains(address) ?? true }
}

extension NFSState {
    /// Who calls, by the rule for the machine that the call has come from.
    func caller(_ credential: RPCCredential, on connection: ConnectionID) -> Caller {
        let rule = ruled[connection]
        return Caller(credential, rule?.squash ?? squash, readsOnly: rule?.access == .readOnly)
    }

    /// The rule for a connection from this address and source port.
    func rule(for address: String, port: Int) -> NFSRule? {
        guard port < 1_024 || !requiresPrivilegedPort else { return NFSRule(network: nil, access: .none) }
        return rules.first { $0.matches(address) }
    }

    /// Whether a connection from this address and source port may see anything.
    package func admits(_ address: String, port: Int = 0) -> Bool { rule(for: address, port: port)?.access != NFSRule.Access.none }

    /// False where the call is refused here: its machine may see nothing, not even sessions and what they keep.
    mutating func isAdmitted(_ call: RPCCall, on connection: ConnectionID) -> Bool {
        // RFC 5531 §12.1: procedure 0 needs no authentication.
        guard ruled[connection]?.access == NFSRule.Access.none, call.procedure != 0 else { return true }
        return refuse(call, .tooWeak, on: connection)
    }

    /// Such machines must not take the connections that others need.
    mutating func limitRefused(_ connection: ConnectionID) {
        // any order: a count
        guard ruled[connection]?.access == NFSRule.Access.none,
            ruled.values.count(where: { $0.access == .none }) > limits.refusedConnections
        else { return }
        effects.append(.close(connection, why: "too many connections from hosts without access"))
    }

    /// Operations that change a file system, whatever their arguments; OPEN looks by itself.
    static func refuseChange(_ number: UInt32) throws(Stop) {
        switch number {
        // CREATE, LINK, REMOVE, RENAME, SETATTR, WRITE; ALLOCATE, COPY, DEALLOCATE, CLONE, SETXATTR, REMOVEXATTR.
        case 6, 11, 28, 29, 34, 38, 59, 60, 62, 71, 73, 75: throw .status(.rofs)
        default: break
        }
    }
}

extension CompoundRun {
    /// For who asks.
    func isReadOnly(_ filesystem: ExportID) -> Bool { caller.readsOnly || filesystem.isReadOnly }
}
