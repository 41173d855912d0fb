import APIClient
import APISchema
import ArgumentParser
import Console
import Diagnostics
import Foundation
import LocalCluster
import Primitives

/// `atoll node list`: the nodes as the catalog has them, and how the node that is asked sees them.
struct NodeList: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list", abstract: "List the cluster's nodes with their state, weight and stored data.")
    @OptionGroup var cluster: EndpointOptions
    @OptionGroup var output: OutputOptions
    @Flag(help: "Include removed nodes.") var all = false

    func run() async throws {
        let (nodes, members, faults) = try await Connection.run(cluster, .any, "node list") { connection in
            (try await connection.client.nodes(), try await connection.client.members(), try await connection.client.status().partialFaults)
        }
        NodeListing.show(nodes.filter { all || $0.state != "removed" }, members: members, faults: faults, json: output.json)
    }
}

/// `atoll node drain`: what the node holds moves to others, and nothing new comes to it.
struct NodeDrain: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "drain", abstract: "Move all replicas and data off a node so that it can be removed.")
    @Argument(help: "Node name or id.") var node: String
    @Flag(help: "Cancel the drain.") var undo = false
    @Option(help: "Wait up to this many seconds for the drain to finish.") var wait: Int?
    @OptionGroup var cluster: EndpointOptions
    @OptionGroup var output: OutputOptions

    func run() async throws {
        if let wait, !(1...86_400).contains(wait) {
            throw CommandFailure.usage("node drain", "--wait \(wait)", "must be 1 to 86400 seconds")
        }
        let report = try await Connection.run(cluster, .any, "node drain") { connection in
            let report = try await connection.client.setDrain(node, !undo)
            if !undo { try await NodeRetirement.warnOfFewerVoters(draining: report, connection.client) }
            guard let wait, !undo else { return report }
            return try await NodeRetirement.waitUntilDrained(report, named: node, seconds: wait, connection.client)
        }
        if output.json { return Show.json { report.write(to: &$0) } }
        let who = "\(report.name) (\(report.id))"
        switch report.state {
        case "active": Terminal.line("\(who) accepts data again.")
        case "drained":
            Terminal.line("\(who) is drained: no other node depends on it. `atoll node remove \(report.name)` removes it.")
        default: Terminal.line("\(who) is draining: \(report.holds ?? "nothing") to move. `atoll node list` shows the progress.")
        }
    }
}

/// `atoll node remove`: out of the cluster, for good.
struct NodeRemove: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "remove", abstract: "Permanently remove a drained node from the cluster. Its id is never reused.")
    @Argument(help: "Node name or id.") var node: String
    @Flag(help: "Remove the node even if it is not drained. Lists the file systems that lose data with it, then asks.") var force = false
    @OptionGroup var cluster: EndpointOptions
    @OptionGroup var confirm: ConfirmOptions
    @OptionGroup var output: OutputOptions

    func run() async throws {
        let operation = "node remove"
        var isEndangered = false
        let (report, directory) = try await Connection.run(cluster, .any, operation) { connection in
            let losses = try await NodeRetirement.listLosses(withoutNode: node, force: force, connection.client) { Terminal.error($0) }
            isEndangered = !losses.isEmpty
            let question =
                force ? "Force removal of \(node)? Data stored only on this node will be lost." : "Remove \(node)? Its id cannot be reused."
            try await Terminal.confirm(question, yes: confirm.yes, operation: operation, object: node) {
                losses.covers(try await NodeRetirement.listLosses(withoutNode: node, force: force, connection.client) { _ in })
            }
            return (try await connection.client.removeNode(node, force: force), connection.directory)
        }
        if let directory { try await NodeRetirement.forget(report, directory) }
        if output.json { return Show.json { report.write(to: &$0) } }
        let directoryNote = isEndangered ? "may hold the last copies of what is listed above" : "may be deleted"
        Terminal.line("\(report.name) (\(report.id)) is removed. Its data directory \(directoryNote).")
    }
}
