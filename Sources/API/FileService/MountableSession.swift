package import FileAPI
package import NIOCore
package import Primitives

/// What a cache has to know about the snapshot that a volume's session reads.
package struct SessionSnapshot: Sendable {
    /// Grows whenever the session shows something that its own changes do not explain, as after a reload or a failover.
    package var epoch: UInt64 = 0
    /// Whether the node reports reloads and accepts batches. Older nodes do neither.
    package var acceptsBatches = false

    package init() {}
}

/// A session that can back a mount. The defaults suit a session that never fails over.
package protocol MountableSession: FileSession {
    /// Performs one operation. `object` is the inode that it removes or renames, if known. After a lost reply, the session uses it to
    /// distinguish its own change from those of other clients.
    func perform(_ operation: FileOperation, payload: ByteBuffer?, object: InodeID?) async throws(FileFailure) -> FileReply

    /// Waits until a node serves a volume's session. Throws if staged changes were lost.
    func confirm() async throws(FileFailure)
    /// Holds changes back while another process commits or reloads the session, until `resumeWrites` or for a bounded time.
    func pauseWrites() async
    /// Returns false if the node does not answer.
    func resumeWrites() async -> Bool
    var snapshot: SessionSnapshot { get }
}

extension MountableSession {
    package func perform(_ operation: FileOperation, payload: ByteBuffer?, object: InodeID?) async throws(FileFailure) -> FileReply {
        try await perform(operation, payload: payload)
    }

    package func confirm() async throws(FileFailure) {}
    package func pauseWrites() async {}
    package func resumeWrites() async -> Bool { true }
    package var snapshot: SessionSnapshot { SessionSnapshot() }
}
