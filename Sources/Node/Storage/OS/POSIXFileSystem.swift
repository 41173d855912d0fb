import CLinux
import Glibc
import Synchronization

/// The local file system, accessed through system calls.
package struct POSIXFileSystem: FileSystem {
    private let gate: SyncGate?

    package init(gate: SyncGate? = nil) { self.gate = gate }

    package var databaseSystem: String? { nil }

    package func open(_ path: String, _ mode: FileMode) throws(StorageError) -> any OpenFile { try POSIXFile(path, mode, gate) }

    package func makeDirectory(_ path: String) throws(StorageError) {
        guard mkdir(path, 0o750) == 0 || errno == EEXIST else { throw SystemCall.error("make directory", path, errno) }
    }

    package func names(_ path: String) throws(StorageError) -> [String] {
        guard let stream = opendir(path) else { throw SystemCall.error("list", path, errno) }
        defer { closedir(stream) }
        var names: [String] = []
        while let entry = readdir(stream) {
            let name = withUnsafeBytes(of: &entry.pointee.d_name) { bytes in
                String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
            }
            if name != ".", name != ".." { names.append(name) }
        }
        return names.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }
    }

    package func exists(_ path: String) -> Bool { access(path, F_OK) == 0 }

    package func remove(_ path: String) throws(StorageError) {
        guard unlink(path) == 0 || errno == ENOENT else { throw SystemCall.error("remove", path, errno) }
    }

    package func removeEmptyDirectory(_ path: String) { _ = rmdir(path) }

    package func rename(_ from: String, to: String) throws(StorageError) {
        guard Glibc.rename(from, to) == 0 else { throw SystemCall.error("rename", to, errno) }
    }

    package func syncDirectory(_ path: String) throws(StorageError) {
        let descriptor = Glibc.open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { throw SystemCall.error("open directory", path, errno) }
        defer { close(descriptor) }
        guard fsync(descriptor) == 0 || errno == EINVAL else { throw SystemCall.error("sync directory", path, errno) }
    }

    package func space(_ path: String) throws(StorageError) -> DiskSpace {
        var status = statvfs()
        guard statvfs(path, &status) == 0 else { throw SystemCall.error("statvfs", path, errno) }
        let block = UInt64(status.f_frsize)
        return DiskSpace(capacity: UInt64(status.f_blocks) * block, free: UInt64(status.f_bavail) * block)
    }

    package func lock(_ directory: String) throws(StorageError) -> any DirectoryHold { try DirectoryLock(directory) }
}

/// An open file descriptor.
private final class POSIXFile: OpenFile {
    private let path: String
    private let descriptor: Int32
    private let access: Int32
    private let gate: SyncGate?
    private let pages: PageCacheProbe
    /// A second descriptor with O_DIRECT, opened at first use. Negative if the file system does not support that.
    private let direct = Mutex<Int32?>(nil)

    init(_ path: String, _ mode: FileMode, _ gate: SyncGate?) throws(StorageError) {
        let flags: Int32 =
            switch mode {
            case .read: O_RDONLY | O_CLOEXEC
            case .readWrite: O_RDWR | O_CLOEXEC
            case .create: O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC
            }
        descriptor = Glibc.open(path, flags, 0o640)
        guard descriptor >= 0 else { throw SystemCall.error("open", path, errno) }
        self.path = path
        self.gate = gate
        access = flags & O_ACCMODE
        pages = PageCacheProbe(descriptor)
    }

    deinit {
        Glibc.close(descriptor)
        if let direct = direct.withLock({ $0 }), direct >= 0 { Glibc.close(direct) }
    }

    func size() throws(StorageError) -> UInt64 {
        var status = stat()
        guard fstat(descriptor, &status) == 0 else { throw SystemCall.error("stat", path, errno) }
        return UInt64(status.st_size)
    }

    func read(at offset: UInt64, into out: UnsafeMutableRawBufferPointer) throws(StorageError) -> Int {
        var done = 0
        while done < out.count {
            let count = pread(descriptor, out.baseAddress! + done, out.count - done, off_t(offset) + off_t(done))
            if count == 0 { break }
            if count < 0 {
                guard errno == EINTR else { throw SystemCall.error("read", path, errno) }
                continue
            }
            done += count
        }
        return done
    }

