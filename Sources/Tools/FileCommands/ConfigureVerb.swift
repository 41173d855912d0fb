import APIClient
import APISchema
import Console
package import FileAPI
import LocalCluster
import Primitives

/// `configure` of either kind.
extension FilesystemVerb {
    package func configure(_ name: String, quota: QuotaChange, retention: RetentionChange, json: Bool) async throws {
        guard !quota.isEmpty || !retention.isEmpty else {
            let flags =
                kind == .volume ? "--quota-bytes, --quota-files, --keep-versions or --keep-for" : "--quota-bytes or --quota-files"
            let current = kind == .volume ? ", and `atoll volume status` the retention" : ""
            throw CommandFailure.usage(operation, name, "no setting was given", hint: "give \(flags); `atoll du` shows the quota\(current)")
        }
        try await run { connection in
            let found = try await find(name, connection)
            let names = FailureNames(found, operation)
            let subject = "\(kind == .volume ? "Volume" : "Network file system") '\(found.label)'"
            var limits: Quota?
            var kept: Retention?
            // The quota goes first: if the retention then fails, no version has been dropped.
            if !quota.isEmpty {
                let current: Quota = try await names.run { try await connection.client.configure(found.id, quota: quota) }
                if !json { Terminal.line("\(subject) now has \(current.summary).") }
                limits = current
            }
            if !retention.isEmpty {
                let current: Retention = try await names.run { try await connection.client.configure(found.id, retention) }
                if !json {
                    Terminal.line("\(subject) now keeps \(current.summary)")
                    Terminal.line("Expired versions are dropped shortly, surplus ones by the next commit or `atoll volume prune`.")
                }
                kept = current
            }
            guard json else { return }
            Show.json { writer in
                writer.object {
                    kept?.writeFields(to: &$0)
                    limits?.writeFields(to: &$0)
                }
            }
        }
    }
}

extension Quota {
    /// `a quota of 10.0 GiB and 500 files`.
    var summary: String {
        let limits: [String] = [bytes.map { Show.bytes($0) }, files.map { $0 == 1 ? "1 file" : "\($0) files" }].compactMap { $0 }
        return limits.isEmpty ? "no quota" : "a quota of " + limits.joined(separator: " and ")
    }
}
