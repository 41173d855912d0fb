import APIClient
import APISchema
import Catalog
import Console
import FileAPI
import Primitives
import Transfers

/// Gives a restored file system its quota once it is filled, because the saved content may exceed the quota.
///
/// A node that predates feature levels takes a byte quota only at creation, and has no file quota or age limit.
struct RestoredLimits: Sendable {
    private let client: APIClient
    private let isOlderNode: Bool
    private let mayHaveOlderNodes: Bool

    init(_ client: APIClient) async throws {
        let status = try await client.status()
        self.client = client
        isOlderNode = status.supportedFeatureLevel == nil
        mayHaveOlderNodes = (status.featureLevel ?? 0) <= UInt64(FeatureLevel.baseline.rawValue)
    }

    func initialQuotaBytes(of saved: SavedFilesystem) -> UInt64? {
        guard mayHaveOlderNodes, let quota = saved.quotaBytes, quota >= saved.tree.bytes else { return nil }
        return quota
    }

    /// Removes the quota that an interrupted run may have set.
    func lift(from staging: FilesystemID) async throws { _ = try await set(QuotaChange(bytes: 0, files: 0), of: staging) }

    func apply(_ saved: SavedFilesystem, to staging: FilesystemID, named name: QualifiedName) async throws {
        let quota = QuotaChange(bytes: saved.quotaBytes, files: saved.quotaFiles)
        var lost: [String] = []
        if !quota.isEmpty, try await !set(quota, of: staging) {
            let bytes = try await TreeSession.with(client, staging, readOnly: true) { try await $0.statistics().maximumBytes }
            if bytes != quota.bytes { lost.append("byte quota") }
            if quota.files != nil { lost.append("file quota") }
        }
        if isOlderNode, (saved.retention.ageSeconds ?? 0) > 0 { lost.append("age limit") }
        guard !lost.isEmpty else { return }
        Terminal.error("warning: '\(name)' is restored without its \(lost.joined(separator: " and ")): its node runs an older version")
    }

    /// Returns false if the file system's node cannot change quotas.
    private func set(_ quota: QuotaChange, of filesystem: FilesystemID) async throws -> Bool {
        do throws(FileFailure) {
            _ = try await client.configure(filesystem, quota: quota)
            return true
        } catch {
            guard error.has(.missingRoute) else { throw error }
            return false
        }
    }
}
