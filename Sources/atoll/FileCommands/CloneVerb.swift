import APIClient
import APISchema
import FileAPI
import Primitives

extension FilesystemVerb {
    func clone(_ source: String, _ name: String, version: VersionID?, _ wanted: CloneArguments, json: Bool) async throws {
        guard let to = wanted.kind.map({ word in FilesystemKind.allCases.first { $0.word == word } }) ?? kind else {
            throw CommandFailure.usage(operation, "--to \(wanted.kind ?? "")", "expected nfs or volume")
        }
        let retention = try wanted.retention.change(operation)
        guard to == .volume || retention.isEmpty else {
            throw CommandFailure.usage(
                operation, name, "a network file system has no versions", hint: "add --to volume, or omit --keep-versions and --keep-for")
        }
        try await run { connection in
            let found = try await find(source, connection)
            var new = NewFilesystem(
                kind: to, name: name, environment: target.environment, region: wanted.home.map { RegionID($0) } ?? found.region,
                durability: wanted.durability)
            new.retention = retention
            let report: FilesystemReport
            do {
                report = try await connection.client.clone(found.id, version: version, as: new)
            } catch let failure as FileFailure where failure.object.contains(found.id.description) || failure.object == "catalog" {
                report = try await FailureNames(found, operation).run { throw failure }
            }
            let kept = try await confirmedRetention(retention, of: report, connection)
            guard !json else { return Show.json { report.write(to: &$0) } }
            let what = version.map { " at \($0)" } ?? ""
            Terminal.line("Cloned \(kind.noun) '\(source)'\(what) into \(to.noun) '\(name)' (\(report.id)).")
            Terminal.line("It is stored in \(report.location): \(report.durability).")
            if to == .volume { showRetention(kept) }
        }
    }
}
