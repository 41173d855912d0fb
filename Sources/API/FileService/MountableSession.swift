package import FileAPI
package import NIOCore
package import Primitives

/// What a cache has to know about the snapshot that a volume's session reads.
package struct SessionSnapshot: Sendable {
    /// Grows whenever the session shows something that its own changes do not explain, as after a reload.
    package var epoch: UInt64 = 0
    /// The number of the snapshot on its node (`SessionStatus.reloads`).
    package var view: UInt64 = 0
    /// Whether the cluster supports `MountStep`.
    package var acceptsMountSteps = false
    /// Network file systems: whether the cluster supports `MountStep.ifNamed`.
    package var checksNames = false
    /// Whether the node reports reloads and accepts batches. Older nodes do neither.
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
    /// Performs one operation. `object` is the inode that it removes or renames, if known. After a lost reply, the session uses it to
    /// distinguish its own change from those of other clients.
    func perform(_ operation: FileOperation, payload: ByteBuffer?, object: InodeID?) async throws(FileFailure) -> FileReply

    /// Performs an operation of a volume only if the session still shows `view`, and otherwise fails with `FileFailure.moved`. Without
    /// `SessionSnapshot.acceptsMountSteps` that holds only for changes, and the caller must check a query's view afterwards.
    func perform(_ operation: FileOperation, payload: ByteBuffer?, object: InodeID?, inView view: UInt64) async throws(FileFailure)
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
    package func perform(_ operation: FileOperation, payload: ByteBuffer?, object: InodeID?) async throws(FileFailure) -> FileReply {
        try await perform(operation, payload: payload)
    }

    package func perform(_ operation: FileOperation, within limit: Duration) async throws(FileFailure) -> FileValue {
        try await perform(operation, payload: nil).outcome.value
    }

    package func perform(_ operation: FileOperation, payload: ByteBuffer?, object: InodeID?, inView view: UInt64)
        async throws(FileFailure) -> FileReply
    {
        try await perform(operation, payload: payload, object: object)
    }

    package func persist() async throws(FileFailure) {}

    package var snapshot: SessionSnapshot { SessionSnapshot() }

    package func isLost(_ handle: HandleID) -> Bool { false }
}
