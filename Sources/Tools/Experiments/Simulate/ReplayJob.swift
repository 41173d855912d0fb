import Console
import Foundation
import Primitives
import Simulation

/// One invocation of `atoll replay`: an event log, and the events of it to show.
package struct ReplayJob: Sendable {
    let file: String
    /// The simulated time to start at, in milliseconds.
    let from: Int64
    /// Shows only the events of this node.
    let node: Int?
    /// Shows only the events that change state.
    let changes: Bool
    /// The number of events to print without prompting; nil prompts after each.
    let count: Int?

    package init(file: String, from: Int64, node: Int?, changes: Bool, count: Int?) {
        self.file = file
        self.from = from
        self.node = node
        self.changes = changes
        self.count = count
    }

    /// Throws `Exit` if this build diverges from the log.
    package func run() async throws {
        guard let data = FileManager.default.contents(atPath: file) else {
            throw CommandFailure(
                "replay", file, "the file cannot be read", hint: "record one: atoll simulate SCENARIO --seed N --trace FILE")
        }
        let text = String(decoding: data, as: UTF8.self)
        let header = try TraceHeader(lines: text.split(separator: "\n", omittingEmptySubsequences: false), path: file)
        let source = try readingSettings {
            try ScenarioSource(
                header.scenario, map: header.map, storage: header.storage.flatMap { WorldOptions.StorageKind(rawValue: $0) },
                gossip: header.gossip.flatMap { GossipProtocol(rawValue: $0) } ?? .full)
        } failure: {
            CommandFailure("replay", file, $0)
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
        if stepper.differs { throw Exit(1) }
    }
}
