import FileAPI
import Primitives

/// An open volume: a snapshot of one version, and the changes staged on it.
///
/// Other sessions see the changes only after `commit`, and this session sees their commits only after `reload`.
public final class Volume: RemoteFileSystem, @unchecked Sendable {
    /// The result of a commit.
    public struct Receipt: Hashable, Sendable {
        /// The new version, or the latest one if nothing was staged.
        public let version: UInt64
        /// The number of files and directories that changed; zero if nothing was staged.
        public let changes: UInt64
        /// The paths that another session had changed too.
        public let conflicts: [Conflict]
    }

    /// A path that two sessions changed concurrently. `atoll volume conflicts` lists and resolves conflicts.
    public struct Conflict: Hashable, Sendable {
        /// Its number in `atoll volume conflicts`, or nil if only the receipt has it.
        public let index: UInt64?
        /// The absolute path.
        public let path: String
        /// How the changes collided, for people. New reasons may appear.
        public let reason: String
        /// The version that holds the overwritten content, or nil if no content was lost.
        public let losingVersion: UInt64?
    }

    /// Publishes the staged changes atomically as a new version. Waits for running writes first.
    ///
    /// If staged changes were lost in a failover, every change and commit throws `ioError` until `reload(discard: true)`.
    ///
    /// - Parameters:
    ///   - message: A note for the volume's history. The library appends the host and the process id.
    ///   - ifUnchanged: Throw `conflict` instead of overwriting a file that another session has changed. The changes stay staged.
    @discardableResult
    public func commit(message: String = "", ifUnchanged: Bool = false) async throws(AtollError) -> Receipt {
        try await session.run("commit", .commit) { [session] _ in
            let receipt = try await session.commit(CommitOptions(ifUnchanged: ifUnchanged, message: message))
            let conflicts = receipt.conflicts.map { conflict in
                let version = conflict.losingVersion.rawValue
                return Conflict(
                    index: conflict.index == 0 ? nil : conflict.index, path: conflict.path.description, reason: conflict.reason,
                    losingVersion: version == 0 ? nil : version)
            }
            return Receipt(version: receipt.version.rawValue, changes: receipt.changes, conflicts: conflicts)
        }
    }

    /// Whether the session may lack commits because its node cannot reach the volume's leader, or could not when it was opened. Reads may
    /// then return old content, and `notFound` for newer files. It makes one request within the region.
    public func mayBeStale() async throws(AtollError) -> Bool {
        try await session.run("check the session", .read) { [session] _ in try await session.mayBeStale() }
    }

    /// Moves the session to the latest version, and returns that version. Waits for running calls first.
    ///
    /// - Parameter discard: Drop staged changes. Without it, the call throws `conflict` if there are any, and `ioError` if some were
    ///   lost in a failover.
    @discardableResult
    public func reload(discard: Bool = false) async throws(AtollError) -> UInt64 {
        try await session.run("reload", .exclusive) { [session] _ in try await session.reload(discard: discard).rawValue }
    }
}
