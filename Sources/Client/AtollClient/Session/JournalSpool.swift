import CLinux
import FileAPI
import Foundation
import NIOCore
import Primitives
import Synchronization

/// Where a journal's content goes that is too much for memory, or that a `JournalFile` references.
package final class JournalSpool: Sendable {
    package typealias Checksum = @Sendable (UnsafeRawBufferPointer) -> UInt64

    struct Place: Sendable {
        let offset: Int64
        let length: Int
        let checksum: UInt64
    }

    /// Bytes of its disk that are left to others.
    private static let reserve: UInt64 = 1 << 30
    /// O_TMPFILE, and FALLOC_FL_KEEP_SIZE with FALLOC_FL_PUNCH_HOLE.
    private static let (withoutName, punch): (Int32, Int32) = (0o20_000_000 | O_DIRECTORY, 3)

    private let file: Int32
    private let limit: UInt64
    let checksum: Checksum
    /// All work on the file, in order: a place is not used again before its hole is made.
    private let queue = DispatchQueue(label: "atoll.mount.spool")
    private let extent = Mutex<(end: Int64, used: Int64)>((0, 0))
    private let isFrozen = Atomic(false)

    /// A spool without a name, which ends with the process. Nil, with errno set, if the directory takes no such file. `limit`: bytes.
    /// Its checksum is slow, but adds no system library to the programs that use this module.
    package convenience init?(in directory: String, limit: UInt64) {
        let file = open(directory, Self.withoutName | O_RDWR | O_EXCL | O_CLOEXEC, 0o600)
        guard file >= 0 else { return nil }
        self.init(file: file, limit: limit) { UInt64(truncatingIfNeeded: SHA256.hash($0).hashValue) }
    }

    /// Takes ownership of an open file, and appends after what it has.
    init(file: Int32, limit: UInt64, checksum: @escaping Checksum) {
        (self.file, self.limit, self.checksum) = (file, limit, checksum)
        extent.withLock { $0.end = Self.room(max(0, lseek(file, 0, SEEK_END))) }
    }

    deinit { close(file) }

    /// Whole blocks: only those are given back.
    private static func room(_ length: Int) -> Int64 { Int64((length + 4_095) / 4_096 * 4_096) }

    /// False where there is no room for all of them.
    func take(_ writes: [KeptWrite]) async -> Bool {
        await withCheckedContinuation { done in
            queue.async { done.resume(returning: writes.allSatisfy { $0.move(to: self) }) }
        }
    }

    /// Blocks its thread.
    func takeWhatFits(_ writes: [KeptWrite]) { if !writes.isEmpty { queue.sync { _ = writes.allSatisfy { $0.move(to: self) } } } }

    /// Blocks its thread. Returns false with errno set if it fails.
    func sync() -> Bool { fdatasync(file) == 0 }

    /// A write whose content an earlier process has put here.
    func adopt(_ place: Place, offset: UInt64) -> KeptWrite {
        extent.withLock { $0.used += Self.room(place.length) }
        return KeptWrite(offset: offset, length: place.length, at: .spooled(self, place))
    }

    /// No content is released from now on, because a later process needs it.
    func freeze() { isFrozen.store(true, ordering: .relaxed) }

    fileprivate func append(_ bytes: ByteBuffer) -> Place? {
        let (room, (end, used)) = (Self.room(bytes.readableBytes), extent.withLock { $0 })
        var disk = statvfs()
        guard used + room <= limit, fstatvfs(file, &disk) == 0, UInt64(disk.f_bavail * disk.f_frsize) > Self.reserve else { return nil }
        return bytes.withUnsafeReadableBytes { bytes in
            guard pwrite(file, bytes.baseAddress, bytes.count, off_t(end)) == bytes.count else { return nil }
            extent.withLock { $0 = (end + room, used + room) }
            return Place(offset: end, length: bytes.count, checksum: checksum(bytes))
        }
    }

    /// Nil where the disk does not give what it was given.
    fileprivate func read(_ place: Place) async -> ByteBuffer? {
        await withCheckedContinuation { done in
            queue.async { [self] in
                var bytes = [UInt8](repeating: 0, count: place.length)
                let isSound =
                    pread(file, &bytes, place.length, off_t(place.offset)) == place.length
                    && bytes.withUnsafeBytes(checksum) == place.checksum
                done.resume(returning: isSound ? ByteBuffer(bytes: bytes) : nil)
            }
        }
    }

    fileprivate func release(_ place: Place) {
        guard !isFrozen.load(ordering: .relaxed) else { return }
        queue.async { [self] in
            let room = Self.room(place.length)
            _ = atoll_fallocate(file, Self.punch, place.offset, room)
            extent.withLock { $0 = $0.used == room ? (0, 0) : ($0.end, $0.used - room) }
        }
    }
}

/// A write that another session may have to be told: in memory, or in the spool for as long as somebody holds it.
final class KeptWrite: Sendable {
    enum Content {
        case memory(ByteBuffer)
        case spooled(JournalSpool, JournalSpool.Place)
    }

    let offset: UInt64
    let length: Int
    private let content: Mutex<Content>

    convenience init(offset: UInt64, bytes: ByteBuffer) { self.init(offset: offset, length: bytes.readableBytes, at: .memory(bytes)) }

    fileprivate init(offset: UInt64, length: Int, at location: Content) {
        (self.offset, self.length) = (offset, length)
        content = Mutex(location)
    }

    deinit { if case .spooled(let spool, let place) = content.withLock({ $0 }) { spool.release(place) } }

    var location: Content { content.withLock { $0 } }
    var isInMemory: Bool { if case .memory = content.withLock({ $0 }) { true } else { false } }

    func bytes() async throws(FileFailure) -> ByteBuffer {
        switch content.withLock({ $0 }) {
        case .memory(let bytes): return bytes
        case .spooled(let spool, let place):
            defer { withExtendedLifetime(self) {} }
            if let bytes = await spool.read(place) { return bytes }
            throw FileFailure(.ioError, operation: "read", object: "the mount's spool", cause: "it is corrupt on the local disk")
        }
    }

    fileprivate func move(to spool: JournalSpool) -> Bool {
        guard case .memory(let bytes) = content.withLock({ $0 }) else { return true }
        guard let place = spool.append(bytes) else { return false }
        content.withLock { $0 = .spooled(spool, place) }
        return true
    }
}
