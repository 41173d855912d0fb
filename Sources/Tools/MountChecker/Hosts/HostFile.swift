import Foundation
import Synchronization

/// The kinds of lock that belong to an open file description, so that one process can act as several programs.
enum HostLock: String, CaseIterable, Sendable {
    case flock
    case fcntl
}

/// An open file in a mount. Every failed call throws a `SystemCallFailure`.
final class HostFile: Sendable {
    let path: String
    let descriptor: Int32
    private let isOpen = Atomic(true)

    init(_ path: String, _ flags: Int32 = O_RDONLY) throws {
        self.path = path
        descriptor = try SystemCallFailure.require("open", path) { open(path, flags | O_CLOEXEC, 0o644) }
    }

    deinit { try? close() }

    func close() throws {
        guard isOpen.exchange(false, ordering: .relaxed), Foundation.close(descriptor) < 0 else { return }
        throw SystemCallFailure(call: "close", path: path, code: errno)
    }

    func sync() throws { try require("fsync") { fsync(descriptor) } }

    func size() throws -> Int {
        var status = stat()
        try require("fstat") { fstat(descriptor, &status) }
        return status.st_size
    }

    // MARK: Writing

    /// Calls `pwrite` once, for `range` of `content`. Returns the number of bytes that were acknowledged.
    func writeOnce(_ content: StampedContent, _ range: Range<Int>) throws -> Int {
        try require("pwrite") { pwrite(descriptor, content.address(at: range.lowerBound), range.count, range.lowerBound) }
    }

    /// Writes `content` from `start` to its end, at the same offsets of the file.
    func write(_ content: StampedContent, from start: Int = 0) throws {
        var offset = start
        while offset < content.size { offset += try writeOnce(content, offset..<content.size) }
    }

    /// Writes `content` from `start` on, wherever the kernel finds the end of the file. Needs `O_APPEND` unless `withFlag` is set.
    func append(_ content: StampedContent, from start: Int, withFlag: Bool = false) throws {
        var offset = start
        while offset < content.size {
            var part = iovec(iov_base: UnsafeMutableRawPointer(mutating: content.address(at: offset)), iov_len: content.size - offset)
            offset += try require(withFlag ? "pwritev2" : "write") {
                withFlag
                    ? GNUCalls.pwritev2(descriptor, &part, 1, 0, GNUCalls.appendFlag)
                    : Foundation.write(descriptor, part.iov_base, part.iov_len)
            }
        }
    }

    /// Replaces the content in place, without truncating to zero first.
    func overwrite(with content: StampedContent) throws {
        try write(content)
        try require("ftruncate") { ftruncate(descriptor, content.size) }
    }

    /// Creates a file, or rewrites it in place.
    static func store(_ content: StampedContent, at path: String, truncating: Bool = true) throws {
        let file = try HostFile(path, O_WRONLY | O_CREAT | (truncating ? O_TRUNC : 0))
        if truncating { try file.write(content) } else { try file.overwrite(with: content) }
        try file.close()
    }

    /// Renames a new file over `path`.
    static func replace(_ path: String, with content: StampedContent) throws {
        try store(content, at: path + ".new")
        try move(path + ".new", to: path)
    }

    static func move(_ path: String, to target: String) throws { try SystemCallFailure.require("rename", path) { rename(path, target) } }
    static func remove(_ path: String) throws { try SystemCallFailure.require("remove", path) { Foundation.remove(path) } }
    static func makeDirectory(_ path: String) throws { try SystemCallFailure.require("mkdir", path) { mkdir(path, 0o700) } }

    // MARK: Locks

    /// Locks the whole file. Returns false if another descriptor holds a conflicting lock and `waiting` is not set.
    @discardableResult
    func lock(_ kind: HostLock, shared: Bool = false, waiting: Bool = true) throws -> Bool {
        do {
            switch kind {
            case .flock: try require("flock") { flock(descriptor, (shared ? LOCK_SH : LOCK_EX) | (waiting ? 0 : LOCK_NB)) }
            case .fcntl: try setLock(shared ? F_RDLCK : F_WRLCK, waiting: waiting)
            }
            return true
        } catch let failure as SystemCallFailure where failure.code == EAGAIN && !waiting {
            return false
        }
    }

    func unlock(_ kind: HostLock) throws {
        switch kind {
        case .flock: try require("flock") { flock(descriptor, LOCK_UN) }
        case .fcntl: try setLock(F_UNLCK, waiting: false)
        }
    }

    private func setLock(_ type: Int32, waiting: Bool) throws {
        var request = flock(l_type: Int16(type), l_whence: Int16(SEEK_SET), l_start: 0, l_len: 0, l_pid: 0)
        try require("fcntl") { fcntl(descriptor, waiting ? GNUCalls.setLockWaiting : GNUCalls.setLock, &request) }
    }

    @discardableResult
    func require<Number: SignedInteger>(_ call: String, _ body: () -> Number) throws -> Number {
        try SystemCallFailure.require(call, path, body)
    }
}
