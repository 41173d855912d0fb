import APIClient
import APISchema
import Console
import FileAPI
import Primitives

/// Gives a restored file system its quota once it is filled, because the saved content may exceed the quota.
struct RestoredLimits: Sendable {
    private let client: APIClient
    /// A node that predates feature levels takes a byte quota only at creation, and has no file quota or age limit.
    private let isOlderNode: Bool

    init(_ client: APIClient) async throws {
        self.client = client
        isOlderNode = try await client.status().supportedFeatureLevel == nil
    }

    func initialQuotaBytes(of saved: SavedFilesystem) -> UInt64? {
        guard isOlderNode, let quota = saved.quotaBytes, quota >= saved.tree.bytes else { return nil }
        return quota
    }

    /// Removes the quota that an interrupted run may have set.
    func lift(from staging: FilesystemID) async throws {
        guard !isOlderNode else { return }
        do throws(FileFailure) {
            _ = try await client.configure(staging, quota: QuotaChange(bytes: 0, files: 0))
        } catch {
            guard error.isMissingRoute else { throw error }
        }
    }

    func apply(_ saved: SavedFilesystem, to staging: FilesystemID, named name: QualifiedName) async throws {
        guard isOlderNode else {
            let quota = QuotaChange(bytes: saved.quotaBytes, files: saved.quotaFiles)
            if !quota.isEmpty { _ = try await client.configure(staging, quota: quota) }
            return
        }
        var lost: [String] = []
        if saved.quotaBytes != initialQuotaBytes(of: saved) { lost.append("byte quota") }
        if saved.quotaFiles != nil { lost.append("file quota") }
        if (saved.retention.ageSeconds ?? 0) > 0 { lost.append("age limit") }
        guard !lost.isEmpty else { return }
        Terminal.error("warning: '\(name)' is restored without its \(lost.joined(separator: " and ")): the node runs an older version")
    }
}
