import ArgumentParser
import Console
import Diagnostics
import LocalCluster

/// `atoll status`: all nodes, asked at the same time with a short bound: it answers while nodes hang.
struct Status: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "status",
        abstract: "Show the status of the cluster's nodes.",
        discussion: """
            With --endpoint or ATOLL_ENDPOINT, shows the nodes known to that node and queries each at its advertised address.

            Examples:
              atoll status
              atoll status --json
              atoll status --timeline
            """)
    @OptionGroup var cluster: EndpointOptions
    @Flag(help: "List recent faults, elections and moves instead. A node forgets its events when it restarts.") var timeline = false
    @OptionGroup var output: OutputOptions

    func run() async throws {
        let found = try await ClusterNodes.find(cluster, "status")
        if timeline, found.local == nil { return StatusDisplay.showTimeline(await StatusRows.collect(found), json: output.json) }
        guard let local = found.local else { return await StatusDisplay.show(found, json: output.json) }
        let rows = await StatusRows.collect(local.file, local.directory)
        // Where nobody takes the token nothing is known but what `ps` tells.
        guard !rows.contains(where: { $0.state == StatusRows.refused }) || rows.contains(where: { $0.state == "ready" }) else {
            throw found.refusal("status")
        }
        if timeline { return StatusDisplay.showTimeline(rows, json: output.json) }
        await StatusDisplay.show(local.file, local.directory, rows, json: output.json)
    }
}
