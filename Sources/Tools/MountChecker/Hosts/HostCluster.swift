import Foundation
import Synchronization

/// A temporary cluster of two regions, driven only through the command line, so that any release of `atoll` can be checked.
final class HostCluster: Sendable {
    /// `home` leads every file system.
    enum Region: String, CaseIterable, Sendable {
        case home, away
    }

    struct Outcome: CustomStringConvertible {
        let command: String
        let status: Int32
        let output: String

        var description: String { "`\(command)` exited with code \(status)" + (output.isEmpty ? "" : ": \(output)") }
    }

    /// Seconds for which a command may run, or may be retried after a fault.
    static let commandTimeout = 90.0

    let program: String
    let directory: String
    let nodesPerRegion: Int
    let spawner: HostSpawner
    private let lastLog = Atomic(0)
    private let hadFault = Atomic(false)
    /// Commands that are running, and whether new ones are refused.
    private let commands = Mutex<(running: [HostProcess], areRefused: Bool)>(([], false))
    private let guardian = Mutex<HostProcess?>(nil)

    var records: String { directory + "/records" }

    /// Everything that the cluster and its mounts write stays in `directory`.
    init(program: String, directory: String, nodesPerRegion: Int) throws {
        self.program = program
        self.directory = directory
        self.nodesPerRegion = nodesPerRegion
        var environment = ProcessInfo.processInfo.environment.filter { !$0.key.hasPrefix("ATOLL_") }
        environment["ATOLL_CLUSTER"] = directory + "/cluster"
        for (variable, name) in ["ATOLL_MOUNT_RECORDS": "records", "TMPDIR": "tmp", "XDG_DATA_HOME": "data"] {
            environment[variable] = "\(directory)/\(name)"
            try HostFile.makeDirectory("\(directory)/\(name)")
        }
        try HostFile.makeDirectory(directory + "/logs")
        spawner = try HostSpawner(environment: environment)
    }

    func start() throws {
        // Stops the nodes when the leash closes, which also happens if this process is killed.
        let process = try spawner.start(["sh", "-c", #"read -r _; exec "$0" down"#, program], log: newLog(), isLeashed: true)
        guardian.withLock { $0 = process }
        let regions = Region.allCases.map(\.rawValue).joined(separator: ",")
        try require(["up", "--detach", "--map", "none", "--regions", regions, "--nodes-per-region", "\(nodesPerRegion)"])
    }

    /// Refuses new commands, and ends the running ones. Commands that start nodes get time to finish, so that `stop` finds those nodes.
    func cancelCommands() {
        let running = commands.withLock { state in
            state.areRefused = true
            return state.running
        }
        for process in running where process.wait(seconds: 10) == nil { process.send(SIGKILL) }
    }

    func stop() {
        spawner.close()
        guard let process = guardian.withLock({ $0 }), process.wait(seconds: 60) == nil else { return }
        process.send(SIGKILL)
    }

    func newLog() -> String { "\(directory)/logs/\(lastLog.add(1, ordering: .relaxed).newValue)" }

    // MARK: Commands

    /// Runs `atoll` once.
    func attempt(_ arguments: [String]) throws -> Outcome {
        try execute([program] + arguments, as: (["atoll"] + arguments).joined(separator: " "))
    }

    /// Runs `atoll`, which must succeed, and returns its output without warnings. Both of its streams share one file.
    @discardableResult
    func require(_ arguments: [String]) throws -> String {
        try retryingAfterFaults {
            let outcome = try attempt(arguments)
            guard outcome.status == 0 else { throw MountViolation("\(outcome)") }
            return outcome.output.split(separator: "\n").filter { !$0.hasPrefix("warning: ") }.joined(separator: "\n")
        }
    }

    /// Runs an idempotent step. It must succeed at once unless a node has been killed, because an election may then be in progress.
    func retryingAfterFaults<Value>(_ step: () throws -> Value) throws -> Value {
        let deadline = ContinuousClock.now + .seconds(Self.commandTimeout / 3)
        while true {
            do { return try step() } catch {
                guard hadFault.load(ordering: .relaxed), !commands.withLock({ $0.areRefused }), ContinuousClock.now < deadline else {
                    throw error
                }
                usleep(200_000)
            }
        }
    }

    /// Kills a node or a region, and restarts it after `downtime` seconds.
    func restart(_ target: String, downtime: Double) throws {
        hadFault.store(true, ordering: .relaxed)
        // One child does both steps. While the node is down, a blocked page fault can keep this process from starting another.
        let script = #""$0" fault kill "$1" && sleep "$2" && exec "$0" fault restart "$1""#
        let outcome = try execute(["sh", "-c", script, program, target, "\(downtime)"], as: "atoll fault kill/restart \(target)")
        guard outcome.status == 0 else { throw MountViolation("\(outcome)") }
    }

    private func execute(_ arguments: [String], as command: String) throws -> Outcome {
        let process = try commands.withLock { state in
            guard !state.areRefused else { throw CancellationError() }
            state.running.append(try spawner.start(arguments, log: newLog()))
            return state.running[state.running.count - 1]
        }
        defer {
            commands.withLock { $0.running.removeAll { $0 === process } }
            unlink(process.log)
        }
        guard let status = process.wait(seconds: Self.commandTimeout) else {
            process.send(SIGKILL)
            throw MountViolation("`\(command)` did not finish in \(Int(Self.commandTimeout)) s")
        }
        return Outcome(command: command, status: status, output: process.output)
    }
}
