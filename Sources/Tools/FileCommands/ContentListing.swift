import APIClient
import APISchema
package import Console
import FileAPI
package import LocalCluster
import Primitives

/// `atoll check content`: surveys file systems, and lists the files with unreachable content.
package struct ContentListing: Sendable {
    private struct Row: Sendable {
        let filesystem: FilesystemReport
        var health: ContentHealth?
        var unreachable = UnreachableReport()
        var failure: FileFailure?
    }

    private static let operation = "check content"

    private let target: ClientTarget
    private let allEnvironments: Bool

    package init(target: ClientTarget, allEnvironments: Bool) {
        self.target = target
        self.allEnvironments = allEnvironments
    }

    /// Prints all results, and then fails if content is unreachable or a file system could not be checked.
    package func show(_ name: FilesystemName?, at version: String?, json: Bool) async throws {
        guard name != nil || version == nil else { throw CommandFailure.usage(Self.operation, "--at", "needs the name of a volume") }
        let reference = try name?.reference(or: version, Self.operation)
        let rows: [Row] = try await Connection.run(target.cluster, .region(target.region), limit: target.limit, Self.operation) {
            let client = $0.client
            let chosen = try await client.select(name, target, allEnvironments: allEnvironments, Self.operation)
            if reference != nil, let share = chosen.first(where: { $0.id.kind == .nfs }) {
                throw CommandFailure.usage(Self.operation, share.label, "its snapshots are checked with it", hint: "omit the snapshot")
            }
            var rows: [Row] = []
            for (filesystem, outcome) in try await ContentChecks.run(chosen, client, within: target.limit ?? .seconds(86_400)) {
                var row = Row(filesystem: filesystem)
                do throws(FileFailure) {
                    row.health = try outcome.get()
                    let version = try await client.resolve(optional: reference, in: filesystem.id)
                    if row.health?.unreachableChunks != 0 || version != nil {
                        row.unreachable = try await client.unreachable(in: filesystem.id, at: version)
                    }
                } catch { row.failure = error }
                rows.append(row)
            }
            return rows
        }
        if json { showJSON(rows) } else { rows.forEach(show) }
        if rows.contains(where: { $0.failure != nil || $0.health?.unreachableChunks != 0 }) { throw Exit(1) }
    }

    private static func reason(_ failure: FileFailure) -> String {
        failure.cause + (failure.hint.isEmpty ? "" : "; \(failure.hint)")
    }

    private func show(_ row: Row) {
        func line(_ text: String) { Terminal.line(Terminal.escaped(text)) }
        if let health = row.health {
            line("\(health.subject) has \(health.condition).")
            for gap in health.gaps { line("  \(gap.region) has \(Show.bytes(gap.bytes)) of it on no reachable node.") }
        }
        if let first = row.unreachable.versions.first, let last = row.unreachable.versions.last {
            line("  Affected versions: \(first == last ? "\(first)" : "\(row.unreachable.versions.count), from \(first) to \(last)").")
        }
        for path in row.unreachable.files { line(String(decoding: path, as: UTF8.self)) }
        if !row.unreachable.isComplete { line("  The list is incomplete. Replace or delete these files, prune, and check again.") }
        guard let failure = row.failure else { return }
        let what = row.health == nil ? "check" : "list the files of"
        Terminal.error(Terminal.escaped("cannot \(what) \(row.filesystem.id.kind.noun) '\(row.filesystem.label)': \(Self.reason(failure))"))
    }

    private func showJSON(_ rows: [Row]) {
        func write(_ row: Row, to writer: inout JSONWriter) {
            writer.field("id", row.filesystem.id.description)
            writer.field("name", row.filesystem.name)
            writer.field("environment", row.filesystem.environment)
            if let health = row.health { writer.field("content", health) } else { writer.field("content", JSON.null) }
            if row.failure == nil { row.unreachable.writeFields(to: &writer) }
            writer.field("error", row.failure.map(Self.reason))
        }
        Show.json { writer in
            writer.object { writer in
                writer.key("filesystems")
                writer.array { writer in for row in rows { writer.object { write(row, to: &$0) } } }
            }
        }
    }
}
