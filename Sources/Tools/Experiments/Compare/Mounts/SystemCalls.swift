import Console
import FileAPI
import Foundation
import MountHost
import NIOCore
import Primitives
import Workloads

/// A workload's operations as the system calls that an ordinary program makes. Every call blocks.
struct SystemCalls {
    private let root: String
    private let task: WorkloadTask
    /// The open descriptors, each with the rename that publishes its file, if any.
    private var descriptors: [HandleID: (number: Int32, rename: (from: String, to: String)?)] = [:]
    /// Reused, so that a read is not charged for new memory.
    private var buffer = ByteBuffer(repeating: 0, count: 1 << 20)

    init(root: String, task: WorkloadTask) { (self.root, self.task) = (root, task) }

    mutating func closeAll() { for file in exchange(&descriptors, with: [:]).values { close(file.number) } }

    mutating func perform(_ operation: FileOperation, _ payload: ByteBuffer?) throws -> (value: FileValue, data: ByteBuffer?) {
        switch operation {
        case .stat(let path, _): return (.attributes(try Self.attributes { stat(local(path), &$0) }), nil)
        case .list(let path, _, _): return (.entries(try list(path), nextCookie: nil), nil)
        case .open(let path, let mode): return (try openFile(path, mode), nil)
        case .read(let handle, let offset, let length):
            let file = number(handle)
            buffer.clear()
            let count = try buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: Int(length)) {
                try Self.check(pread(file, $0.baseAddress, Int(length), Int(offset)))
            }
            return (.data(length: UInt32(count), endOfFile: count < length), buffer)
        case .write(let handle, let offset):
            var (rest, position) = (payload ?? ByteBuffer(), Int(offset))
            while rest.readableBytes > 0 {
                position += try rest.readWithUnsafeReadableBytes {
                    try Self.check(pwrite(number(handle), $0.baseAddress, $0.count, position))
                }
            }
        case .sync(let handle): try Self.check(fsync(number(handle)))
        case .close(let handle, let abandon):
            let file = descriptors.removeValue(forKey: handle)
            try Self.check(close(file?.number ?? -1))
            if let (from, to) = file?.rename { try Self.check(abandon ? unlink(from) : rename(from, to)) }
        case .makeDirectory(let path, let mode, _):
            for end in path.components.indices {
                let result = mkdir(local(FilePath(components: Array(path.components[...end]))), mode)
                if errno != EEXIST { try Self.check(result) }
            }
        case .rename(let from, let to, _): try Self.check(rename(local(from), local(to)))
        case .remove(let path, _): try Self.check(unlink(local(path)))
        // A volume's client expects a refusal, and has the file open only for reading.
        case .lock(let handle, let range, _, _): try lock(handle, range, task.kind == .volume ? F_RDLCK : F_WRLCK)
        case .unlock(let handle, let range): try lock(handle, range, F_UNLCK)
        case .commit, .reload: return (try MountPoint(root).perform(operation), nil)
        default: preconditionFailure("no workload performs \(operation.name)")
        }
        return (.done, nil)
    }

    private func local(_ path: FilePath) -> String { root + path.description }
    private func number(_ handle: HandleID) -> Int32 { descriptors[handle]?.number ?? -1 }

    /// A file is replaced atomically: by a rename on a network file system, and by the commit on a volume.
    private mutating func openFile(_ path: FilePath, _ mode: OpenMode) throws -> FileValue {
        var rename: (from: String, to: String)?
        if case .replace = mode, task.kind == .nfs { rename = (local(task.temporary(for: path)), local(path)) }
        let flags = mode == .read ? O_RDONLY : mode == .write ? O_RDWR : O_WRONLY | O_CREAT | O_TRUNC
        let file = try Self.check(open(rename?.from ?? local(path), flags | O_CLOEXEC, 0o644))
        let handle = HandleID(UInt64(file))
        descriptors[handle] = (file, rename)
        return .opened(handle, try Self.attributes { mode == .read ? fstat(file, &$0) : 0 })
    }

    private func list(_ path: FilePath) throws -> [FileEntry] {
        guard let directory = opendir(local(path)) else { throw SystemError() }
        defer { closedir(directory) }
        var entries: [FileEntry] = []
        while true {
            errno = 0
            guard let entry = readdir(directory) else { break }
            let name = withUnsafeBytes(of: &entry.pointee.d_name) { String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self) }
            guard name != ".", name != ".." else { continue }
            entries.append(FileEntry(name: Array(name.utf8), attributes: try Self.attributes { fstatat(dirfd(directory), name, &$0, 0) }))
        }
        guard errno == 0 else { throw SystemError() }
        return entries
    }

    private func lock(_ handle: HandleID, _ range: LockRange, _ type: Int32) throws {
        var request = flock()
        (request.l_type, request.l_start, request.l_len) = (Int16(type), Int(range.start), range.length == .max ? 0 : Int(range.length))
        guard fcntl(number(handle), F_SETLKW, &request) != 0 else { return }
        guard task.kind == .volume, [EOPNOTSUPP, ENOLCK].contains(errno) else { throw SystemError() }
        throw FileFailure(
            .notSupported, operation: "lock", object: "a mount with --refuse-locks", cause: "volumes do not support locks across hosts")
    }

    /// Workloads use only the size.
    private static func attributes(_ call: (inout stat) -> Int32) throws -> FileAttributes {
        var status = stat()
        try check(call(&status))
        let time = WallTime(nanoseconds: 0)
        return FileAttributes(
            inode: InodeID(UInt64(status.st_ino)), type: status.st_mode & S_IFMT == S_IFDIR ? .directory : .file, mode: 0, links: 1,
            owner: 0,
            group: 0, size: UInt64(status.st_size), accessed: time, modified: time, changed: time, changeID: 0)
    }

    @discardableResult private static func check<Value: SignedInteger>(_ result: Value) throws -> Value {
        guard result >= 0 else { throw SystemError() }
        return result
    }
}

/// The error of the last system call.
struct SystemError: Error, CustomStringConvertible {
    private let number = errno

    var description: String { String(cString: strerror(number)) }

    var code: FileFailure.Code {
        switch number {
        case ENOENT: .notFound
        case EEXIST: .exists
        case EACCES, EPERM: .permissionDenied
        case ENOSPC: .noSpace
        case EDQUOT: .quotaExceeded
        case ESTALE: .stale
        case ETIMEDOUT: .timedOut
        default: .ioError
        }
    }
}
