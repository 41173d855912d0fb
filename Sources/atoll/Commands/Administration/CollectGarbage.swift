import APIClient
import APISchema
import ArgumentParser
import FileAPI
import Foundation
import Synchronization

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

    private struct Row: JSONEncodable {
        let node: ClusterFile.Node
        let report: CollectionReport

        func write(to writer: inout JSONWriter) {
            writer.object { writer in
                writer.field("name", node.name)
                writer.field("id", node.id)
                writer.field("region", node.region)
                report.writeFields(to: &writer)
            }
        }
    }

    func validate() throws {
        guard (1...86_400).contains(timeout) else { throw ValidationError("--timeout takes 1 to 86400 seconds") }
    }

    func run() async throws {
        let nodes = try await ClusterNodes.find(cluster, "gc")
        let end = ContinuousClock.now + .seconds(timeout)
        let progress = CollectionProgress(nodes: nodes.nodes.count)
        let asked = await nodes.poll(within: .seconds(timeout + 60)) { client in
            try await Self.collect(client, until: end, progress)
        }
        progress.end()
        if asked.answers.isEmpty, !asked.refused.isEmpty { throw nodes.refusal("gc") }
        let rows = nodes.nodes.map { node -> Row in
            if let found = asked.answers.first(where: { $0.node.id == node.id }) { return Row(node: node, report: found.answer) }
            var report = CollectionReport(state: "unreachable")
            report.failure = asked.refused.contains(node) ? "it does not accept the token" : "it is not running"
            return Row(node: node, report: report)
        }
        show(rows)
        let unfinished = rows.filter { $0.report.state != "done" }
        guard let first = unfinished.first else { return }
        throw CommandFailure(
            "gc", first.node.name, first.report.failure ?? "the collection did not finish",
            hint: "\(unfinished.count) of \(rows.count) nodes did not finish; see `atoll status`, then run `atoll gc` again")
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

    private func show(_ rows: [Row]) {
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
