import APIClient
import APISchema
package import Console
import FileAPI
import FileService
package import LocalCluster
import Primitives

/// `atoll du`: the space that file systems use.
package struct SpaceListing: Sendable {
    private struct Row: Sendable {
        let filesystem: FilesystemReport
        var space: FilesystemSpace?
        /// Why it could not be measured.
        var failure: FileFailure?
    }

    private static let operation = "du"
    private static let concurrentRequests = 8

    private let target: ClientTarget
    private let allEnvironments: Bool

    package init(target: ClientTarget, allEnvironments: Bool) {
        self.target = target
        self.allEnvironments = allEnvironments
    }

    /// Prints all rows, and then fails if a file system could not be measured, as du(1) does.
    package func show(_ name: FilesystemName?, json: Bool) async throws {
        let rows: [Row] = try await Connection.run(target.cluster, .region(target.region), limit: target.limit, Self.operation) {
            let chosen = try await $0.client.select(name, target, allEnvironments: allEnvironments, Self.operation)
            let trash = name == nil ? try? await $0.client.trash(kind: nil, environment: allEnvironments ? nil : target.environment) : nil
            if let count = trash?.count, count > 0 {
                let subject = count == 1 ? "1 deleted file system" : "\(count) deleted file systems"
                Terminal.error("Not counted: \(subject) in the trash. `list --deleted` shows the trash, and `atoll gc` frees its space.")
            }
            return await Self.measure(chosen, $0.client)
        }
        var total = FilesystemSpace(files: 0, liveBytes: 0, historyBytes: 0, deduplicatedBytes: 0, quota: Quota(bytes: nil, files: nil))
        for space in rows.compactMap(\.space) {
            total.files &+= space.files
            total.liveBytes &+= space.liveBytes
            total.historyBytes &+= space.historyBytes
            total.deduplicatedBytes &+= space.deduplicatedBytes
        }
        if json { showJSON(rows, total) } else { showTable(rows, total) }
        let missing = rows.count { $0.space == nil }
        guard missing == 0 else {
            throw CommandFailure(
                Self.operation, "\(missing) of \(rows.count) file systems", "could not be measured, so the total is incomplete",
                hint: "see `atoll status`")
        }
    }

    private static func measure(_ filesystems: [FilesystemReport], _ client: APIClient) async -> [Row] {
        await filesystems.concurrently(width: concurrentRequests) { await measure($0, client) }
    }

    private static func measure(_ filesystem: FilesystemReport, _ client: APIClient) async -> Row {
        do throws(FileFailure) {
            return Row(filesystem: filesystem, space: try await client.space(of: filesystem.id))
        } catch {
            return Row(filesystem: filesystem, failure: error)
        }
    }

    private func showTable(_ rows: [Row], _ total: FilesystemSpace) {
        func sizes(_ space: FilesystemSpace) -> [String] {
            ["\(space.files)", Show.bytes(space.liveBytes), Show.bytes(space.historyBytes), Show.bytes(space.deduplicatedBytes)]
        }
        var table = Table("Name", "Kind", ">Files", ">Live", ">History", ">Deduplicated", ">Byte quota", ">File quota", "Note")
        for row in rows {
            let report = row.filesystem
            var cells = [allEnvironments ? "\(report.environment)/\(report.label)" : report.label, report.id.kind.word]
            if let space = row.space {
                let isOver = space.liveBytes > (space.quota.bytes ?? .max) || space.files > (space.quota.files ?? .max)
                cells += sizes(space)
                cells.append(space.quota.bytes.map { Show.bytes($0) } ?? "none")
                cells.append(space.quota.files.map { "\($0)" } ?? "none")
                cells.append(isOver ? "over quota" : "")
            } else {
                cells += Array(repeating: "-", count: 6)
                cells.append(row.failure.map { "unavailable: \($0.cause)" } ?? "")
            }
            table.add(row: cells)
        }
        table.add(row: ["total", ""] + sizes(total) + ["", "", ""])
        table.show()
    }

    private func showJSON(_ rows: [Row], _ total: FilesystemSpace) {
        func write(_ row: Row, to writer: inout JSONWriter) {
            writer.field("id", row.filesystem.id.description)
            writer.field("kind", row.filesystem.id.kind.word)
            writer.field("name", row.filesystem.name)
            writer.field("environment", row.filesystem.environment)
            FilesystemSpace.writeSizes(of: row.space, to: &writer)
            (row.space?.quota ?? Quota(bytes: nil, files: nil)).writeFields(to: &writer)
            writer.field("error", row.failure.map { $0.cause })
        }
        Show.json { writer in
            writer.object { writer in
                writer.key("filesystems")
                writer.array { writer in for row in rows { writer.object { write(row, to: &$0) } } }
                writer.key("total")
                writer.object { FilesystemSpace.writeSizes(of: total, to: &$0) }
            }
        }
    }
}

extension APIClient {
    /// The file system of either kind with this name or id, or else all of them.
    func select(_ name: FilesystemName?, _ target: ClientTarget, allEnvironments: Bool, _ operation: String) async throws
        -> [FilesystemReport]
    {
        guard let name else { return try await filesystems(environment: allEnvironments ? nil : target.environment, fresh: true) }
        guard !allEnvironments else {
            throw CommandFailure.usage(operation, name.name, "--all-environments takes no name", hint: "choose its environment with -e")
        }
        let found: FilesystemReport =
            if let id = FilesystemID(name.name) { try await filesystem(id) } else {
                try await filesystem(kind: nil, environment: target.environment, name: name.name)
            }
        try name.require(found.id.kind, operation)
        return [found]
    }
}
