import Console
import Foundation

/// Programs that live as long as this process holds the standard input of the shell that started them, however this process ends.
final class LeashedShell: Sendable {
    private let process = Process()
    private let (leash, traces) = (Pipe(), Pipe())

    /// `programs` are commands of bash. They run beside each other and are killed in the end, with all that they have started in namespaces
    /// of their own.
    init(_ programs: [String], in folder: String) throws {
        let lines =
            ["exec 9>&1; cd '\(folder)'; ends=; trap 'kill -9 $ends 2>/dev/null' EXIT; trap 'exit 1' TERM INT HUP"]
            + programs.map { "\($0) > /dev/null & ends=\"$ends $!\"" } + ["cat > /dev/null"]
        process.executableURL = URL(fileURLWithPath: "/bin/bash")
        process.arguments = ["-c", lines.joined(separator: "\n")]
        process.standardInput = leash
        process.standardOutput = traces
        process.standardError = FileHandle.nullDevice
        do { try process.run() } catch { throw CommandFailure("bench nfs", "/bin/bash", "cannot start: \(error)") }
    }

    /// Returns when all of them are gone: each has an end of the pipe.
    func end() {
        try? leash.fileHandleForWriting.close()
        _ = try? traces.fileHandleForReading.readToEnd()
        process.waitUntilExit()
    }
}
