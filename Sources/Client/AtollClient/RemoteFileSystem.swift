import FileAPI
public import Foundation
import NIOCore

/// An open session on a file system: the operations that `Volume` and `NetworkFileSystem` share.
///
/// Paths start at the root of the file system, with or without a leading `/`, and cannot contain `..`. Any number of tasks may share a
/// session. If its node fails, it continues on another node of the same region.
public class RemoteFileSystem: @unchecked Sendable {
    // The conformance is unchecked only because the class has subclasses. Neither it nor they have mutable state.
    let session: PathSession

    init(_ session: PathSession) { self.session = session }

    /// The file system as it was when the session was opened.
    public var info: FileSystemInfo { session.info }

    /// Creates or replaces a file atomically, and creates missing parent directories.
    ///
    /// - Parameters:
    ///   - data: The whole content.
    ///   - path: The file to write. A symbolic link at this path is replaced, not followed.
    ///   - permissions: The permission bits of the new file.
    ///   - overwrite: With false, an existing file is kept and the call throws `alreadyExists`.
    public func write(_ data: Data, to path: String, permissions: UInt32 = 0o644, overwrite: Bool = true) async throws(AtollError) {
        try await session.run("write \(path)", .change) { [session] call in
            var rest = data
            try await session.write(try Self.parse(path), permissions: permissions, overwrite: overwrite, call) {
                defer { rest = rest.dropFirst(PathSession.window) }
                return rest.prefix(PathSession.window).withUnsafeBytes { ByteBuffer(bytes: $0) }
            }
        }
    }

    /// Like `write`, but streams the content of a local regular file in bounded memory.
    public func upload(_ file: URL, to path: String, permissions: UInt32 = 0o644, overwrite: Bool = true) async throws(AtollError) {
        try await session.run("upload to \(path)", .change) { [session] call in
            let source = try LocalFile(reading: try LocalFile.path(of: file))
            try await session.write(try Self.parse(path), permissions: permissions, overwrite: overwrite, call) {
                ByteBuffer(bytes: try await source.read(upTo: PathSession.window))
            }
        }
    }

    /// Returns the content of a file, or the bytes of `range` that lie within the file. Use `download` for files that exceed memory.
    public func read(_ path: String, range: Range<UInt64>? = nil) async throws(AtollError) -> Data {
        try await session.run("read \(path)", .read) { [session] call in
            var data = Data()
            try await session.read(try Self.parse(path), range ?? 0..<UInt64.max, call) { bytes in
                bytes.withUnsafeReadableBytes { data.append(contentsOf: $0) }
            }
            return data
        }
    }

    /// Streams a file to a local file, in an existing directory. The local file is replaced atomically when the content is complete.
    public func download(_ path: String, to file: URL) async throws(AtollError) {
        try await session.run("download \(path)", .read) { [session] call in
            let (source, destination) = (try Self.parse(path), try LocalFile.path(of: file))
            let name = ".atoll-\(String(UInt64.random(in: 0 ... .max), radix: 16)).tmp"
            let temporary = try LocalFile(creating: file.deletingLastPathComponent().appendingPathComponent(name).path)
            do {
                try await session.read(source, 0..<UInt64.max, call) { try await temporary.write(Array(buffer: $0)) }
                try call.checkCancellation()
                try await temporary.move(to: destination)
            } catch {
                temporary.remove()
                throw error
            }
        }
    }

    /// Returns the attributes of a file or directory. Follows symbolic links.
    public func stat(_ path: String) async throws(AtollError) -> FileInfo {
        try await session.run("stat \(path)", .read) { [session] _ in
            let path = try Self.parse(path)
            return FileInfo(name: path.name ?? [], try await session.stat(path))
        }
    }

    /// Returns the entries of a directory, sorted by the bytes of their names.
    public func list(_ path: String = "/") async throws(AtollError) -> [FileInfo] {
        try await session.run("list \(path)", .read) { [session] call in
            try await session.list(try Self.parse(path), call).map { FileInfo(name: $0.name, $0.attributes) }
        }
    }

    /// Creates a directory and its missing parents. An existing directory is not an error.
    public func makeDirectory(_ path: String) async throws(AtollError) {
        try await session.run("create directory \(path)", .change) { [session] _ in try await session.makeDirectory(try Self.parse(path)) }
    }

    /// Removes a file or an empty directory. With `recursive`, removes a directory and everything in it.
    public func remove(_ path: String, recursive: Bool = false) async throws(AtollError) {
        try await session.run("remove \(path)", .change) { [session] _ in
            try await session.remove(try Self.parse(path), recursive: recursive)
        }
    }

    /// Renames a file or directory atomically, as rename(2) does. Without `overwrite`, an existing destination throws `alreadyExists`.
    public func rename(_ path: String, to destination: String, overwrite: Bool = true) async throws(AtollError) {
        try await session.run("rename \(path) to \(destination)", .change) { [session] _ in
            try await session.rename(try Self.parse(path), to: try Self.parse(destination), overwrite: overwrite)
        }
    }

    /// Ends the session, after waiting up to 5 seconds for running calls. A volume's uncommitted changes are discarded.
    ///
    /// Transfers that are still running then fail. On a network file system they get up to 5 more seconds to remove their temporary files.
    /// Later calls throw `badHandle`. A session that is released without `close` ends in the background.
    public func close() async { await session.close() }

    static func parse(_ path: String) throws -> FilePath {
        guard let parsed = FilePath(path) else {
            throw FileFailure(.invalid, "a path must not contain \"..\" or NUL, or exceed 4,096 bytes")
        }
        return parsed
    }
}

/// An open network file system. A change is durable and visible to all clients when its call returns.
public final class NetworkFileSystem: RemoteFileSystem, @unchecked Sendable {}
