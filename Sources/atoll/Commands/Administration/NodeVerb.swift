import ArgumentParser
import NodeServer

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
        subcommands: [NodeRun.self, NodeList.self, NodeDrain.self, NodeRemove.self, NodeRebuild.self, NodeRecover.self],
        defaultSubcommand: NodeRun.self)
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
        try await runNode(configurationFile: config, readyFile: readyFile, endsWithInput: endWithInput)
    }
}
