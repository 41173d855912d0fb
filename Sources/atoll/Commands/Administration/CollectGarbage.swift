import ArgumentParser
import Console
import LocalCluster

/// `atoll gc`: collects garbage and compacts on every node, and reports the bytes freed.
struct CollectGarbage: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "gc", abstract: "Free the disk space of deleted data on every node now.",
        discussion: """
            It empties the trash first. Safe while clients write. A volume's history keeps deleted files: \
            run `atoll volume prune` first. If a node is unreachable, recently written data stays until its grace period ends.

            Examples:
              atoll volume prune models --keep 10
              atoll gc
            """)
    @OptionGroup var cluster: EndpointOptions
    @Option(help: ArgumentHelp("How long to wait for the nodes. They continue afterwards.", valueName: "seconds"))
    var timeout = 3_600
    @Flag(help: "Keep the deleted file systems that can still be undeleted.") var keepTrash = false
    @OptionGroup var output: OutputOptions

    func validate() throws {
        guard (1...86_400).contains(timeout) else { throw ValidationError("--timeout takes 1 to 86400 seconds") }
    }

    func run() async throws {
        let nodes = try await ClusterNodes.find(cluster, "gc")
        let destroyed = keepTrash ? [] : await GarbageCollection.emptyTrash(of: nodes)
        let rows = try await GarbageCollection.run(on: nodes, timeoutSeconds: timeout)
        GarbageCollection.show(rows, destroyed: destroyed, json: output.json)
        let unfinished = rows.filter { $0.report.state != "done" }
        guard let first = unfinished.first else { return }
        throw CommandFailure(
            "gc", first.node.name, first.report.failure ?? "the collection did not finish",
            hint: "\(unfinished.count) of \(rows.count) nodes did not finish; see `atoll status`, then run `atoll gc` again")
    }
}
