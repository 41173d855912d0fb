import ArgumentParser
import CSIDriver

struct Kubernetes: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "kubernetes", abstract: "Update the nodes' pods on Kubernetes.",
        discussion: "The chart atoll runs these in the pod of its updater.", subcommands: [UpdatePods.self, AwaitUpdate.self])
}

struct StatefulSetArguments: ParsableArguments {
    @Argument(help: "Namespace of the release.") var namespace: String
    @Argument(help: "Name of the release, and of its StatefulSet.") var name: String
}

struct UpdatePods: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "update-pods", abstract: "Evict outdated pods one at a time, each once all replicas have caught up.")

    @OptionGroup var release: StatefulSetArguments
    @Option(help: ArgumentHelp("The nodes are reached at POD.DOMAIN.", valueName: "domain")) var domain: String
    @Option(help: ArgumentHelp("CA certificate of the nodes.", valueName: "file")) var caFile: String
    @Option(help: ArgumentHelp("File with the admin token.", valueName: "file")) var tokenFile: String
    @Option(help: ArgumentHelp("File to create once all pods are up to date and available.", valueName: "file")) var marker: String

    func run() async throws {
        let nodes = PodUpdater.Nodes(domain: domain, caFile: caFile, tokenFile: tokenFile)
        try await PodUpdater(namespace: release.namespace, name: release.name).run(nodes, marker: marker)
    }
}

struct AwaitUpdate: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "wait", abstract: "Wait until all pods are up to date and available.")

    @OptionGroup var release: StatefulSetArguments

    func run() async throws { try await PodUpdater(namespace: release.namespace, name: release.name).wait() }
}
