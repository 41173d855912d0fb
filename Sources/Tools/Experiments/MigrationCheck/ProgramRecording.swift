import Comparison
import FileTrace
import Foundation
import Reports
import Workloads

/// The temporary recording of one run of `atoll compare -- COMMAND`.
struct ProgramRecording {
    let path: String

    var mountOptions: [String] { ["--record", path] }

    /// A recording that cannot be read makes the check inconclusive, and does not fail the comparison.
    func findings(exitCode: Int32) -> MigrationReport {
        var trace: Trace
        do throws(SettingsError) { trace = try WorkloadTraceFile.readRecording(path) } catch {
            return MigrationReport([], warnings: ["The command's recording cannot be read: \(error.description)"])
        }
        // The temporary file system's name would mean nothing to the user.
        trace.mount?.filesystem = "Your command"
        var check = MigrationCheck()
        check.add(trace, named: "the command's recording")
        return MigrationReport(check.results, warnings: exitCode == 0 ? [] : ["The command failed, so only its start was checked."])
    }

    func remove() { unlink(path) }
}
