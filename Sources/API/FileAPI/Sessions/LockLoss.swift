extension FileFailure {
    /// The cause of a request that the leader refused because its session no longer holds its lock.
    package static let lockLoss = "its lock was lost because the lease expired"

    package var isLockLoss: Bool { code == .ioError && cause == Self.lockLoss }
}
