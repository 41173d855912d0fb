import CFuse
import Foundation
import NIOCore

/// An open file of the disk cache. It is closed, and loses its lock, with its last reference. Every method blocks its thread.
final class CacheDescriptor: Sendable {
    /// UTIME_NOW and UTIME_OMIT.
    static let (now, unchanged) = (timespec(tv_sec: 0, tv_nsec: (1 << 30) - 1), timespec(tv_sec: 0, tv_nsec: (1 << 30) - 2))

    let number: Int32

    init?(_ path: String, _ flags: Int32) {
        let number = open(path, flags | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0o600)
        guard number >= 0 else { return nil }
        self.number = number
    }

    deinit { close(number) }

    var status: stat? {
        var status = stat()
        return fstat(number, &status) == 0 ? status : nil
    }

    func isAt(_ path: String) -> Bool {
        var named = stat()
        return lstat(path, &named) == 0 && named.st_ino == status?.st_ino
    }

    func setTimes(used: timespec, modified: timespec) -> Bool { futimens(number, [used, modified]) == 0 }

    /// An extended attribute of 8 bytes, big-endian.
    func attribute(_ name: String) -> UInt64? {
        var value: UInt64 = 0
        return fgetxattr(number, name, &value, 8) == 8 ? UInt64(bigEndian: value) : nil
    }

    /// Does nothing on a file system without extended attributes.
    func setAttribute(_ name: String, to value: UInt64) {
        withUnsafeBytes(of: value.bigEndian) { _ = fsetxattr(number, name, $0.baseAddress, 8, 0) }
    }

    /// Returns false instead of waiting.
    func lock(exclusive: Bool) -> Bool { atoll_try_flock(number, exclusive ? LOCK_EX : LOCK_SH) == 0 }

    /// Nil unless all `length` bytes could be read.
    func read(_ length: Int, at offset: UInt64 = 0) -> ByteBuffer? {
        guard offset < 1 << 62 else { return nil }
        var bytes = ByteBufferAllocator().buffer(capacity: length)
        let count = bytes.writeWithUnsafeMutableBytes(minimumWritableBytes: length) { place in
            Self.transfer(length) { pread(number, place.baseAddress! + $0, length - $0, off_t(offset) + $0) }
        }
        return count == length ? bytes : nil
    }

    func write(_ bytes: ByteBuffer, at offset: UInt64 = 0) -> Bool {
        bytes.withUnsafeReadableBytes { place in
            Self.transfer(place.count) { pwrite(number, place.baseAddress! + $0, place.count - $0, off_t(offset) + $0) } == place.count
        }
    }

    private static func transfer(_ length: Int, _ step: (_ done: Int) -> Int) -> Int {
        var done = 0
        while done < length {
            let count = step(done)
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { break }
            done += count
        }
        return done
    }
}

/// Runs `body` on another thread, so that a slow disk blocks no task.
func onCacheThread<Value: Sendable>(_ body: @escaping @Sendable () -> Value) async -> Value {
    await withCheckedContinuation { done in DispatchQueue.global().async { done.resume(returning: body()) } }
}
