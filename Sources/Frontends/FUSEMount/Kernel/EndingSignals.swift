import Foundation
import Glibc

/// Signals by which a process is told to end. Those that end it by default the kernel turns into SIGKILL (`complete_signal`); the others
/// here a program may handle, and wants to end all the same, or to go back to its prompt.
enum EndingSignals {
    private static let numbers = [SIGHUP, SIGINT, SIGQUIT, SIGKILL, SIGTERM]

    /// Whether one waits until the process, or thread, is back from the kernel. True where it can not be looked at, as one of another
    /// namespace.
    static func areWaiting(for process: Int32) -> Bool {
        guard process > 0, let status = try? String(contentsOfFile: "/proc/\(process)/status", encoding: .utf8) else { return true }
        return arePending(in: status)
    }

    /// `status` as in proc_pid_status(5): bits in hexadecimal, of signal 1 the lowest.
    static func arePending(in status: String) -> Bool {
        func bits(_ name: String) -> UInt64 {
            let line = status.split(separator: "\n").first { $0.hasPrefix(name + ":") }
            return line.flatMap { UInt64($0.dropFirst(name.count + 1).trimmingCharacters(in: .whitespaces), radix: 16) } ?? 0
        }
        let pending = (bits("SigPnd") | bits("ShdPnd")) & ~bits("SigBlk")
        return numbers.contains { pending & 1 << UInt64($0 - 1) != 0 }
    }
}
