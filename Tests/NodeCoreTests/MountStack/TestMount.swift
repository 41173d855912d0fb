import AtollClient
import FileAPI
import Glibc
import NIOCore
import Primitives

@testable import FUSEMount

/// A mount without a kernel: the real cache, queue, journal and failover, called as the kernel calls them. Files are in the root.
struct TestMount: Sendable {
    struct File: Sendable {
        let number: UInt64
        let open: UInt64
    }

    private static let caller = Caller(user: 0, group: 0, umask: 0)

    let endpoint: SessionEndpoint
    let files: MountedFiles

    init(_ endpoint: SessionEndpoint, burstThreshold: Int = 32) {
        self.endpoint = endpoint
        files = MountedFiles(
            endpoint: CachingSession(endpoint, burstThreshold: burstThreshold, log: { _ in }),
            options: MountOptions(kind: .volume, source: "v"))
    }

    func stat(_ name: String) async throws(FileFailure) -> FileAttributes {
        try await files.lookup(NodeTable.root, Array(name.utf8)).attributes
    }

    func create(_ name: String) async throws(FileFailure) -> File {
        let made = try await files.create(NodeTable.root, Array(name.utf8), mode: 0o644, flags: O_RDWR, by: Self.caller)
        return File(number: made.entry.number, open: made.handle)
    }

    func open(_ name: String, writes: Bool) async throws(FileFailure) -> File {
        let number = try await files.lookup(NodeTable.root, Array(name.utf8)).number
        return File(number: number, open: try await files.open(number, flags: writes ? O_RDWR : O_RDONLY).handle)
    }

    func write(_ bytes: [UInt8], at offset: Int, to file: File) async throws(FileFailure) {
        let buffer = ByteBuffer(bytes: bytes)
        guard !files.writeToNewFile(file.open, offset: UInt64(offset), buffer, appends: false) else { return }
        _ = try await files.write(file.open, offset: UInt64(offset), buffer)
    }

    func read(_ file: File, offset: Int = 0, length: Int = 1 << 20) async throws(FileFailure) -> [UInt8] {
        try await files.read(file.open, offset: UInt64(offset), length: UInt32(length)).flatMap { Array(buffer: $0) }
    }

    func truncate(_ file: File, to size: Int) async throws(FileFailure) {
        _ = try await files.change(file.number, AttributeChanges(size: UInt64(size)))
    }

    func sync(_ file: File) async throws(FileFailure) {
        try await files.sendQueuedChanges()
        try await files.synchronize(file.number, through: file.open)
    }

    /// As close(2), it returns while the release is still in progress.
    func close(_ file: File) async throws(FileFailure) {
        defer {
            files.willRelease(file.open)
            Task { await files.release(file.open) }
        }
        try await files.close(file.open, owner: 1)
    }

    func put(_ bytes: [UInt8], as name: String) async throws(FileFailure) {
        let file = if (try? await stat(name)) == nil { try await create(name) } else { try await open(name, writes: true) }
        if try await stat(name).size > 0 { try await truncate(file, to: 0) }
        try await write(bytes, at: 0, to: file)
        try await close(file)
    }

    func get(_ name: String) async throws(FileFailure) -> [UInt8] {
        let file = try await open(name, writes: false)
        let bytes = try await read(file)
        try await close(file)
        return bytes
    }

    func rename(_ name: String, to other: String) async throws(FileFailure) {
        let root = NodeTable.root
        try await files.rename(Place(parent: root, name: Array(name.utf8)), to: Place(parent: root, name: Array(other.utf8)), flags: 0)
    }

    func remove(_ name: String) async throws(FileFailure) { try await files.remove(NodeTable.root, Array(name.utf8)) }

    func names() async throws(FileFailure) -> [String] {
        guard case .entries(let entries, _) = try await files.ask(.list(path: .root, cookie: 0, limit: 10_000)) else { return [] }
        return entries.map { String(decoding: $0.name, as: UTF8.self) }.sorted()
    }

    @discardableResult
    func commit() async throws(FileFailure) -> CommitReceipt { try await files.commit(CommitOptions())! }

    func commitInBackground() async throws(FileFailure) { try await files.commitSettledFiles(within: .seconds(600)) }

    @discardableResult
    func reload(discard: Bool = false) async throws(FileFailure) -> VersionID {
        try await files.reload(.latest, discard: discard, within: .seconds(600)).version
    }
}
