import APIClient
import APISchema
import AtollClient
import Console
import FileAPI
package import FileCommands
import LocalCluster
import Primitives

/// `atoll volume watch`. If its node fails, it continues on another one of the region.
package struct VersionWatch: Sendable {
    private let tag: String?
    private let json: Bool

    package init(tag: String?, json: Bool) { (self.tag, self.json) = (tag, json) }

    /// Prints `count` versions, or never returns if that is nil.
    package func run(_ verb: FilesystemVerb, on name: String, after start: UInt64?, count: Int?) async throws {
        try await verb.run { connection in
            let volume = try await verb.find(name, connection)
            let nodes = RegionNodes(connection.client, region: try await connection.client.status().region.name)
            var (cursor, left) = (start, count ?? .max)
            await nodes.learn(from: connection.client.address)
            while left > 0 {
                let report = try await FailureNames(volume, verb.operation).run { try await next(volume.id, after: cursor, nodes) }
                for version in report.versions.prefix(left) {
                    if tag == nil, let cursor, case let missed = version.version.rawValue - cursor - 1, missed > 0 {
                        Terminal.error(
                            "warning: retention has dropped \(missed) version\(missed == 1 ? "" : "s") before \(version.version)")
                    }
                    cursor = tag == nil ? version.version.rawValue : report.cursor
                    show(version, cursor: cursor)
                    left -= 1
                }
            }
        }
    }

    private func next(_ volume: FilesystemID, after cursor: UInt64?, _ nodes: RegionNodes) async throws -> WatchReport {
        var hasWarned = false
        while true {
            for (index, candidate) in nodes.candidates.enumerated() {
                do {
                    let report = try await nodes.node(candidate.address).client.watch(volume, tag: tag, after: cursor)
                    if index > 0 || report.versions.isEmpty { await nodes.learn(from: candidate.address) }
                    return report
                } catch {
                    guard error.code.isRetryable || error.code == .timedOut || error.has(.sessionEnded) else { throw error }
                }
            }
            if !exchange(&hasWarned, with: true) { Terminal.error("warning: no node of \(nodes.region) responds; retrying") }
            try await Task.sleep(for: .milliseconds(500))
        }
    }

    private func show(_ version: VersionSummary, cursor: UInt64?) {
        guard json else {
            let tags = version.tags.isEmpty ? "" : " (\(version.tags.joined(separator: ", ")))"
            return Terminal.line("\(version.version)\(tags)\t\(version.time.tableText)\t\(Terminal.escaped(version.message))")
        }
        Terminal.line(
            JSONWriter.text { writer in
                writer.object {
                    version.writeFields(to: &$0)
                    $0.field("cursor", cursor)
                }
            })
    }
}
