import CFuse
import Chunks
import Glibc
import NIOCore
import Primitives
import Synchronization

/// A mount's chunk cache on the local disk. Every read is verified, a corrupt file is removed, and a failed write is ignored. It therefore
/// needs no index, lock or sync: a crash cannot corrupt it, and one user's mounts can share it.
///
/// `DIR/chunks-1/ab/ab12…` holds the raw bytes of the chunk with that id, and its modification time records the last use. A file is
/// written as `new-…` and then renamed. An extended attribute has its CRC-64, which is several times faster to verify than its hash. If
/// that is missing or differs, the hash decides.
final class ChunkFolder: Sendable {
    /// How exactly the last use of a chunk is known, in seconds.
    private static let useGrain = 60
    static let checksumAttribute = "user.atoll.crc64"

    let space: CacheSpace
    /// Files that were not what their names say, and chunks that were not kept.
    private let counts = Mutex((damaged: UInt64(0), notKept: UInt64(0)))
    /// Of this process, also where several have the same number, as in containers.
    private let run = UInt64.random(in: 0 ... .max)
    private let lastNumber = Atomic<UInt64>(0)

    /// `directory` is absolute, and made where it is missing.
    init(_ directory: String, limit: UInt64) throws(MountFailure) {
        space = CacheSpace(directory, limit: limit)
        try CacheSpace.prepare(space.chunks)
    }

    var path: String { space.chunks }
    var damaged: UInt64 { counts.withLock { $0.damaged } }
    var notKept: UInt64 { counts.withLock { $0.notKept } }

    private func folder(of id: ChunkID) -> String { "\(path)/\(id.hex.prefix(2))" }
    private func place(of id: ChunkID) -> String { "\(folder(of: id))/\(id.hex)" }

    /// Nil where it is not there. Blocks its thread.
    func find(_ chunk: ChunkReference) -> ByteBuffer? {
        guard let file = CacheDescriptor(place(of: chunk.id), O_RDONLY) else { return nil }
        guard let status = file.status, status.st_size == Int(chunk.length), let bytes = file.read(Int(chunk.length)),
            verify(bytes, of: file, as: chunk)
        else {
            remove(chunk.id)
            counts.withLock { $0.damaged += 1 }
            return nil
        }
        if time(nil) - status.st_mtim.tv_sec > Self.useGrain { _ = file.setTimes(used: CacheDescriptor.now, modified: CacheDescriptor.now) }
        return bytes
    }

    private func verify(_ bytes: ByteBuffer, of file: CacheDescriptor, as chunk: ChunkReference) -> Bool {
        let checksum = Self.checksum(bytes, chunk.id)
        if file.attribute(Self.checksumAttribute) == checksum { return true }
        guard bytes.isContent(of: chunk) else { return false }
        file.setAttribute(Self.checksumAttribute, to: checksum)
        return true
    }

    /// It depends on the id, so that a file under another chunk's name does not match.
    private static func checksum(_ bytes: ByteBuffer, _ id: ChunkID) -> UInt64 {
        bytes.withUnsafeReadableBytes { CRC64.checksum($0, after: id.words.0) }
    }

    func contains(_ id: ChunkID) -> Bool { access(place(of: id), F_OK) == 0 }
    func remove(_ id: ChunkID) { unlink(place(of: id)) }

    // MARK: Keeping

    /// `bytes` are those of the chunk: whoever gives them has looked. Blocks its thread.
    func keep(_ bytes: ByteBuffer, as id: ChunkID) {
        let name = place(of: id)
        guard access(name, F_OK) != 0 else { return }
        guard space.reserveChunk(of: UInt64(bytes.readableBytes)) else { return counts.withLock { $0.notKept += 1 } }
        let temporary = "\(path)/new-\(run)-\(lastNumber.add(1, ordering: .relaxed).newValue)"
        guard !write(bytes, temporary, id) else { return }
        unlink(temporary)
        counts.withLock { $0.notKept += 1 }
        space.didFailToWriteChunk()
    }

    private func write(_ bytes: ByteBuffer, _ temporary: String, _ id: ChunkID) -> Bool {
        guard let file = CacheDescriptor(temporary, O_WRONLY | O_CREAT | O_EXCL), file.write(bytes) else { return false }
        file.setAttribute(Self.checksumAttribute, to: Self.checksum(bytes, id))
        if rename(temporary, place(of: id)) == 0 { return true }
        // The first of its folder.
        guard errno == ENOENT, mkdir(folder(of: id), 0o700) == 0 || errno == EEXIST else { return false }
        return rename(temporary, place(of: id)) == 0
    }
}
