package import FileAPI
internal import FileService
internal import NIOCore
internal import Primitives

/// Collects changes, cuts them into batches within the node's limits, and sends those in order.
package struct BatchWriter: Sendable {
    /// The first change that failed. If a request failed as a whole, `path` is that of its first change.
    package struct Failure: Error {
        package let path: FilePath
        package let cause: FileFailure
    }

    private struct Pending: Sendable {
        var changes: [ChangeBatch.Change] = []
        var paths: [FilePath] = []
        var payload = ByteBuffer()
        var encodedSize = 0
    }

    /// A node may refuse a whole request for a path longer than this. Such a path starts a batch, so that the error names it.
    private static let longPath = 4_000

    private var batches: [Pending] = []

    package init() {}

    /// Adds one of the operations that `ChangeBatch.Action.operation` allows.
    package mutating func add(_ operation: FileOperation, at path: FilePath) { append(.operation(operation), at: path) }

    /// Adds a whole file of at most `ChangeBatch.fileLimit` bytes.
    package mutating func put(_ content: UnsafeRawBufferPointer, at path: FilePath, _ options: PutOptions) {
        let length = UInt32(content.count)
        append(.put(path, length: length, mode: options.permissions, modified: options.modified, refuseExisting: !options.force), at: path)
        batches[batches.count - 1].payload.writeBytes(content)
    }

    private mutating func append(_ action: ChangeBatch.Action, at path: FilePath) {
        let change = ChangeBatch.Change(action)
        let size = change.encodedSize
        if path.encodedSize > Self.longPath || !hasRoom(encodedSize: size, length: action.length) { batches.append(Pending()) }
        let last = batches.count - 1
        batches[last].changes.append(change)
        batches[last].paths.append(path)
        batches[last].encodedSize += size
    }

    private func hasRoom(encodedSize: Int, length: Int) -> Bool {
        guard let last = batches.last else { return false }
        return last.changes.count < ChangeBatch.changeLimit && last.encodedSize + encodedSize <= ChangeBatch.encodedLimit
            && last.payload.readableBytes + length <= ChangeBatch.contentLimit
    }

    /// Applies the changes up to the first that fails.
    package func send(by client: APIClient, session: SessionID) async throws(Failure) {
        for pending in batches {
            let batch = ChangeBatch(id: .random(in: 1 ... .max), changes: pending.changes)
            let value: FileValue
            do throws(FileFailure) {
                let reply = try await client.perform(.batch(batch), session: session, payload: pending.payload, within: BatchBudget.timeout)
                value = reply.outcome.value
            } catch {
                throw Failure(path: pending.paths[0], cause: error)
            }
            guard case .batch(let result) = value, result.failure != nil || Int(result.applied) == pending.changes.count else {
                throw Failure(path: pending.paths[0], cause: client.unexpectedResponse(to: "batch"))
            }
            if let cause = result.failure {
                throw Failure(path: pending.paths[min(Int(result.applied), pending.paths.count - 1)], cause: cause)
            }
        }
    }
}
