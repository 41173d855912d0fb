import Glibc
import NIOCore
import Primitives
import Synchronization

/// Chunks as files of a directory on this machine's disk: what mounts keep of what they have read. Nothing relies on it. What is
/// read is hashed first, and removed where it is not what its name says; what can not be written is not kept. So there is no index, no
/// lock and no sync: it is right whatever became of the processes that wrote it, and the mounts of a user may share it.
///
/// `DIR/chunks-1/ab/ab12…` has the raw bytes of the chunk of that id; its time of modification tells when it was used last. A file begins
/// as `new-…`, and gets its name when it is whole.
final class ChunkFolder: Sendable {
    /// How long nothing is written after something could not be.
    private static let rest = Duration.seconds(10)
    /// How exactly the last use of a chunk is known, and after how long a file that was not finished is nobody's (s).
    private static let (useGrain, abandoned) = (60, 3_600)

    private struct State {
        /// Bytes that may be written before the directory is looked through again.
        var room: UInt64 = 0
        var restsUntil: ContinuousClock.Instant?
        var next: UInt64 = 0
    }

    let path: String
    /// Bytes of chunks. A process alone keeps to it; each other one may be an eighth beyond it at a time.
    let limit: UInt64
    private let state = Mutex(State())
    /// Files that were not what their names say, and chunks that were not kept.
    private let counts = Mutex((damaged: UInt64(0), notKept: UInt64(0)))
    /// Of this process, also where several have the same number, as in containers.
    private let run = UInt64.random(in: 0 ... .max)

    /// `directory` is absolute, and made where it is missing.
    init(_ directory: String, limit: UInt64) throws(MountFailure) {
        path = directory + "/chunks-1"
        self.limit = limit
        var at = ""
        for part in path.split(separator: "/") {
            at += "/" + part
            guard mkdir(at, 0o700) == 0 || errno == EEXIST else {
                throw MountFailure("cannot create \(at): \(String(cString: strerror(errno)))")
            }
        }
        var status = stat()
        guard lstat(path, &status) == 0, status.st_mode & S_IFMT == S_IFDIR else { throw MountFailure("\(path) is not a directory") }
        guard status.st_uid == geteuid(), status.st_mode & 0o077 == 0 else {
            throw MountFailure("\(path) is owned by another user or accessible to others")
        }
    }

    var damaged: UInt64 { counts.withLock { $0.damaged } }
    var notKept: UInt64 { counts.withLock { $0.notKept } }

    private func folder(of id: ChunkID) -> String { "\(path)/\(id.hex.prefix(2))" }
    private func place(of id: ChunkID) -> String { "\(folder(of: id))/\(id.hex)" }

    /// Nil where it is not there. Blocks its thread.
    func find(_ chunk: ChunkReference) -> ByteBuffer? {
        let name = place(of: chunk.id)
        let file = open(name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW)
        guard file >= 0 else { return nil }
        defer { close(file) }
        var status = stat()
        guard fstat(file, &status) == 0, status.st_size == Int(chunk.length), let bytes = Self.content(file, Int(chunk.length)),
            bytes.withUnsafeReadableBytes({ SHA256.hash($0) }) == chunk.id
        else {
            unlink(name)
            counts.withLock { $0.damaged += 1 }
            return nil
        }
        if time(nil) - status.st_mtim.tv_sec > Self.useGrain { futimens(file, nil) }
        return bytes
    }

    private static func content(_ file: Int32, _ length: Int) -> ByteBuffer? {
        var bytes = ByteBufferAllocator().buffer(capacity: length)
        let count = bytes.writeWithUnsafeMutableBytes(minimumWritableBytes: length) { place in
            var done = 0
            while done < length {
                let count = pread(file, place.baseAddress! + done, length - done, off_t(done))
                if count < 0, errno == EINTR { continue }
                guard count > 0 else { break }
                done += count
            }
            return done
        }
        return count == length ? bytes : nil
    }

