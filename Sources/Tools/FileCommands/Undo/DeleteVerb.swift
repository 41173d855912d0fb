import APIClient
package import APISchema
import Console
import FileAPI
import FileService
package import LocalCluster
import Primitives

/// `delete`, `undelete` and `list --deleted` of either kind.
extension FilesystemVerb {
    package func delete(_ name: String, allowMissing: Bool, permanently: Bool, yes: Bool) async throws {
        try await run { connection in
            let report: FilesystemReport
            do {
                report = try await find(name, connection)
            } catch let failure as CommandFailure where failure.reason == .unknownName {
                // A name could mean an earlier file system than the caller has in mind, so only an id reaches into the trash.
                guard permanently, let trashed = await trashed(FilesystemID(name), connection) else {
                    if allowMissing { return Terminal.line("There is no \(kind.noun) '\(name)'.") }
                    throw failure
                }
                report = trashed
            }
            try await delete(report, permanently: permanently, yes: yes, connection)
        }
    }

    /// Asks first, or takes `yes`.
    package func delete(_ report: FilesystemReport, permanently: Bool = false, yes: Bool, _ connection: Connection) async throws {
        let subject = "\(kind.noun) '\(report.label)' (\(report.id))"
        try Terminal.confirm(
            "\(permanently ? "Irrevocably delete" : "Delete") \(subject) and all its data?", yes: yes, operation: operation,
            object: report.label)
        try await FailureNames(report, operation).run {
            guard report.trashed == nil else { return try await connection.client.destroy(report.id) }
            try await connection.client.delete(report.id, permanently: permanently)
        }
        Terminal.line("Deleted \(subject).")
        guard !permanently, let expiry = await trashed(report.id, connection)?.trashed?.expires else { return }
        Terminal.error("It stays in the trash until \(expiry.tableText), unless `atoll gc` runs or a node needs its space.")
        Terminal.error("\(report.id.undeleteHint).")
    }

    private func trashed(_ id: FilesystemID?, _ connection: Connection) async -> FilesystemReport? {
        guard let id else { return nil }
        return try? await connection.client.trash(kind: kind, environment: nil).first { $0.id == id }
    }

    package func undelete(_ name: String, as newName: String?, json: Bool) async throws {
        try await run { connection in
            let id = try await deletedID(name, connection)
            let report: FilesystemReport
            do throws(FileFailure) { report = try await connection.client.undelete(id, as: newName) } catch {
                guard error.code == .exists else { throw error }
                throw CommandFailure(operation, "'\(name)'", error.cause, hint: "add --as NEW-NAME, or rename that one first")
            }
            if kind == .volume { await warnOfClaim(on: report, connection) }
            guard !json else { return Show.json { report.write(to: &$0) } }
            Terminal.line("Restored \(kind.noun) '\(report.label)' (\(report.id)) in environment '\(report.environment)'.")
        }
    }

    /// A mount that ended while the volume was deleted may have been unable to release its claim.
    private func warnOfClaim(on volume: FilesystemReport, _ connection: Connection) async {
        let value = try? await session(volume, connection, readOnly: true) { try await $0.perform(.sessionStatus).value }
        guard case .session(let status)? = value, let writer = status.writer else { return }
        let advice = "if that mount is gone and cannot be mounted again, mount with --exclusive --take-over"
        Terminal.error(Terminal.escaped("warning: '\(volume.label)' is still claimed by \(writer.name); \(advice)"))
    }

    private func deletedID(_ name: String, _ connection: Connection) async throws -> FilesystemID {
        if let id = FilesystemID(name) {
            guard id.kind != kind else { return id }
            throw CommandFailure(
                operation, name, "it is a \(id.kind.noun), not a \(kind.noun)", hint: "use `atoll \(id.kind.word) undelete`")
        }
        let found = try await connection.client.trash(kind: kind, environment: target.environment, name: name)
        if found.count == 1 { return found[0].id }
        let choices = found.prefix(5).map { "\($0.id) (created \($0.created.tableText), deleted \($0.trashed?.at.tableText ?? "-"))" }
        throw CommandFailure(
            operation, "'\(name)'", "the trash has \(found.count) of this name: \(choices.joined(separator: ", "))",
            hint: "give the id of one; `atoll \(kind.word) list --deleted` lists all")
    }

    package func listDeleted(allEnvironments: Bool, json: Bool) async throws {
        try await run { connection in
            let reports = try await connection.client.trash(kind: kind, environment: allEnvironments ? nil : target.environment)
            guard !json else { return Show.json("filesystems", reports) }
            var table = Table("Name", "Created at", "Deleted at", "Deleted by", "Kept until", "Id")
            for report in reports {
                guard let trashed = report.trashed else { continue }
                table.add(
                    allEnvironments ? "\(report.environment)/\(report.label)" : report.label, report.created.tableText,
                    trashed.at.tableText,
                    trashed.by, trashed.expires.tableText, report.id.description)
            }
            table.show()
        }
    }
}
