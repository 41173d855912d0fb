package import FileAPI

// How a server asks its node: the same for the live server and for those of simulated nodes.

extension SeamUser {
    /// Of the node's session for it.
    package var sessionOptions: SessionOptions {
        // Nothing is believed without asking: the clients keep their own caches.
        var options = SessionOptions(userID: user, groupID: group, idleLimit: .seconds(86_400), attributeCache: .zero)
        options.asksOnce = true
        // Clients are told to come again (NFS4ERR_DELAY), and have their slots free to give back what others wait for.
        options.waitsForRecalls = false
        options.readOnly = filesystem.isReadOnly
        options.version = filesystem.version
        return options
    }
}

extension SeamCall {
    /// How long the node goes on with a call. A client waits for its server, so that this is long; what changes something and
    /// has not ended by then may have happened.
    package static let askLimit = Duration.seconds(60)
    private static let changeLimit = Duration.seconds(600)

    package static func limit(_ operation: FileOperation) -> Duration { operation.changesNothing ? askLimit : changeLimit }
}
