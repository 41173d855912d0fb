import Console
import Foundation

/// The processes of the program of `atoll run`, as /proc lists them.
package enum RunProcesses {
    /// Every visible process except this one.
    package static func others() -> [Int32] {
        let names = (try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []
        let own = getpid()
        return names.compactMap { pid_t($0) }.filter { $0 != own }
    }

    /// Kills the program, the other processes in this run's mount namespace, and all their descendants.
    static func killAll() {
        var members: Set<pid_t> = []
        // Stopped first: a stopped process writes nothing more, and its children can still be found.
        func add(_ process: pid_t) {
            kill(process, SIGSTOP)
            members.insert(process)
        }
        if let program = RunCommand.process { add(program) }
        let all = others()
        // A namespace that the caller shares holds unrelated processes.
        if let own = namespace(of: getpid()), own != namespace(of: getppid()) {
            for process in all where namespace(of: process) == own { add(process) }
        }
        var children: [pid_t: [pid_t]] = [:]
        for process in others() {
            if let id = parent(of: process) { children[id, default: []].append(process) }
        }
        var pending = Array(members)
        while let next = pending.popLast() {
            for child in children[next] ?? [] where !members.contains(child) {
                add(child)
                pending.append(child)
            }
        }
        for process in members { kill(process, SIGKILL) }
    }

    private static func namespace(of process: pid_t) -> String? {
        try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/\(process)/ns/mnt")
    }

    /// The second field after the parenthesized name in /proc/PID/stat.
    private static func parent(of process: pid_t) -> pid_t? {
        guard let bytes = try? LocalFiles.read("/proc/\(process)/stat"), let end = bytes.lastIndex(of: UInt8(ascii: ")")) else {
            return nil
        }
        let fields = String(decoding: bytes[end...], as: UTF8.self).split(separator: " ")
        return fields.count > 2 ? pid_t(fields[2]) : nil
    }
}
