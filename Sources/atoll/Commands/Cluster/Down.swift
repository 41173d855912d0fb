import ArgumentParser
import Console
import LocalCluster

/// `atoll down`: ends all nodes of the local cluster. Their data stays.
struct Down: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "down",
        abstract: "Stop the local cluster and keep its data.",
        discussion: """
            Example:
              atoll down --data-dir ./atoll-data
            """)
    @OptionGroup var cluster: ClusterOptions

    func run() async throws {
        let directory = ClusterDirectory(cluster.dataDirectory)
        let file = try ClusterFile.require(directory, "down")
        let (stopped, killed) = await Stopper.stop(file, directory)
        Terminal.line(stopped == 0 ? "No node was running." : "Stopped \(stopped) \(stopped == 1 ? "node" : "nodes").")
        if !killed.isEmpty { Terminal.error("did not stop in time and had to be killed: \(killed.joined(separator: ", "))") }
    }
}
