package import APIClient
import APISchema
import Console
import FileAPI
import LocalCluster
import Primitives

/// `create`, `list` and `rename` of either kind.
extension FilesystemVerb {
    package func create(_ new: NewFilesystem, json: Bool) async throws {
        let name = new.name ?? ""
        try await run { connection in
            let report: FilesystemReport
            do throws(FileFailure) {
                report = try await connection.client.createFilesystem(new)
            } catch {
                throw error.naming("'\(name)'")
            }
            let kept: Retention? = kind == .volume ? Retention(new.retention) : nil
            let quota = Quota(bytes: new.quotaBytes, files: new.quotaFiles)
            guard !json else { return Show.json { report.write(to: &$0) } }
            Terminal.line("Created \(kind.noun) '\(name)' (\(report.id)) in environment '\(report.environment)'.")
            Terminal.line(
                kind == .nfs
                    ? "It is stored in \(report.location): \(report.durability)."
                    : "It is stored in \(report.location); \(report.durability).")
            if let kept { showRetention(kept) }
            if quota.bytes != nil || quota.files != nil { Terminal.line("It has \(quota.summary).") }
            Terminal.line("")
            Terminal.line(snippet(name, of: report, connection))
        }
    }

    private func snippet(_ name: String, of report: FilesystemReport, _ connection: Connection) -> String {
        var environment = target.environment == "main" ? "" : " -e \(target.environment)"
        // A local cluster's default region may be outside the volume's.
        if connection.directory != nil, !report.settings.replicateTo.isEmpty { environment += " --region \(report.region.name)" }
        return """
              atoll \(kind.word) put\(environment) \(name) ./file /dir/
              atoll \(kind.word) ls\(environment) \(name) /dir
              atoll \(kind.word) get\(environment) \(name) /dir/file -
            """
    }

    package func list(allEnvironments: Bool, json: Bool) async throws {
        try await run { connection in
            let reports = try await connection.client.filesystems(
                kind: kind, environment: allEnvironments ? nil : target.environment, fresh: true)
            guard !json else { return Show.json("filesystems", reports) }
            var table =
                kind == .nfs ? Table("Name", "Location", "Created at", "Id") : Table("Name", "Created at", "Created by", "Regions", "Id")
            for report in reports {
                let name = allEnvironments ? "\(report.environment)/\(report.label)" : report.label
                if kind == .nfs {
                    table.add(name, report.location, report.created.tableText, report.id.description)
                } else {
                    table.add(name, report.created.tableText, report.createdBy, report.location, report.id.description)
                }
            }
            table.show()
        }
    }

    package func rename(_ old: String, to new: String, yes: Bool) async throws {
        try await run { connection in
            let report = try await find(old, connection)
            guard report.name != new else {
                throw CommandFailure.usage(
                    operation, "'\(old)'", "it already has this name", hint: "choose a different name; nothing was changed")
            }
            try Terminal.confirm(
                "Rename \(kind.noun) '\(old)' to '\(new)'? Programs that use the old name will not find it.", yes: yes,
                operation: operation, object: old)
            do {
                _ = try await connection.client.rename(report.id, to: new)
            } catch let failure as FileFailure where failure.isAbout(report.id) || failure.isAbout("catalog") {
                var told = CommandFailure(failure, operation)
                told.object = "'\(old)'"
                throw told
            }
            Terminal.line("Renamed \(kind.noun) '\(old)' to '\(new)'.")
        }
    }
}
