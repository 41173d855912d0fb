import APIClient
import APISchema
import Console
import FileAPI
import FileService
import LocalCluster
import NIOCore
import Primitives

/// File operations in one session.
package struct Files: FileSession {
    let client: APIClient
    let names: FailureNames
    let session: SessionID
    let stallRule: StallRule?
    private var limit: Duration?

    /// `replica` is the client of the session's node, if that is not the connection's.
    init(_ connection: Connection, _ names: FailureNames, session: SessionID, replica: APIClient? = nil) {
        client = replica ?? connection.client
        stallRule = connection.stallRule
        self.names = names
        self.session = session
    }

    var filesystem: FilesystemID { names.filesystem }
    var label: String { names.label }

    /// A path and whose it is, for errors.
    func shown(_ path: FilePath) -> String { names.shown(path) }

    func missing(_ path: FilePath) -> CommandFailure {
        CommandFailure(names.operation, shown(path), "there is no such file or directory", hint: names.lookHint)
    }

    /// The same session with another timeout for each operation; nil selects the default.
    package func within(_ limit: Duration?) -> Files {
        var files = self
        files.limit = limit
        return files
    }

    func perform(_ operation: FileOperation, payload: ByteBuffer?) async throws(FileFailure) -> FileReply {
        try await client.perform(operation, session: session, payload: payload, within: limit)
    }

    func existing(_ path: FilePath, followLinks: Bool = true) async throws -> FileAttributes {
        guard let attributes = try await find(path, followLinks: followLinks) else { throw missing(path) }
        return attributes
    }

    /// Nil if there is no such directory.
    func listIfPresent(_ path: FilePath) async throws -> [FileEntry]? {
        do {
            return try await list(path)
        } catch let failure as FileFailure where failure.code == .notFound || failure.code == .notDirectory {
            return nil
        }
    }

    /// Commits a volume's staged changes; a network file system has none. The timeout grows with the number of `files`.
    func commit(_ kind: FilesystemKind, _ options: CommitOptions, files: Int = 0) async throws -> CommitReceipt? {
        guard kind == .volume else { return nil }
        stallRule?.stopRepeating("outcome unknown: its commit had begun; check `atoll volume history \(names.name)` before retrying")
        let limit = Duration.milliseconds(min(120_000 + Int64(files), APILimits.timeoutMillisecondsMaximum))
        guard case .receipt(let receipt) = try await within(limit).perform(.commit(options)).value else { return nil }
        return receipt
    }
}
