import ArgumentParser
import Diagnostics
import LocalCluster

struct NodeRecover: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "recover", abstract: "Remove lost nodes, and rebuild the groups that lost their majority. Recent changes may be lost.",
        discussion: """
            Use it only if the nodes' data is gone for good. All other nodes must be running. It lists what may be missing, then asks. \
            The catalog and each file system are rebuilt from their most recent surviving replica. The removed nodes can never rejoin.

            Example:
              atoll node recover iad-1 nrt-1 --dry-run
            """)
    @Argument(help: ArgumentHelp("Name or id of a lost node. Nodes that were removed earlier need not be named.", valueName: "node"))
    var nodes: [String] = []
    @Flag(help: "Only list what would be done.") var dryRun = false
    @OptionGroup var cluster: EndpointOptions
    @OptionGroup var confirm: ConfirmOptions

    func run() async throws {
        let found = try await ClusterNodes.find(cluster, "node recover")
        var recovery = try await MajorityRecovery(found, without: nodes)
        try await recovery.run(isConfirmed: confirm.yes, isDryRun: dryRun)
    }
}