    func read(at offset: UInt64, scattering parts: [UnsafeMutableRawBufferPointer]) throws(StorageError) -> Int {
        let vectors: [iovec] = parts.map { iovec(iov_base: $0.baseAddress, iov_len: $0.count) }
        let length: Int = parts.reduce(0) { $0 + $1.count }
        if parts.count > 1, preadv(descriptor, vectors, Int32(vectors.count), off_t(offset)) == length { return length }
        // After a short or failed call, separate reads find the end of the file or the error.
        return try readEach(parts, at: offset)
    }

    func write(_ parts: [UnsafeRawBufferPointer], at offset: UInt64) throws(StorageError) {
        // One call usually writes everything. After a short or failed call, separate writes finish the rest or report the error.
        let vectors = parts.map { iovec(iov_base: UnsafeMutableRawPointer(mutating: $0.baseAddress), iov_len: $0.count) }
        var written = parts.count > 1 ? max(0, pwritev(descriptor, vectors, Int32(vectors.count), off_t(offset))) : 0
        var position = off_t(offset)
        for part in parts {
            var done = min(written, part.count)
            written -= done
            while done < part.count {
                let count = pwrite(descriptor, part.baseAddress! + done, part.count - done, position + off_t(done))
                if count < 0 {
                    guard errno == EINTR else { throw SystemCall.error("write", path, errno) }
                    continue
                }
                done += count
            }
            position += off_t(part.count)
        }
    }

    private var directDescriptor: Int32 {
        direct.withLock { direct -> Int32 in
            if let direct { return direct }
            // A larger page would be shared with blocks that are being read.
            guard getpagesize() == UncachedBlocks.size else { return -1 }
            let opened = Glibc.open("/proc/self/fd/\(descriptor)", access | O_CLOEXEC | atoll_open_direct)
            // A shortage of descriptors may be temporary, so the next call tries again.
            if opened >= 0 || errno != EMFILE && errno != ENFILE { direct = opened }
            return opened
        }
    }

    func readDirect(at offset: UInt64, scattering parts: [UnsafeMutableRawBufferPointer]) -> Bool {
        let direct = directDescriptor
        return direct >= 0 && UncachedReader.shared.read(direct, at: offset, scattering: parts, pages: pages)
    }

    func writeDirect(_ blocks: UnsafeRawBufferPointer, at offset: UInt64) throws(StorageError) {
        let direct = directDescriptor
        let written = direct < 0 ? 0 : pwrite(direct, blocks.baseAddress, blocks.count, off_t(offset))
        // EINVAL: the disk requires larger blocks.
        guard written >= 0 || errno == EINVAL || errno == EINTR else { throw SystemCall.error("write", path, errno) }
        let done = max(0, written)
        if done < blocks.count { try write([UnsafeRawBufferPointer(rebasing: blocks[done...])], at: offset + UInt64(done)) }
    }

    func sync() throws(StorageError) {
        gate?.pass()
        while fdatasync(descriptor) != 0 {
            guard errno == EINTR else { throw SystemCall.error("fdatasync", path, errno) }
        }
    }

    func startWriteback(at offset: UInt64, count: Int) {
        _ = atoll_start_writeback(descriptor, Int64(offset), Int64(count))
    }

    func truncate(to length: UInt64) throws(StorageError) {
        guard ftruncate(descriptor, off_t(length)) == 0 else { throw SystemCall.error("truncate", path, errno) }
    }
}

/// An exclusive lock on a directory, by `flock` on a file in it. The kernel releases it when the process exits or is
/// killed, so it cannot become stale.
private final class DirectoryLock: DirectoryHold, @unchecked Sendable {
    private let monitor = Monitor()
    private var descriptor: Int32

    init(_ directory: String) throws(StorageError) {
        let path = directory + "/lock"
        descriptor = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o640)
        guard descriptor >= 0 else { throw SystemCall.error("open", path, errno) }
        guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else {
            let code = errno
            close(descriptor)
            descriptor = -1
            throw code == EWOULDBLOCK ? .locked(path: directory) : SystemCall.error("lock", path, code)
        }
    }

    deinit { release() }

    func release() {
        monitor.withLock {
            guard descriptor >= 0 else { return }
            // A child that was just forked still has the descriptor until it calls exec: closing alone would leave the lock.
            flock(descriptor, LOCK_UN)
            close(descriptor)
            descriptor = -1
        }
    }
}
