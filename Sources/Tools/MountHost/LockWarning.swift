import Console
import Foundation

/// The warning that locks on a volume do not hold between hosts.
///
/// It goes to the mount's standard error. For a background mount that is a log, so it also goes to the terminal of the program that
/// took the lock or, without one, to `atoll unmount`.
struct LockWarning: Sendable {
    private let text: String
    private let record: SharedRecord
    private let isBackground: Bool

    init(source: String, point: MountPoint, record: SharedRecord, syntax: OptionSyntax) {
        text =
            "warning: locks on \(source) hold only within the mount at \(Terminal.escaped(point.path)), not between hosts; "
            + "use a network file system for shared locks, or \(syntax.enabling([.refuseLocks])) to make them fail"
        self.record = record
        isBackground = Self.isStandardError(MountRecord.base(point) + ".log")
    }

    func show(lockedBy process: Int32) {
        // Not `Terminal.error`, which ends the process, and so the mount, if standard error is a closed pipe.
        _ = send(to: STDERR_FILENO)
        if isBackground, !sendToTerminal(of: process) { record.warn(text) }
    }

    private func sendToTerminal(of process: Int32) -> Bool {
        let link = "/proc/\(process)/fd/2"
        let target = (try? FileManager.default.destinationOfSymbolicLink(atPath: link)) ?? ""
        guard target.hasPrefix("/dev/pts/") || target.hasPrefix("/dev/tty") else { return false }
        let terminal = open(link, O_WRONLY | O_NOCTTY | O_NONBLOCK | O_CLOEXEC)
        guard terminal >= 0 else { return false }
        defer { close(terminal) }
        return isatty(terminal) == 1 && send(to: terminal)
    }

    private func send(to descriptor: Int32) -> Bool {
        let line = text + "\n"
        return Foundation.write(descriptor, line, line.utf8.count) > 0
    }

    private static func isStandardError(_ path: String) -> Bool {
        var own = stat()
        var named = stat()
        guard fstat(STDERR_FILENO, &own) == 0, stat(path, &named) == 0 else { return false }
        return own.st_dev == named.st_dev && own.st_ino == named.st_ino
    }
}
