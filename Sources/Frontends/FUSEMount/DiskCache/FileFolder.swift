import CFuse
import Glibc
import NIOCore
import Primitives
import Synchronization

/// Whole files in the disk cache, named by their `FileManifest.key`. Every method blocks its thread.
///
/// The kernel reads them without verification, so a file gets its name only after it is complete and synced.
/// - A file is written as `KEY.partial` and verified chunk by chunk. Its writer holds an exclusive `flock`, and other processes wait.
/// - An unlocked `KEY.partial` is abandoned, and is removed.
/// - A mount holds a shared `flock` while the kernel uses a file, so eviction spares it.
final class FileFolder: Sendable {
    static let (partialSuffix, indexSuffix) = (".partial", ".chunks")
    /// The modification time of every complete file. A write to the file changes it. The access time records the last use.
    private static let seal = timespec(tv_sec: 1_000_000_000, tv_nsec: 0)

    enum Claim: Sendable {
        case complete
        /// The caller fills this empty file, and then calls `finish` or `abandon`.
        case own(CacheDescriptor)
        /// Another process is filling it. `progress` changes with its writes.
        case taken(progress: Int)
    }

    let space: CacheSpace
    private let damagedCount = Atomic<UInt64>(0)

    init(_ space: CacheSpace) { self.space = space }

    /// Files that another program had changed, and that were removed.
    var damaged: UInt64 { damagedCount.load(ordering: .relaxed) }

    func path(_ key: Digest) -> String { "\(space.files)/\(key.hex)" }

    /// An empty file on the cache's file system, with which to ask the kernel whether it accepts backing files.
    func probe() throws(MountFailure) -> CacheDescriptor {
        try CacheSpace.prepare(space.files)
        guard let file = CacheDescriptor(space.files + "/probe", O_RDONLY | O_CREAT) else { throw failure }
        return file
    }

    /// The file is not evicted while the result exists.
    func open(_ key: Digest, size: UInt64) -> CacheDescriptor? {
        guard let file = CacheDescriptor(path(key), O_RDONLY), file.lock(exclusive: false) else { return nil }
        guard Self.isSealed(file, size: size) else {
            if file.isAt(path(key)), unlink(path(key)) == 0 { damagedCount.add(1, ordering: .relaxed) }
            return nil
        }
        _ = file.setTimes(used: CacheDescriptor.now, modified: CacheDescriptor.unchanged)
        return file
    }

    /// False if another program has changed the file.
    static func isSealed(_ file: CacheDescriptor, size: UInt64) -> Bool {
        guard let status = file.status else { return false }
        return status.st_mode & S_IFMT == S_IFREG && status.st_uid == geteuid() && status.st_size == size
            && status.st_mtim.tv_sec == seal.tv_sec
    }

    // MARK: Filling

    func claim(_ key: Digest, size: UInt64) throws(MountFailure) -> Claim {
        if open(key, size: size) != nil { return .complete }
        guard size <= space.fileCapacity else { throw MountFailure("the cache is too small") }
        // The user may have deleted the cache.
        for directory in [space.chunks, space.files] { try CacheSpace.prepare(directory) }
        let partial = path(key) + Self.partialSuffix
        guard let file = CacheDescriptor(partial, O_WRONLY | O_CREAT) else { throw failure }
        // Its last holder may have renamed or removed it since the open.
        guard file.lock(exclusive: true), file.isAt(partial) else { return .taken(progress: file.status?.st_mtim.tv_sec ?? 0) }
        // A process that was killed has left it. It may be a second name of a complete file, so it is never written again.
        guard file.status?.st_size == 0 else {
            guard unlink(partial) == 0 else { throw failure }
            return .taken(progress: 0)
        }
        do throws(MountFailure) {
            guard open(key, size: size) == nil else {
                abandon(key, file)
                return .complete
            }
            guard ftruncate(file.number, off_t(size)) == 0 else { throw failure }
            try space.reserveFile(of: size)
        } catch {
            abandon(key, file)
            throw error
        }
        return .own(file)
    }

    func finish(_ key: Digest, _ file: CacheDescriptor, index: ByteBuffer) throws(MountFailure) {
        // Without its index the file is only no source of chunks.
        _ = CacheDescriptor(path(key) + Self.indexSuffix, O_WRONLY | O_CREAT | O_TRUNC)?.write(index)
        guard file.setTimes(used: CacheDescriptor.now, modified: Self.seal), fsync(file.number) == 0 else { throw failure }
        _ = file.lock(exclusive: false)
        // If the cache was deleted meanwhile, that name may be the unfinished file of another process. So the descriptor is linked.
        guard atoll_link_descriptor("/proc/self/fd/\(file.number)", path(key)) == 0 || errno == EEXIST else {
            throw errno == ENOENT ? MountFailure("the cache was deleted meanwhile") : failure
        }
        abandon(key, file)
    }

    func abandon(_ key: Digest, _ file: CacheDescriptor) {
        let partial = path(key) + Self.partialSuffix
        if file.isAt(partial) { unlink(partial) }
    }

    /// For the system call that has just failed.
    var failure: MountFailure { MountFailure(system: "cannot write to \(space.files)") }
}
