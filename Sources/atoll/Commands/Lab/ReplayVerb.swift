import ArgumentParser
import Experiments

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

    func run() async throws { try await ReplayJob(file: file, from: from, node: node, changes: changes, count: count).run() }
}
