import FileAPI
import NIOCore
import Primitives
import Synchronization

@testable import FUSEMount

/// The kernel's requests, routed as `FUSEOperations` routes them.
extension MountedFiles {
    func lookup(_ parent: UInt64, _ name: [UInt8], thread: Int32 = 0) async throws(FileFailure) -> Entry {
        try await names.lookup(parent, name, thread: thread)
    }

    func forget(_ number: UInt64, _ count: UInt64) { inodes.with { $0.forget(number, count) } }
    func status(_ number: UInt64) async throws(FileFailure) -> FileAttributes { try await attributes.status(number).attributes }
    func remove(_ parent: UInt64, _ name: [UInt8]) async throws(FileFailure) { try await names.remove(Place(parent: parent, name: name)) }
    func rename(_ from: Place, to: Place, flags: UInt32) async throws(FileFailure) { try await names.rename(from, to: to, flags: flags) }

    /// A lookup's reply that was requested at `asked`.
    func give(_ found: FileAttributes, at place: Place?, asked: UInt64? = nil) -> Entry {
        let freshness = inodes.freshness(asked: asked ?? inodes.tick())
        return inodes.with { $0.present($0.give(found.inode, found.type, at: place), found, freshness) }
    }

    func openDirectory(_ number: UInt64) throws(FileFailure) -> UInt64 { try directories.open(number) }
    func releaseDirectory(_ open: UInt64) { directories.release(open) }
    func give(_ item: DirectoryItem, in parent: UInt64) -> Entry? { inodes.give(item, in: parent, kernel) }

    func entries(_ open: UInt64, after offset: UInt64) async throws(FileFailure) -> [DirectoryItem] {
        try await directories.entries(open, after: offset)
    }

    func open(_ number: UInt64, flags: Int32, thread: Int32 = 0) async throws(FileFailure) -> OpenFiles.Opened {
        try await opens.open(number, flags: flags, thread: thread)
    }

    func read(_ open: UInt64, offset: UInt64, length: UInt32) async throws(FileFailure) -> [ByteBuffer] {
        try await reader.read(open, offset: offset, length: length)
    }

    func write(_ open: UInt64, offset: UInt64, _ bytes: ByteBuffer, appends: Bool = false) async throws(FileFailure) -> UInt32 {
        let number = inodes.with { $0.opens.files[open]?.node } ?? 0
        var write = KernelWrite(number: number, open: open, offset: offset, bytes: bytes, source: .direct, appends: appends, thread: 0)
        return pages.admit(&write) ? UInt32(bytes.readableBytes) : try await pages.perform(write)
    }

    func flush(_ number: UInt64) async throws(FileFailure) { try await opens.writer.flush(number) }
    func synchronize(_ number: UInt64) async throws(FileFailure) { try await opens.synchronize(number) }
    func close(_ open: UInt64, owner: UInt64) async throws(FileFailure) { try await opens.close(open, owner: owner) }
    func willRelease(_ open: UInt64) { opens.willRelease(open) }
    func release(_ open: UInt64) async { await opens.release(open) }

    func lock(_ key: LockKey, through open: UInt64, _ range: LockRange, exclusive: Bool, waitsUntil: Flight? = nil, by process: Int32 = 0)
        async throws(FileFailure)
    {
        try await locks.lock(
            LockRequest(key: key, open: open, range: range, exclusive: exclusive, process: process), waitsUntil: waitsUntil)
    }

    func unlock(_ key: LockKey, _ range: LockRange) async throws(FileFailure) { try await locks.unlock(key, range) }
}

/// The size that the kernel has of one file. It takes a new one only from a probe.
final class KernelSize: Sendable {
    private let state: Mutex<(size: UInt64, ignored: Int)>

    /// The first `ignoredProbes` replies are overtaken by other requests.
    init(_ size: UInt64, of mount: MountedFiles, ignoredProbes: Int = 0) {
        state = Mutex((size, ignoredProbes))
        mount.kernel.probe.set { [inodes = mount.inodes] number in
            self.state.withLock { state in
                if state.ignored > 0 { state.ignored -= 1 } else { state.size = inodes[number]?.size ?? 0 }
                return state.size
            }
        }
    }

    var size: UInt64 { state.withLock { $0.size } }
}
