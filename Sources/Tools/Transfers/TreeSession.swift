package import APIClient
import Console
package import FileAPI
import FileService
import Glibc
package import NIOCore
package import Primitives

/// A session that addresses objects by inode, so that neither path length nor symbolic links matter.
package struct TreeSession: Sendable {
    /// The most that one `read` or `write` carries.
    package static let transferBytes = 4 << 20

    package let client: APIClient
    package let id: SessionID

    /// Runs `body` in a new session that caches nothing. On a volume, the session sees `version`, by default the newest.
    /// New files belong to root, or with `asCaller` to this process's user.
    package static func with<Result>(
        _ client: APIClient, _ filesystem: FilesystemID, readOnly: Bool, version: VersionID? = nil, asCaller: Bool = false,
        _ body: (TreeSession) async throws -> Result
    ) async throws -> Result {
        var options = SessionOptions(readOnly: readOnly, version: version, attributeCache: .zero)
        if asCaller { (options.userID, options.groupID) = (geteuid(), getegid()) }
        let id = try await client.openSession(filesystem, options: options)
        let session = TreeSession(client: client, id: id)
        do {
            if filesystem.kind == .volume, version == nil { try await session.perform(.reload(.latest, discard: false)) }
            let result = try await body(session)
            try? await client.closeSession(id)
            return result
        } catch {
            // In a task of its own, because this one may be cancelled.
            await Task { try? await client.closeSession(id, isPatient: false, within: .seconds(2)) }.value
            throw error
        }
    }

    @discardableResult
    package func perform(_ operation: FileOperation, payload: ByteBuffer? = nil) async throws -> FileValue {
        try await client.perform(operation, session: id, payload: payload, within: .seconds(120)).outcome.value
    }

    /// Removes a tree of any size.
    package func removeAll(_ path: FilePath) async throws { try await ServerSession(client, id: id, within: .seconds(120)).removeAll(path) }

    /// Performs an operation and extracts its result.
    package func query<Value>(_ operation: FileOperation, _ extract: (FileValue) -> Value?) async throws -> Value {
        guard let value = extract(try await perform(operation)) else {
            throw FileFailure(.ioError, operation: "query", object: client.address, cause: "unexpected response")
        }
        return value
    }

    package func stat(_ path: FilePath) async throws -> FileAttributes {
        try await query(.stat(path: path, followLinks: false)) { if case .attributes(let found) = $0 { found } else { nil } }
    }

    /// Nil if the name does not exist.
    package func find(_ path: FilePath) async throws -> FileAttributes? {
        do {
            return try await stat(path)
        } catch {
            guard (error as? FileFailure)?.code == .notFound else { throw error }
            return nil
        }
    }

    package func version() async throws -> VersionID {
        try await query(.sessionStatus) { if case .session(let status) = $0 { status.version } else { nil } }
    }

    package func statistics() async throws -> FilesystemStatistics {
        try await query(.statistics) { if case .statistics(let found) = $0 { found } else { nil } }
    }

    /// Opens a file for `body`. After a failure the handle stays open until the session ends.
    package func reading(_ inode: InodeID, _ body: (HandleID) async throws -> Void) async throws {
        let handle: HandleID = try await query(.open(path: FilePath(inode), mode: .read)) {
            if case .opened(let handle, _) = $0 { handle } else { nil }
        }
        try await body(handle)
        try await perform(.close(handle: handle, abandon: false))
    }

    /// Returns fewer bytes only at the end of the file.
    package func read(_ handle: HandleID, at offset: UInt64, length: UInt64) async throws -> [UInt8] {
        var bytes: [UInt8] = []
        while UInt64(bytes.count) < length {
            let count = UInt32(min(length - UInt64(bytes.count), UInt64(Self.transferBytes)))
            let operation = FileOperation.read(handle: handle, offset: offset + UInt64(bytes.count), length: count)
            guard let data = try await client.perform(operation, session: id, within: .seconds(120)).data, data.readableBytes > 0 else {
                break
            }
            data.withUnsafeReadableBytes { bytes.append(contentsOf: $0) }
        }
        return bytes
    }
}

extension FilePath {
    /// The object itself.
    package init(_ inode: InodeID) { self.init(base: inode, components: []) }
}
