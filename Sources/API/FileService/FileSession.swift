package import FileAPI
package import NIOCore

/// The result of a file operation. `data` holds the bytes of a `read`.
package typealias FileReply = (outcome: FileOutcome, data: ByteBuffer?)

/// An open session on one file system. Front ends perform all file operations through this protocol.
package protocol FileSession: Sendable {
    /// Performs one operation. `payload` holds the bytes of a `write`. The session decides how long the call may take.
    func perform(_ operation: FileOperation, payload: ByteBuffer?) async throws(FileFailure) -> FileReply
}

extension FileSession {
    /// Performs an operation that carries no bytes in either direction.
    @discardableResult
    package func perform(_ operation: FileOperation) async throws(FileFailure) -> FileOutcome {
        try await perform(operation, payload: nil).outcome
    }
}
