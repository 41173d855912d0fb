import APIClient
import FileAPI
import FileService
import NIOCore
import Primitives

/// Lets `get` read a volume's large files from the nodes that hold them.
struct DirectDownloads: FileSession {
    /// A smaller file costs less as one request, or as part of one, than with a handle and a layout.
    private static let minimumBytes: UInt64 = 1 << 20

    private let files: Files
    private let holders: DirectReadClient
    /// Sends only `locate`, which needs an operations connection.
    private let locator: APIClient

    /// Nil for a network file system, and if direct reads are turned off. End it with `shutdown`.
    init?(_ files: Files) {
        guard files.filesystem.kind == .volume, let holders = files.client.directReadClient() else { return nil }
        var options: APIClientOptions = APIClientOptions(timeout: .seconds(2), retryFor: .zero)
        options.streamsOperations = true
        self.files = files
        self.holders = holders
        locator = files.client.sibling(files.client.address, options: options)
    }

    func shutdown() async {
        holders.shutdown()
        await locator.shutdown()
    }

    func suits(_ file: FileAttributes) -> Bool { file.size >= Self.minimumBytes && holders.areUsable }

    func copy(_ handle: HandleID, range: Range<UInt64>, into sink: (ByteBuffer) async throws -> Void) async throws {
        try await read(handle, range: range, holders: holders, into: sink)
    }

    func perform(_ operation: FileOperation, payload: ByteBuffer?) async throws(FileFailure) -> FileReply {
        guard case .locate = operation else { return try await files.perform(operation, payload: payload) }
        do throws(FileFailure) { return try await locator.perform(operation, session: files.session) } catch {
            guard error.code == .unavailable || error.code == .timedOut else { throw error }
            // A proxy may pass requests and yet break operations connections. If the node is at fault, the next read reports that.
            throw FileFailure(.notSupported, operation: error.operation, object: error.object, cause: error.cause)
        }
    }
}
