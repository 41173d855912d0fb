/// Limits on the state of NFS clients. NFS servers and the leader of a network file system must agree on them.
package enum NFSClientLimits {
    /// Registered clients per file system.
    package static let clients = 4_096
    /// Delegations per file system.
    package static let delegations = 16_384
    /// Share reservations per file system.
    package static let reservations = 65_536
    /// The lowest registration number. All session ids of nodes are below it.
    package static let firstNumber: UInt64 = 1 << 63

    /// How long the leader keeps what a silent client has from whoever asks for it: the lease of the protocol (90 s), and ten more, for its
    /// server may have answered it as long after it told of it, and for clocks that do not run alike.
    package static let lease = Duration.seconds(100)
    /// The same of a client with delegations, which are used without its server: where it has no locks beside them, a server that is cut off
    /// from the leader goes on to renew the client's lease for 98 s, and the client relies on them until that lease is over.
    package static let delegationLease = Duration.seconds(190)
    /// And how long where nobody asks.
    package static let courtesy = Duration.seconds(86_400)
}

extension SessionID {
    /// Whether this lock holder is a registered NFS client rather than a session of a node.
    package var isNFSClient: Bool { rawValue >= NFSClientLimits.firstNumber }
}
