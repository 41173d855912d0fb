import APIClient
package import APISchema
import Console
import FileAPI
import Foundation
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
                progress.update(base.address, report)
                try? await Task.sleep(for: .milliseconds(200))
                report = try await client.collection()
            }
            if report.isRunning { report.failure = "the collection is still running after --timeout" }
            if report.state == "idle" {
                report.state = "failed"
                report.failure = "the node restarted during the collection"
            }
        } catch {
            if error.isAboutToken { refusal = error }
            report.state = error.code.isRetryable || error.code == .timedOut ? "unreachable" : "failed"
            report.failure = error.code == .notFound ? "the node runs an older version without this command" : error.cause
        }
        progress.update(base.address, report)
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

    func update(_ address: String, _ report: CollectionReport) {
        guard Terminal.errorIsTerminal else { return }
        let all = reports.withLock { reports -> [CollectionReport] in
            reports[address] = report
            return Array(reports.values)
        }
        let freed: UInt64 = all.reduce(0) { $0 + $1.freedBytes }
        let done = all.filter { $0.state == "done" }.count
        let phase = all.contains { $0.state == "collecting" } ? "collecting" : "compacting"
        Terminal.progress("gc: \(phase), \(done) of \(nodes) nodes done, \(Show.bytes(freed)) freed")
    }

    func end() { if Terminal.errorIsTerminal { Terminal.progress("") } }
}
