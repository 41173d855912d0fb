import APIClient
import APISchema
import Console
package import FileAPI
import LocalCluster
package import Primitives

extension FilesystemVerb {
    /// `home` defaults to the region of the source.
    package func clone(
        _ source: String, at version: VersionReference?, as name: String, kind to: FilesystemKind, home: String?, durability: String?,
        retention: RetentionChange, json: Bool
    ) async throws {
        try await run { connection in
            let found = try await find(source, connection)
            let snapshot: String? = if case .tag(let name)? = version, kind == .nfs { name } else { nil }
            let version = try await connection.client.resolve(optional: version, in: found.id)
            var new = NewFilesystem(
                kind: to, name: name, environment: target.environment, region: home.map { RegionID($0) } ?? found.region,
                durability: durability)
            new.retention = retention
            let report: FilesystemReport
            do {
                report = try await connection.client.clone(found.id, version: version, as: new)
            } catch let failure as FileFailure where FailureNames(found, operation).covers(failure) {
                report = try await FailureNames(found, operation).run { throw failure }
            }
            let kept: Retention? = to == .volume ? Retention(retention) : nil
            guard !json else { return Show.json { report.write(to: &$0) } }
            let what = version.map { " at \(snapshot ?? $0.description)" } ?? ""
            Terminal.line("Cloned \(kind.noun) '\(source)'\(what) into \(to.noun) '\(name)' (\(report.id)).")
            Terminal.line("It is stored in \(report.location): \(report.durability).")
            if let kept { showRetention(kept) }
        }
    }
}
