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
