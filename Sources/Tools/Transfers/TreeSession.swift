package import APIClient
import Console
package import FileAPI
package import FileService
import Glibc
package import NIOCore
package import Primitives

/// A session that addresses objects by inode, so that neither path length nor symbolic links matter.
package struct TreeSession: FileSession {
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

    package func perform(_ operation: FileOperation, payload: ByteBuffer?) async throws(FileFailure) -> FileReply {
        try await client.perform(operation, session: id, payload: payload, within: .seconds(120))
    }

    package func statistics() async throws -> FilesystemStatistics {
        try await query(.statistics) { if case .statistics(let found) = $0 { found } else { nil } }
    }

    /// Opens a file for `body`. After a failure the handle stays open until the session ends.
    package func reading(_ inode: InodeID, _ body: (HandleID) async throws -> Void) async throws {
        let handle = try await open(FilePath(inode), .read).handle
        try await body(handle)
        try await perform(.close(handle: handle, abandon: false))
    }

    /// Returns fewer bytes only at the end of the file.
    package func read(_ handle: HandleID, at offset: UInt64, length: UInt64) async throws -> [UInt8] {
        var bytes: [UInt8] = []
        while UInt64(bytes.count) < length {
            let count = Int(min(length - UInt64(bytes.count), UInt64(Self.transferBytes)))
            let data = try await read(handle, offset: offset + UInt64(bytes.count), length: count).data
            guard data.readableBytes > 0 else { break }
            data.withUnsafeReadableBytes { bytes.append(contentsOf: $0) }
        }
        return bytes
    }
}

extension FilePath {
    /// The object itself.
    package init(_ inode: InodeID) { self.init(base: inode, components: []) }
}
