import ArgumentParser
import Diagnostics
import LocalCluster

struct NodeRebuild: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rebuild", abstract: "Replace a node's diverged replicas with copies of the others.",
        discussion: """
            A replica that differs from its group halts, and `atoll status` names it. Changes that only it holds are lost.

            Example:
              atoll node rebuild eu-west-1-1
            """)
    @Argument(help: "Name or id of the node.") var node: String
    @OptionGroup var cluster: EndpointOptions
    @OptionGroup var confirm: ConfirmOptions

    func run() async throws {
        try await ReplicaRebuild(try await ClusterNodes.find(cluster, "node rebuild"), node: node).run(isConfirmed: confirm.yes)
    }
}
