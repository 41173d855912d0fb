import Console
import Foundation

/// Makes systemd end login sessions before it ends a mount, so that a job can still save its state on SIGTERM.
///
/// With `nofail`, systemd does not order a mount before remote-fs.target, and a shutdown unmounts it while sessions still run. Adding
/// that order to the mount's unit would block logins at boot for as long as the cluster is unreachable. So a target carries the order.
/// It starts only once the mount exists, and stays active until the shutdown.
///
/// After a `mount` by hand, the mount's process is in the caller's session, and would get SIGTERM together with the job. It therefore
/// moves to a scope of its own, which stops after that target.
enum ShutdownOrder {
    private static let runtimeUnits = "/run/systemd/system"

    /// A failure is only a warning, because the mount works.
    static func establish(for point: MountPoint, process: Int32) {
        // systemd sees only the mounts of its own namespace.
        guard geteuid() == 0, LocalFiles.exists(runtimeUnits), mountNamespace(of: "self") == mountNamespace(of: "1") else { return }
        do {
            let name = try run(["systemd-escape", "--path", point.path])
            let (mount, target) = ("\(name).mount", "atoll-\(name).target")
            try LocalFiles.write(targetUnit(after: mount), to: "\(runtimeUnits)/\(target)")
            // The target waits for the mount's unit, which may be waiting for this process.
            try run(["systemctl", "start", "--no-block", target])
            let groups = try LocalFiles.text("/proc/self/cgroup").split(separator: "\n")
            guard !groups.contains(where: { $0.hasSuffix(".mount") }) else { return }
            let manager = ["org.freedesktop.systemd1", "/org/freedesktop/systemd1", "org.freedesktop.systemd1.Manager"]
            let scope = ["StartTransientUnit", "ssa(sv)a(sa(sv))", "atoll-mount-\(process).scope", "fail"]
            let properties: [[String]] = [
                ["PIDs", "au", "1", "\(process)"], ["Before", "as", "1", target],
                ["After", "as", "4", mount, "network.target", "network-online.target", "atoll.service"],
            ]
            let parts: [[String]] = [["busctl", "call", "--"], manager, scope, ["\(properties.count)"]] + properties + [["0"]]
            try run(parts.flatMap { $0 })
        } catch {
            Terminal.error("warning: a shutdown may end this mount before the programs that use it: \(Terminal.escaped("\(error)"))")
        }
    }

    /// Sessions are ordered after logind, and services that use network file systems after remote-fs.target.
    private static func targetUnit(after mount: String) -> String {
        """
        [Unit]
        Description=Users of \(mount)
        DefaultDependencies=no
        IgnoreOnIsolate=yes
        Conflicts=shutdown.target
        After=\(mount)
        Before=shutdown.target remote-fs.target systemd-logind.service systemd-user-sessions.service

        """
    }

    private static func mountNamespace(of process: String) -> String? {
        try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/\(process)/ns/mnt")
    }

    /// Returns the output. These programs limit their own waits for systemd.
    @discardableResult
    private static func run(_ words: [String]) throws -> String {
        let (process, pipe) = (Process(), Pipe())
        process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
        process.arguments = words
        process.environment = ["PATH": "/usr/bin:/bin"]
        process.standardOutput = pipe
        process.standardError = pipe
        try process.run()
        let output = String(decoding: pipe.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self).trimmingCharacters(in: .newlines)
        process.waitUntilExit()
        guard process.terminationStatus == 0 else { throw CommandFailure(words[0], "", output) }
        return output
    }
}
