import APIClient
import APISchema
import Console
package import FileAPI
package import LocalCluster
import Primitives

/// The output of `atoll status` and of `atoll up --json`.
package enum StatusDisplay {
    package static func show(_ file: ClusterFile, _ directory: ClusterDirectory, _ rows: [StatusRows.Row], json: Bool) async {
        var rows = rows
        let known = await ClusterNodes(file, directory).ask { client in try await client.nodes() }.first?.answer ?? []
        for place in rows.indices { rows[place].data = known.first { $0.id.rawValue == rows[place].node.id }?.state }
        // A damaged file of faults hinders nobody here; `doctor` names it.
        let faults = (try? LinkFaults.read(directory)) ?? []
        guard !json else {
            Show.json { writer in
                writer.object {
                    $0.field("cluster", file.name)
                    $0.field("cluster_id", file.id)
                    $0.field("map", file.map)
                    $0.field("network", file.network.name)
                    $0.field("data_dir", directory.path)
                    $0.field("nodes", rows)
                    $0.field("outages", ClusterOutages.merged(rows))
                    $0.field("partial_faults", ClusterOutages.partialFaults(rows))
                    $0.field("content", ClusterOutages.content(rows))
                    $0.field("faults", faults)
                }
            }
            return
        }
        table(rows).show()
        showProblems(rows)
        // The first field tells programs that it is no node.
        for fault in faults {
            Terminal.line(
                Terminal.outputIsTerminal
                    ? "Active fault: \(fault.words); run `atoll fault heal` to clear it." : "fault\t\(Terminal.escaped(fault.words))")
        }
        guard case .namespaces(let subnet) = file.network else { return }
        let words =
            LiveNetwork.running(directory).map { network in
                "router \(network.process.pid)\(LiveNetwork.counters(directory).map { ": \($0)" } ?? ", which does not answer")"
            } ?? "no router runs"
        Terminal.line(Terminal.outputIsTerminal ? "Regions are network namespaces in \(subnet); \(words)." : "network\t\(subnet)\t\(words)")
    }

    /// One line per halted replica, unavailable group, partial fault and file system with unreachable content.
    /// In a pipe the first field distinguishes it from a node's row.
    private static func showProblems(_ rows: [StatusRows.Row]) {
        if let text = rows.compactMap(\.pendingUpgrade).first.map({ Terminal.escaped("the cluster runs no file system: \($0)") }) {
            Terminal.line(Terminal.outputIsTerminal ? "Unavailable: \(text)." : "unavailable\t\(text)")
        }
        for finding in HaltedReplicas.findings(rows) {
            let text = "\(finding.what): \(finding.text)"
            Terminal.line(Terminal.outputIsTerminal ? "Error: \(text)." : "halted\t\(Terminal.escaped(text))")
        }
        for outage in ClusterOutages.merged(rows) {
            let text = Terminal.escaped("\(outage.subject) is \(outage.condition); \(outage.advice)")
            let label = outage.state == .moving ? "Degraded" : "Unavailable"
            Terminal.line(Terminal.outputIsTerminal ? "\(label): \(text)." : "\(label.lowercased())\t\(text)")
        }
        for fault in ClusterOutages.describePartialFaults(rows) {
            let text = Terminal.escaped(fault.text)
            Terminal.line(Terminal.outputIsTerminal ? "Degraded: \(text)." : "degraded\t\(text)")
        }
        let content = ClusterOutages.content(rows)

        for health in content where health.unreachableChunks > 0 {
            let text = Terminal.escaped("\(health.subject) has \(health.condition); \(health.advice)")
            Terminal.line(Terminal.outputIsTerminal ? "Error: \(text)." : "content\t\(text)")
        }
        let single = content.count { $0.state == .singleCopy }
        guard single > 0, Terminal.outputIsTerminal else { return }
        Terminal.line(
            "\(single) file \(single == 1 ? "system has" : "systems have") content with a single copy; see `atoll check content`.")
    }

    /// Oldest first, as in a log.
    package static func showTimeline(_ rows: [StatusRows.Row], json: Bool) {
        let entries = Array(ClusterOutages.timeline(rows).reversed())
        guard !json else { return Show.json("timeline", entries) }
        var table = Table("Time", "Kind", "Event")
        for entry in entries { table.add(entry.time.rfc3339, entry.kind.rawValue, entry.message) }
        table.show()
        let silent = rows.filter { $0.groups.isEmpty }.map(\.node.name)
        if !silent.isEmpty { Terminal.error(Terminal.escaped("warning: the events of \(silent.joined(separator: ", ")) are missing")) }
    }

    /// For tables of gossip states, in which a node with a stalled disk or a cut link is still alive.
    package static func warn(of faults: [PartialFault]) {
        for text in Set(faults.map { "\($0.condition); \($0.advice)" }).sorted() { Terminal.error("warning: \(Terminal.escaped(text))") }
    }

    private static func table(_ rows: [StatusRows.Row]) -> Table {
        var table = Table(">Id", "Node", "Region", "Release", ">PID", "State", "Data", "Endpoints")
        for row in rows {
            table.add(
                "\(row.node.id)", row.node.name, row.node.region, row.release ?? "-", row.pid.map(String.init) ?? "-", row.state,
                row.data ?? "-",
                row.endpoints.map { "\($0.name) \($0.address)" }.joined(separator: ", "))
        }
        return table
    }

    package static func show(_ found: ClusterNodes, json: Bool) async {
        let rows = await StatusRows.collect(found)
        guard json else {
            table(rows).show()
            showProblems(rows)
            if Terminal.outputIsTerminal, let seen = found.seen { Terminal.line("Cluster \(seen.cluster), as seen by \(seen.by).") }
            return
        }
        Show.json { writer in
            writer.object {
                $0.field("cluster", found.seen?.cluster)
                $0.field("seen_by", found.seen?.by)
                $0.field("nodes", rows)
                $0.field("outages", ClusterOutages.merged(rows))
                $0.field("partial_faults", ClusterOutages.partialFaults(rows))
                $0.field("content", ClusterOutages.content(rows))
            }
        }
    }
}
