package import FileAPI
package import NIOCore

/// What a cache has to know about the snapshot that a volume's session reads.
package struct SessionSnapshot: Sendable {
    /// Grows whenever the session shows something that its own changes do not explain, as after a reload.
    package var epoch: UInt64 = 0
    /// The number of the snapshot on its node (`SessionStatus.reloads`).
    package var view: UInt64 = 0
    /// Whether a cache may answer for the session and send batches. It may not while the session's state is in doubt.
    package var acceptsBatches = false
    /// How often a failover has lost staged changes or the snapshot.
    package var losses: UInt64 = 0
    /// Whether the next commit will report such a loss.
    package var hasLoss = false
    /// Whether a commit may have something to publish.
    package var hasStaged = true
    /// Whether a failover is in progress.
    package var isRecovering = false
    /// Whether a majority of the volume's regions is unreachable.
    package var isCutOff = false

    package init() {}
}

/// A session that can back a mount. The defaults suit a session that never fails over.
package protocol MountableSession: FileSession {

    /// Performs an operation of a volume only if the session still shows `view`, and otherwise fails with `FileFailure.moved`.
    func perform(_ operation: FileOperation, payload: ByteBuffer?, inView view: UInt64) async throws(FileFailure)
        -> FileReply

    /// Returns once the changes so far would survive the loss of both this process and its node.
    func persist() async throws(FileFailure)

    /// Performs a commit, a reload or a status request. It fails after `limit`, or when the node refuses, whatever the timeout policy.
    func perform(_ operation: FileOperation, within limit: Duration) async throws(FileFailure) -> FileValue
    var snapshot: SessionSnapshot { get }

    /// Whether the file can no longer be used, as after a failover that lost its content.
    func isLost(_ handle: HandleID) -> Bool
}

extension MountableSession {

    package func perform(_ operation: FileOperation, within limit: Duration) async throws(FileFailure) -> FileValue {
        try await perform(operation, payload: nil).outcome.value
    }

    package func perform(_ operation: FileOperation, payload: ByteBuffer?, inView view: UInt64)
        async throws(FileFailure) -> FileReply
    {
        try await perform(operation, payload: payload)
    }

    package func persist() async throws(FileFailure) {}

    package var snapshot: SessionSnapshot { SessionSnapshot() }

    package func isLost(_ handle: HandleID) -> Bool { false }
}
