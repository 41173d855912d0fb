import CFuse
import Glibc

/// Decides when the thread that reads requests polls for the next one instead of sleeping. A program that works through small files
/// sends its next request within microseconds, and waking the thread for it takes a fifth of its time.
struct RequestPolling {
    static let window = Duration.microseconds(40)
    /// Chances to poll that are skipped after a poll has found nothing.
    static let penalty = 4
    /// Requests in a row from one thread. Several callers need the processor more than the poll does.
    static let streakNeeded = 8

    private var thread: UInt32 = 0
    private var streak = 0
    private var skips = 0

    /// `thread` is 0 for a request that the kernel sends by itself. `isIdle`: every request has its reply.
    mutating func shouldPoll(after thread: UInt32, isIdle: Bool) -> Bool {
        if thread != 0 { (streak, self.thread) = (thread == self.thread ? min(streak + 1, Self.streakNeeded) : 1, thread) }
        guard isIdle, streak == Self.streakNeeded else { return false }
        guard skips == 0 else {
            skips -= 1
            return false
        }
        return true
    }

    mutating func didFindNothing() { skips = Self.penalty }

    /// Returns true as soon as the device has a request, and false after `window`.
    static func poll(_ device: Int32) -> Bool {
        var descriptor = pollfd(fd: device, events: Int16(POLLIN), revents: 0)
        let deadline = ContinuousClock.now + window
        while Glibc.poll(&descriptor, 1, 0) == 0 { guard ContinuousClock.now < deadline else { return false } }
        return true
    }
}

extension fuse_buf {
    /// `fuse_in_header.pid` of the request that it holds (include/uapi/linux/fuse.h); 0 if that is in a pipe.
    var thread: UInt32 { flags.rawValue & FUSE_BUF_IS_FD.rawValue == 0 ? mem?.load(fromByteOffset: 32, as: UInt32.self) ?? 0 : 0 }
}
