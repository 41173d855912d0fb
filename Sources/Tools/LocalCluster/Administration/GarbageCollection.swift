import APIClient
package import APISchema
import Console
import FileAPI
import Foundation
import Primitives
import Synchronization

/// Collects garbage and compacts on all nodes of a cluster at once.
package enum GarbageCollection {
    package struct Row: JSONEncodable {
        package let node: ClusterFile.Node
        package let report: CollectionReport

        package func write(to writer: inout JSONWriter) {
            writer.object { writer in
                writer.field("name", node.name)
                writer.field("id", node.id)
                writer.field("region", node.region)
                report.writeFields(to: &writer)
            }
        }
    }

    /// Returns a row for every node, including unreachable ones. Throws if the nodes reject the token.
    package static func run(on nodes: ClusterNodes, timeoutSeconds: Int) async throws -> [Row] {
        let end = ContinuousClock.now + .seconds(timeoutSeconds)
        let progress = CollectionProgress(nodes: nodes.nodes.count)
        let asked = await nodes.poll(within: .seconds(timeoutSeconds + 60)) { client in
            try await Self.collect(client, until: end, progress)
        }
        progress.end()
        if asked.answers.isEmpty, !asked.refused.isEmpty { throw nodes.refusal("gc") }
        return nodes.nodes.map { node -> Row in
            if let found = asked.answers.first(where: { $0.node.id == node.id }) { return Row(node: node, report: found.answer) }
            var report = CollectionReport(state: "unreachable")
            report.failure = asked.refused.contains(node) ? "it does not accept the token" : "it is not running"
            return Row(node: node, report: report)
        }
    }

    /// Says what it destroyed, or warns if it cannot. The collection goes ahead either way.
    package static func emptyTrash(of nodes: ClusterNodes) async -> [FilesystemReport] {
        let live = await nodes.ask(within: .seconds(5)) { try await $0.status().node }.map(\.node)
        let answers = await nodes.ask(Array(live.prefix(1)), within: .seconds(20)) { client -> Result<[FilesystemReport], FileFailure> in
            do throws(FileFailure) { return .success(try await client.emptyTrash()) } catch { return .failure(error) }
        }
        switch answers.first?.answer {
        case .success(let destroyed)?:
            let names = destroyed.prefix(20).map { "\($0.id.kind.noun) '\($0.environment)/\($0.label)'" }.joined(separator: ", ")
            let more = destroyed.count > 20 ? " and \(destroyed.count - 20) more" : ""
            if !destroyed.isEmpty { Terminal.error(Terminal.escaped("Emptied the trash: \(names)\(more) can no longer be undeleted.")) }
            return destroyed
        // The collection itself reports a refused token.
        case .failure(let failure)? where failure.code == .permissionDenied: break
        case .failure(let failure)?: Terminal.error(Terminal.escaped("warning: the trash may not have been emptied: \(failure.cause)"))
        case nil: if !live.isEmpty { Terminal.error("warning: the trash may not have been emptied: the node did not answer") }
        }
        return []
    }

    package static func show(_ rows: [Row], destroyed: [FilesystemReport], json: Bool) {
        let freed: UInt64 = rows.reduce(0) { $0 + $1.report.freedBytes }
        let protected: UInt64 = rows.reduce(0) { $0 + $1.report.protectedBytes }
        guard !json else {
            return Show.json { writer in
                writer.object { writer in
                    writer.field("freed_bytes", freed)
                    writer.field("protected_bytes", protected)
                    writer.field("nodes", rows)
                    writer.field("emptied_trash", destroyed)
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

    /// Starts the collection on one node and follows it. Throws only if the node does not know the token.
    private static func collect(_ base: APIClient, until end: ContinuousClock.Instant, _ progress: CollectionProgress) async throws
        -> CollectionReport
    {
        let client = base.sibling(base.address, options: APIClientOptions(timeout: .seconds(10), retryFor: .seconds(3)))
        var report = CollectionReport(state: "unreachable")
        var refusal: FileFailure?
        do throws(FileFailure) {
            report = try await client.startCollection()
            while report.isRunning, ContinuousClock.now < end {
                progress.update(base, report)
                try? await Task.sleep(for: .milliseconds(200))
                report = try await client.collection()
            }
            if report.isRunning { report.failure = "the collection is still running after --timeout" }
            if report.state == "idle" {
                report.state = "failed"
                report.failure = "the node restarted during the collection"
            }
        } catch {
            if error.has(.tokenRejected) { refusal = error }
            report.state = error.code.isRetryable || error.code == .timedOut ? "unreachable" : "failed"
            report.failure = error.cause
        }
        progress.update(base, report)
        await client.shutdown()
        if let refusal { throw refusal }
        return report
    }
}

/// One line of progress for all nodes, on a terminal only.
private final class CollectionProgress: Sendable {
    private let nodes: Int
    private let reports = Mutex<[String: CollectionReport]>([:])

    init(nodes: Int) { self.nodes = nodes }

    func update(_ client: APIClient, _ report: CollectionReport) {
        guard Terminal.errorIsTerminal else { return }
        let all = reports.withLock { reports -> [CollectionReport] in
            reports["\(client.address) \(client.node?.rawValue ?? 0)"] = report
            return Array(reports.values)
        }
        let freed: UInt64 = all.reduce(0) { $0 + $1.freedBytes }
        let done = all.filter { $0.state == "done" }.count
        let phase = all.contains { $0.state == "collecting" } ? "collecting" : "compacting"
        Terminal.progress("gc: \(phase), \(done) of \(nodes) nodes done, \(Show.bytes(freed)) freed")
    }

    func end() { if Terminal.errorIsTerminal { Terminal.progress("") } }
}
