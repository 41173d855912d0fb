import APIClient
package import APISchema
import Console
import FileAPI
import Foundation
package import LocalCluster
import Primitives

/// A row per node.
package enum StatusRows {
    package struct Row: Sendable, JSONEncodable {
        package var node: ClusterFile.Node
        package var pid: Int?
        /// Nil unless the node has answered.
        package var release: String?
        /// `ready`, `starting`, `loading`, `waiting`, `halted`, `draining`, `paused`, `stopped`, `refuses the token`, `no answer`.
        package var state: String
        /// `active`, `draining` or `drained`; nil where no node could be asked.
        package var data: String?
        package var endpoints: [Endpoint]
        /// Nil where it is not known.
        var dataDirectory: String?
        package var pendingUpgrade: String?
        var groups: [GroupReport] = []
        var outages: [Outage] = []
        var partialFaults: [PartialFault] = []
        var timeline: [TimelineEntry] = []
        var content: [ContentHealth] = []

        package func write(to writer: inout JSONWriter) {
            writer.object {
                $0.field("id", node.id)
                $0.field("name", node.name)
                $0.field("region", node.region)
                $0.field("release", release)
                $0.field("pid", pid)
                $0.field("state", state)
                $0.field("data", data)
                $0.field("endpoints", endpoints: endpoints)
                $0.field("data_dir", dataDirectory)
                $0.field("groups", groups)
            }
        }
    }

    package static let refused = "refuses the token"

    /// A node that is loading does not vote for those replicas yet, so a rolling restart must wait for it.
    static func state(of report: NodeReport) -> String {
        guard report.state == "ready" else { return report.state }
        return report.pendingUpgrade != nil ? "waiting" : report.isLoading ? "loading" : "ready"
    }

    // MARK: A cluster elsewhere

    /// Nodes that can not be asked from here are as the node that was named sees them.
    package static func collect(_ found: ClusterNodes) async -> [Row] {
        let reports = await found.ask { client in try await client.status() }
        return found.nodes.map { node in
            let known = found.seen?.catalog.first { $0.id.rawValue == node.id }
            let member = found.seen?.members.first { $0.id.rawValue == node.id }
            var row = Row(
                node: node, pid: nil, state: "no answer, seen \(member?.status ?? "never")", data: known?.state,
                endpoints: known?.endpoints ?? [], dataDirectory: nil)
            guard let report = reports.first(where: { $0.node.id == node.id })?.answer else { return row }
            (row.pid, row.state, row.groups, row.dataDirectory) = (report.process, state(of: report), report.groups, report.dataDirectory)
            (row.outages, row.content, row.partialFaults) = (report.outages, report.content, report.partialFaults)
            (row.timeline, row.release, row.pendingUpgrade) = (report.timeline, report.version, report.pendingUpgrade)
            row.endpoints = report.endpoints.sorted { $0.name < $1.name }
            return row
        }
    }

    // MARK: A local cluster

    package static func collect(_ file: ClusterFile, _ directory: ClusterDirectory) async -> [Row] {
        let token = (try? TokenFile.first(directory.tokenFile)) ?? ""
        return await withTaskGroup(of: Row.self) { group in
            for node in file.nodes { group.addTask { await row(node, directory, token) } }
            var rows: [Row] = []
            for await row in group { rows.append(row) }
            return rows.sorted { $0.node.id < $1.node.id }
        }
    }

    private static func row(_ node: ClusterFile.Node, _ directory: ClusterDirectory, _ token: String) async -> Row {
        var row = Row(
            node: node, pid: nil, state: "stopped",
            endpoints: [
                Endpoint(name: "http", address: node.http), Endpoint(name: "peer", address: node.peer),
                Endpoint(name: "gossip", address: node.gossip),
            ],
            dataDirectory: directory.data(node.name))
        guard let ready = ReadyFile.read(directory.ready(node.name)) else { return row }
        switch ready.process.state {
        case .gone: return row
        case .paused:
            (row.pid, row.state) = (Int(ready.process.pid), "paused")
            return row
        case .running: row.pid = Int(ready.process.pid)
        }
        row.endpoints = ready.endpoints.sorted { $0.name < $1.name }
        guard let http = LiveNetwork.http(ready, directory) else {
            row.state = "no answer"
            return row
        }
        let options = APIClientOptions(timeout: .seconds(1), connectTimeout: .seconds(1), retryFor: .zero)
        let client = APIClient(address: http, token: token, options: options)
        do {
            let report = try await Bounded.run(.seconds(2)) { try await client.status() }
            row.state = state(of: report)
            row.groups = report.groups
            (row.outages, row.content, row.partialFaults) = (report.outages, report.content, report.partialFaults)
            (row.timeline, row.release, row.pendingUpgrade) = (report.timeline, report.version, report.pendingUpgrade)
        } catch {
            row.state = (error as? FileFailure)?.has(.tokenRejected) == true ? refused : "no answer"
        }
        await client.shutdown()
        return row
    }
}
