import ArgumentParser
import LocalCluster

/// `atoll router`: carries packets between the regions of a cluster with network namespaces. `atoll up` starts it.
struct RouterVerb: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "router", abstract: "Route packets between the network namespaces of a local cluster.", shouldDisplay: false)

    @OptionGroup var cluster: ClusterOptions
    @Flag(help: "Exit once standard input has closed and no node is running.")
    var endWithInput = false

    func run() throws { try ClusterRouter.run(ClusterDirectory(cluster.dataDirectory), endsWithInput: endWithInput) }
}
