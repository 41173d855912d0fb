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
        guard case .opened(let handle, let attributes) = outcome.value else { throw .unexpectedReply(to: .open(path: path, mode: mode)) }
        return (handle, attributes, outcome.cost)
    }

    /// Removes a file, or with `recursive` a tree of any size, and returns the cost of the last step.
    ///
    /// A node removes a limited number of objects at a time, and fails with `tooLarge` while more are left. `partial` is called after
    /// each such step.
    @discardableResult
    package func removeAll(_ path: FilePath, recursive: Bool = true, partial: () -> Void = {}) async throws(FileFailure) -> OperationCost {
        try await repeatingRemoval(partial: partial) { () async throws(FileFailure) -> OperationCost in
            try await perform(.remove(path: path, recursive: recursive)).cost
        }
    }

    /// Returns fewer than `length` bytes at the end of the file.
    package func read(_ handle: HandleID, offset: UInt64, length: Int) async throws(FileFailure) -> (data: ByteBuffer, cost: OperationCost)
    {
        let (outcome, data) = try await perform(.read(handle: handle, offset: offset, length: UInt32(length)), payload: nil)
        return (data ?? ByteBuffer(), outcome.cost)
    }
}

/// Repeats a recursive removal while it stops at the node's limit of objects, up to 100,000 times.
package func repeatingRemoval<Value>(partial: () -> Void = {}, _ remove: () async throws(FileFailure) -> Value) async throws(FileFailure)
    -> Value
{
    for _ in 1..<100_000 {
        do throws(FileFailure) { return try await remove() } catch { guard error.code == .tooLarge else { throw error } }
        partial()
    }
    return try await remove()
}
