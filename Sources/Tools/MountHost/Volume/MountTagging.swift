import APIClient
import APISchema
import AtollClient
import FUSEMount
import FileAPI
import Primitives

/// Tags the version that a mount has published or loaded last.
struct MountTagging {
    /// Versions and paths that a message names.
    private static let namedLimit = 5

    struct Outcome {
        let receipt: CommitReceipt
        let previous: VersionID?
        /// Describes the commits of other clients that the version includes and the mount does not show.
        let unseen: String?
    }

    let files: MountedFiles
    let endpoint: SessionEndpoint
    let client: APIClient
    let volume: FilesystemID
    let clientName: String

    /// `receipt` is that of the commit which has just published the mount's changes.
    func tag(_ name: String, after receipt: CommitReceipt, ifUnchanged: Bool) async throws(FileFailure) -> Outcome {
        var receipt = receipt
        let status = try await files.commits.sessionStatus(within: APILimits.timeout)
        // An empty commit reports the newest version, which may be another client's.
        if receipt.changes == 0, receipt.version != status.version {
            guard let own = try await history().first(where: { $0.version == status.version }) else {
                throw FileFailure(
                    .notFound, operation: "tag", object: "mount", cause: "\(status.version) is no longer kept", hint: "reload first")
            }
            (receipt.version, receipt.digest) = (own.version, own.digest)
        }
        let unseen = try await unseenChanges(in: receipt.version, status)
        if ifUnchanged, let unseen {
            throw FileFailure(
                .conflict, operation: "tag", object: "mount", cause: "the tag was not moved: \(unseen)",
                hint: "reload the mount, check its content, and tag it again")
        }
        let position = try await client.setTag(name, of: volume, to: receipt.version, client: clientName)
        return Outcome(receipt: receipt, previous: position.previous, unseen: unseen)
    }

    /// Nil if `version` has exactly the content that the mount shows: its snapshot, and its own commits.
    private func unseenChanges(in version: VersionID, _ status: SessionStatus) async throws(FileFailure) -> String? {
        guard let origin = status.origin else { return "its session does not keep its snapshot" }
        guard origin.version != version else { return nil }
        guard origin.version < version else { return "the mount has moved past \(version) meanwhile" }
        let own = Set(origin.ownVersions)
        let count = version.rawValue - origin.version.rawValue - UInt64(own.count { $0 <= version })
        // A commit's count of changes leaves out renames and directories, so every commit of another client counts.
        guard count > 0 else { return nil }
        let kept = try await history().filter { origin.version < $0.version && $0.version <= version && !own.contains($0.version) }
        var named: [String] = []
        for other in kept.reversed().prefix(Self.namedLimit) { named.append(await describe(other)) }
        let rest = count - UInt64(named.count)
        if rest > 0 { named.append("\(rest) \(named.isEmpty ? "no longer kept" : "more")") }
        return "\(version) includes commits that this mount does not show: \(named.joined(separator: "; "))"
    }

    private func describe(_ commit: VersionSummary) async -> String {
        let text = "\(commit.version)" + (commit.message.isEmpty ? "" : " \"\(commit.message.prefix(120))\"")
        let diff = FileOperation.diff(from: VersionID(commit.version.rawValue - 1), to: commit.version, limit: UInt32(Self.namedLimit))
        // The version before it may no longer be kept.
        guard case .changes(let changes, let isCut)? = try? await endpoint.perform(diff, within: APILimits.timeout), !changes.isEmpty else {
            return text
        }
        return "\(text) changed "
            + (changes.map { String($0.path.description.prefix(120)) } + (isCut ? ["more"] : [])).joined(separator: ", ")
    }

    /// Newest first.
    private func history() async throws(FileFailure) -> [VersionSummary] {
        guard case .history(let kept) = try await endpoint.perform(.history(limit: 10_000), within: APILimits.timeout) else {
            throw FileFailure(.ioError, operation: "tag", object: "mount", cause: "unexpected reply from the node")
        }
        return kept
    }
}