    // MARK: Keeping

    /// `bytes` are those of the chunk: whoever gives them has looked. Blocks its thread.
    func keep(_ bytes: ByteBuffer, as id: ChunkID) {
        let name = place(of: id)
        guard access(name, F_OK) != 0 else { return }
        guard let number = takeRoom(UInt64(bytes.readableBytes)) else { return counts.withLock { $0.notKept += 1 } }
        let temporary = "\(path)/new-\(run)-\(number)"
        guard !write(bytes, temporary, id) else { return }
        unlink(temporary)
        counts.withLock { $0.notKept += 1 }
        state.withLock { $0.restsUntil = .now + Self.rest }
    }

    private func write(_ bytes: ByteBuffer, _ temporary: String, _ id: ChunkID) -> Bool {
        let file = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard file >= 0 else { return false }
        let isWhole = bytes.withUnsafeReadableBytes { place in
            var done = 0
            while done < place.count {
                let count = Glibc.write(file, place.baseAddress! + done, place.count - done)
                if count < 0, errno == EINTR { continue }
                guard count > 0 else { return false }
                done += count
            }
            return true
        }
        guard close(file) == 0, isWhole else { return false }
        if rename(temporary, place(of: id)) == 0 { return true }
        // The first of its folder.
        guard errno == ENOENT, mkdir(folder(of: id), 0o700) == 0 || errno == EEXIST else { return false }
        return rename(temporary, place(of: id)) == 0
    }

    /// A number for a new file; nil where there is no room for it.
    private func takeRoom(_ count: UInt64) -> UInt64? {
        state.withLock { state in
            guard count <= limit / 8, state.restsUntil.map({ .now >= $0 }) ?? true else { return nil }
            if state.room < count { state.room = makeRoom() }
            guard state.room >= count else {
                state.restsUntil = .now + Self.rest
                return nil
            }
            state.room -= count
            state.next += 1
            return state.next
        }
    }

    /// Takes away what was used least recently where there is too much, and tells how much may be written until it is asked again.
    private func makeRoom() -> UInt64 {
        var (kept, total) = look()
        if total > limit / 8 * 7 {
            kept.sort { ($0.used, $0.name) < ($1.used, $1.name) }
            for file in kept {
                guard total > limit / 4 * 3 else { break }
                if unlink("\(path)/\(file.name)") == 0 || errno == ENOENT { total -= file.bytes }
            }
        }
        // Others want the disk too.
        var disk = statvfs()
        let free = statvfs(path, &disk) == 0 ? UInt64(disk.f_bavail) * UInt64(disk.f_frsize) : 0
        return min(limit - min(limit, total), limit / 8, free / 2)
    }

    private func look() -> (kept: [(name: String, bytes: UInt64, used: Int)], total: UInt64) {
        var kept: [(name: String, bytes: UInt64, used: Int)] = []
        var total: UInt64 = 0
        for folder in Self.names(path) {
            var status = stat()
            if folder.hasPrefix("new-") {
                let file = "\(path)/\(folder)"
                if lstat(file, &status) == 0, time(nil) - status.st_mtim.tv_sec > Self.abandoned { unlink(file) }
                continue
            }
            for name in Self.names("\(path)/\(folder)") {
                let file = "\(folder)/\(name)"
                guard lstat("\(path)/\(file)", &status) == 0, status.st_mode & S_IFMT == S_IFREG else { continue }
                kept.append((file, UInt64(status.st_size), status.st_mtim.tv_sec))
                total += UInt64(status.st_size)
            }
        }
        return (kept, total)
    }

    private static func names(_ folder: String) -> [String] {
        guard let stream = opendir(folder) else { return [] }
        defer { closedir(stream) }
        var names: [String] = []
        while let entry = readdir(stream) {
            let name = withUnsafeBytes(of: &entry.pointee.d_name) { String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self) }
            if !name.hasPrefix(".") { names.append(name) }
        }
        return names
    }
}
