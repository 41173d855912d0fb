import ArgumentParser
import Foundation
import Logging
import NodeRuntime

/// `atoll node`: one node, for real machines, and what an operator decides about nodes.
struct NodeVerb: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "node", abstract: "Run, list, drain and remove nodes.",
        discussion: """
            Examples:
              atoll node run --config /etc/atoll/node.yaml
              atoll node list
              atoll node drain eu-west-1-1
            """,
        subcommands: [NodeRun.self, NodeList.self, NodeDrain.self, NodeRemove.self], defaultSubcommand: NodeRun.self)
}

/// `atoll node --config FILE`; `atoll up` starts the same.
struct NodeRun: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "run", abstract: "Run one node until SIGTERM or Ctrl-C. This is the default subcommand.")

    @Option(help: "Node configuration file (YAML).")
    var config: String

    @Option(help: "Write the process id and endpoints to this file when the node is ready.")
    var readyFile: String?

    @Flag(help: "Exit when standard input closes.")
    var endWithInput = false

    func run() async throws {
        let log = BackgroundLogStream { line in _ = try? FileHandle.standardError.write(contentsOf: Data(line.utf8)) }
        defer { log.flush(timeoutSeconds: 2) }
        LoggingSystem.bootstrap { StreamLogHandler(label: $0, stream: log) }
        do {
            try await runNode(try ReadConfig.read(config), readyFile: readyFile, endsWithInput: endWithInput)
        } catch let error as ConfigError {
            throw CommandFailure("node", "", error.description, exitCode: 2)
        }
    }
}
