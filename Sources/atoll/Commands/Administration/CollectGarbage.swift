import APISchema
import ArgumentParser
import Console
import LocalCluster

/// `atoll gc`: collects garbage and compacts on every node, and reports the bytes freed.
struct CollectGarbage: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "gc", abstract: "Free the disk space of deleted data on every node now.",
        discussion: """
            Safe while clients write. A volume's history keeps deleted files: run `atoll volume prune` first. \
            If a node is unreachable, recently written data stays until its grace period ends.

            Examples:
              atoll volume prune models --keep 10
              atoll gc
            """)
    @OptionGroup var cluster: EndpointOptions
    @Option(help: ArgumentHelp("How long to wait for the nodes. They continue afterwards.", valueName: "seconds"))
    var timeout = 3_600
    @OptionGroup var output: OutputOptions

    func validate() throws {
        guard (1...86_400).contains(timeout) else { throw ValidationError("--timeout takes 1 to 86400 seconds") }
    }

    func run() async throws {
        let nodes = try await ClusterNodes.find(cluster, "gc")
        let rows = try await GarbageCollection.run(on: nodes, timeoutSeconds: timeout)
        show(rows)
        let unfinished = rows.filter { $0.report.state != "done" }
        guard let first = unfinished.first else { return }
        throw CommandFailure(
            "gc", first.node.name, first.report.failure ?? "the collection did not finish",
            hint: "\(unfinished.count) of \(rows.count) nodes did not finish; see `atoll status`, then run `atoll gc` again")
    }

    private func show(_ rows: [GarbageCollection.Row]) {
        let freed: UInt64 = rows.reduce(0) { $0 + $1.report.freedBytes }
        let protected: UInt64 = rows.reduce(0) { $0 + $1.report.protectedBytes }
        guard !output.json else {
            return Show.json { writer in
                writer.object { writer in
                    writer.field("freed_bytes", freed)
                    writer.field("protected_bytes", protected)
                    writer.field("nodes", rows)
                }
            }
        }
        var table = Table("Node", "Region", "State", ">Freed", ">Protected")
        for row in rows {
            table.add(
                row.node.name, row.node.region, row.report.state, Show.bytes(row.report.freedBytes), Show.bytes(row.report.protectedBytes))
        }
        table.add("total", "-", "-", Show.bytes(freed), Show.bytes(protected))
        table.show()
        for row in rows {
            for warning in row.report.warnings { Terminal.error(Terminal.escaped("warning: \(row.node.name): \(warning)")) }
        }
        guard protected > 0 else { return }
        if let seconds = rows.compactMap({ $0.report.protectedSeconds }).max() {
            let wait = seconds < 120 ? "\(seconds) s" : "\((seconds + 59) / 60) min"
            Terminal.error("\(Show.bytes(protected)) of recently written data is protected by the grace period for up to \(wait) more.")
            Terminal.error("To free it sooner, run `atoll gc` again when the warnings above no longer apply.")
        } else {
            Terminal.error("\(Show.bytes(protected)) was kept: an open session, a write in flight or a leaderless file system may need it.")
        }
    }
}
