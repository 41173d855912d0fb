import Console
import Experiments
import LocalCluster
import MountHost

/// The options of `atoll check mount --hosts`. Only this file of the folder imports modules of the package.
package struct HostsTrial: Sendable {
    private let check: HostsCheck
    /// The options that a reproduction needs besides the seed, the scenario and the number of operations.
    private let options: String

    /// `program` defaults to the running one, and an empty `scenarios` selects all.
    package init(program: String?, seed: UInt64, operations: Int, nodesPerRegion: Int, faults: Double?, scenarios: [HostScenario]) {
        check = HostsCheck(
            program: program.map { LocalFiles.absolute($0) } ?? Executable.path, seed: seed, operations: operations,
            nodesPerRegion: nodesPerRegion, faults: faults,
            scenarios: HostScenario.allCases.filter { scenarios.isEmpty || scenarios.contains($0) })
        options = "--nodes \(nodesPerRegion)" + (faults.map { " --faults \($0)" } ?? "") + (program.map { " --program \($0)" } ?? "")
    }

    /// Runs the scenarios on a temporary cluster, which is created below `scratch`.
    package func run(scratch: String?) async throws {
        try MountPoint.requireFUSE()
        try await BenchDirectory.run("check mount", in: scratch, needs: 4 << 30) { directory, stop in
            try await Interruptible.thread { try run(in: directory.path, stop) }
        }
    }

    private func run(in directory: String, _ stop: StopFlag) throws {
        do {
            try check.run(in: directory, checkStop: { try stop.check() }, report: { Terminal.line($0) })
        } catch let failure as HostsCheck.Failure {
            let name = failure.scenario.rawValue
            Terminal.line("\(name): seed \(check.seed), after \(failure.operations) operations: \(failure.message)")
            for line in failure.logs { Terminal.line("  " + line) }
            throw CommandFailure(
                "check mount", "scenario \(name)", "a check failed",
                hint: "thread schedules vary, so this may need several runs to reproduce: atoll check mount --hosts --scenario \(name) "
                    + "--seed \(check.seed) --operations \(max(1_000, 2 * failure.operations)) \(options)")
        } catch let error where error is MountViolation || error is SystemCallFailure {
            throw CommandFailure("check mount", "the temporary cluster", "\(error)")
        }
    }
}
