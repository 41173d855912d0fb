package import FileAPI
package import NIOCore
import Primitives

/// The result of a file operation. `data` holds the bytes of a `read`.
package typealias FileReply = (outcome: FileOutcome, data: ByteBuffer?)

/// The result of `FileSession.open`.
package typealias OpenedFile = (handle: HandleID, attributes: FileAttributes, cost: OperationCost)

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

    package func open(_ path: FilePath, _ mode: OpenMode) async throws(FileFailure) -> OpenedFile {
        let outcome = try await perform(.open(path: path, mode: mode))
        guard case .opened(let handle, let attributes) = outcome.value else {
            throw FileFailure(.ioError, operation: "open", object: path.description, cause: "unexpected response from the node")
        }
        return (handle, attributes, outcome.cost)
    }

    /// Returns fewer than `length` bytes at the end of the file.
    package func read(_ handle: HandleID, offset: UInt64, length: Int) async throws(FileFailure) -> (data: ByteBuffer, cost: OperationCost)
    {
        let (outcome, data) = try await perform(.read(handle: handle, offset: offset, length: UInt32(length)), payload: nil)
        return (data ?? ByteBuffer(), outcome.cost)
    }
}
