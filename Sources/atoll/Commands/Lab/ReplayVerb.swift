import ArgumentParser
import Comparison
import Foundation
import Primitives
import Simulation
import Synchronization
import Workloads

/// `atoll replay`: the run of an event log once more, event by event.
struct ReplayVerb: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "replay",
        abstract: "Step through a simulation and show how each event changes a node's state.",
        discussion: """
            FILE is an event log from `atoll simulate SCENARIO --seed N --trace FILE`. Replay reruns the seed and reports where this \
            build diverges from the log.

            Enter one command per line. `next` or an empty line goes to the next event. `node N` goes to that node's next event. \
            `change` or `change N` goes to the next state change. `at MS` goes to a time. `state N` prints a node's full state. `quit` \
            exits.

            In a log from `simulate storage`, each step is a storage operation with its file system calls. Use `next`, `quit`, and `find \
            TEXT`, which goes to the next step that contains TEXT.
            """)

    @Argument(help: "Event log to replay.")
    var file: String
    @Option(help: "Start at this simulated time, in milliseconds.")
    var from: Int64 = 0
    @Option(help: "Show only events of the node with this id.")
    var node: Int?
    @Flag(help: "Show only events that change state.")
    var changes = false
    @Option(help: "Print this many events and exit, without prompting.")
    var count: Int?

    func validate() throws {
        guard from >= 0, from <= 1 << 40 else { throw ValidationError("--from \(from): expected milliseconds, 0 or more") }
        if let node, node < 1 { throw ValidationError("--node \(node): node ids start at 1") }
        if let count, count < 1 { throw ValidationError("--count \(count): expected 1 or more") }
    }

    func run() async throws {
        guard let data = FileManager.default.contents(atPath: file) else {
            throw CommandFailure(
                "replay", file, "the file cannot be read", hint: "record one: atoll simulate SCENARIO --seed N --trace FILE")
        }
        let text = String(decoding: data, as: UTF8.self)
        let header = try TraceHeader(lines: text.split(separator: "\n", omittingEmptySubsequences: false), path: file)
        let source: ScenarioSource
        do {
            source = try ScenarioSource(
                header.scenario, map: header.map, storage: header.storage.flatMap { WorldOptions.StorageKind(rawValue: $0) },
                gossip: header.gossip.flatMap { GossipProtocol(rawValue: $0) } ?? .full)
        } catch let error as SettingsError {
            throw CommandFailure("replay", file, error.description)
        } catch let error as UnknownSetting {
            throw CommandFailure("replay", file, error.description)
        }
        let mutant = header.mutant.flatMap { Mutant(rawValue: $0) }
        guard !source.isStorage else {
            guard from == 0, node == nil, !changes else {
                throw CommandFailure.usage(
                    "replay", file, "a storage log has no times or nodes",
                    hint: "remove all options except --count")
            }
            try StorageReplay(log: text, count: count).run(header)
            return
        }
        let scenario = source.scenario(header.seed, mutant: header.mutant)
        if let node, node > scenario.options.nodeCount {
            throw CommandFailure.usage(
                "replay", "--node \(node)", "the run has no such node", hint: "expected 1 to \(scenario.options.nodeCount)")
        }
        let maker = source.maker(mutant: header.mutant)
        let stepper = ReplayStepper(self, log: text)
        // On a thread of its own: it waits for input.
        await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
            let thread = Thread {
                stepper.run(scenario, seed: header.seed, mutant: mutant, storage: maker)
                continuation.resume()
            }
            thread.stackSize = 64 << 20
            thread.start()
        }
        if stepper.differs { throw ExitCode(1) }
    }
}
