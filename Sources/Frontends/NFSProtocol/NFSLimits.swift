/// Bounds of the server; each says what is answered beyond it.
package struct NFSLimits: Hashable, Sendable {
    /// Seconds after which the state of a silent client may end.
    package var leaseSeconds: UInt32 = 90
    /// Bytes of one READ or WRITE.
    package var transferBytes = 1 << 20
    /// Operations of a compound; more are NFS4ERR_TOO_MANY_OPS, in 4.0 NFS4ERR_RESOURCE.
    package var operations = 64
    /// Requests of a session at once. A client is given at most these.
    package var slots = 64
    /// Bytes of a reply that is kept to be sent again. One that must be, and would be longer, ends with NFS4ERR_REP_TOO_BIG_TO_CACHE.
    package var keptReplyBytes = 4_096
    /// Of one that the client does not ask for, and that is kept because something may have changed.
    package var unaskedReplyBytes = 1_024
    /// Replies that are kept in case the request comes again, and their bytes: those of minor version 0, and as many in the slots of all sessions.
    /// Beyond it the oldest go.
    package var keptReplies = 65_536
    package var allKeptReplyBytes = 16 << 20
    /// For how long those of minor version 0 are.
    package var keptReplySeconds = 120
    /// Clients; more are NFS4ERR_DELAY, in 4.0 NFS4ERR_RESOURCE.
    package var clients = 4_096
    /// Sessions of one of them; more are NFS4ERR_NOSPC.
    package var sessionsPerClient = 16
    /// Open files and lock owners of all clients; more are NFS4ERR_DELAY, in 4.0 NFS4ERR_RESOURCE.
    package var states = 262_144
    /// Delegations of a client; more are not given. 0: none at all, and no back channel.
    package var delegations = 1_024
    /// Connections to clients of 4.0; those beyond get no delegations.
    package var callbackConnections = 1_024
    /// Versions of volumes that are looked at; one more is NFS4ERR_DELAY until another one is let go of.
    package var versions = 256
    /// Connections of machines that may see nothing, which are told so; more are closed as they come.
    package var refusedConnections = 16
    /// Compounds under way; more are NFS4ERR_DELAY.
    package var compounds = 4_096
    /// Seconds after which a session of the seam that nobody uses is ended.
    package var idleSeconds: UInt32 = 300
    package init() {}

    /// Bytes of a record: a WRITE with what is around it.
    package var recordBytes: Int { transferBytes + (64 << 10) }
}

/// Whose word counts.
package enum NFSSquash: String, Hashable, Sendable, CaseIterable, Codable {
    /// User 0 becomes nobody. The default.
    case root
    /// Users are as their machine says, root too: where all machines that reach the port are trusted.
    case none
    /// Everybody is nobody.
    case all
}
