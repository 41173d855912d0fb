import Foundation

/// Distinguishes an invalidation that waits for a page lock from one that is only late, as on a busy machine.
final class InvalidatingThread: Sendable {
    /// Set for the task that requests the invalidation.
    @TaskLocal static var current: InvalidatingThread?

    /// Unset until a thread has begun.
    let isBlocked = Hook<@Sendable () -> Bool>()

    /// Call on the thread, just before it enters the kernel. Without /proc it counts as blocked.
    func begin() {
        let link = try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/thread-self")
        isBlocked.set {
            guard let link, let status = try? String(contentsOfFile: "/proc/\(link)/stat", encoding: .utf8) else { return true }
            // The state follows the thread's name, which is in parentheses (proc_pid_stat(5)).
            return status.split(separator: ")").last?.hasPrefix(" R") != true
        }
    }
}
