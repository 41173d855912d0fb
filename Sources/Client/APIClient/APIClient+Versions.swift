package import APISchema
package import FileAPI
internal import NIOHTTP1
package import Primitives

extension APIClient {
    /// With `mayBeStale`, a node that cannot reach the leader answers from its own replica.
    package func tags(of volume: FilesystemID, mayBeStale: Bool = false) async throws(FileFailure) -> [VersionTag] {
        let call = Call(.GET, "/v1/filesystems/\(volume)/tags?stale=\(mayBeStale)", object: volume.description)
        return try await json(call).rows("tags") { row throws(FileFailure) in try VersionTag(json: row) }
    }

    package func tag(_ name: String, of volume: FilesystemID, mayBeStale: Bool = false) async throws(FileFailure) -> VersionTag {
        var call = try tagCall(.GET, name, volume)
        call.path += "?stale=\(mayBeStale)"
        return try VersionTag(json: try await json(call))
    }

    package func resolve(_ reference: VersionReference, in volume: FilesystemID) async throws(FileFailure) -> VersionID {
        switch reference {
        case .number(let version): return version
        case .tag(let name) where volume.kind == .nfs:
            let all = try await snapshots(of: volume).snapshots
            guard let snapshot = all.first(where: { $0.name == name }) else { throw .unknownSnapshot(name) }
            return snapshot.version
        case .tag(let name): return try await tag(name, of: volume).version
        }
    }

    package func resolve(optional reference: VersionReference?, in volume: FilesystemID) async throws(FileFailure) -> VersionID? {
        guard let reference else { return nil }
        return try await resolve(reference, in: volume)
    }

    /// Tags `version`, by default the newest. It is not retried, because that could undo a later move.
    @discardableResult
    package func setTag(_ name: String, of volume: FilesystemID, to version: VersionID?, expected: VersionID? = nil, client: String = "")
        async throws(FileFailure) -> TagPosition
    {
        let call = try tagCall(.PUT, name, volume, client: client).with { writer in
            writer.object {
                $0.field("version", version?.rawValue)
                $0.field("if_version", expected?.rawValue)
            }
        }
        return try TagPosition(json: try await json(call))
    }

    /// Returns a tag to the version before its last move. It is not retried, because a second rollback undoes the first.
    package func rollBackTag(_ name: String, of volume: FilesystemID, expected: VersionID?, client: String) async throws(FileFailure)
        -> TagPosition
    {
        let call = try tagCall(.POST, name, volume, suffix: "/rollback", client: client).with { writer in
            writer.object { $0.field("if_version", expected?.rawValue) }
        }
        return try TagPosition(json: try await json(call))
    }

    package func deleteTag(_ name: String, of volume: FilesystemID, client: String = "") async throws(FileFailure) {
        _ = try await json(try tagCall(.DELETE, name, volume, client: client))
    }

    /// The moves of one tag, or of all, newest first.
    package func tagHistory(of volume: FilesystemID, tag: String?) async throws(FileFailure) -> [TagMove] {
        let call = Call(.GET, "/v1/filesystems/\(volume)/tag-history\(Self.query([("tag", tag)]))", object: volume.description)
        return try await json(call).rows("moves") { row throws(FileFailure) in try TagMove(json: row) }
    }

    /// With `awaiting`, the node answers once all of them show that version, or after that time. `local` asks only this node.
    package func followers(
        of volume: FilesystemID, tag: String? = nil, awaiting: (version: VersionID, wait: Duration)? = nil, local: Bool = false
    ) async throws(FileFailure) -> FollowerList {
        let query = Self.query([
            ("tag", tag), ("version", awaiting.map { "\($0.version.rawValue)" }),
            ("wait_ms", awaiting.map { "\(max(0, $0.wait.inNanoseconds) / 1_000_000)" }), ("local", local ? "true" : nil),
        ])
        let call = Call(.GET, "/v1/filesystems/\(volume)/followers\(query)", object: volume.description)
        return try FollowerList(json: try await json(call))
    }

    /// The report's id is a secret of the follower. The node lists a hash of it.
    package func report(_ follower: FollowerReport, of volume: FilesystemID) async throws(FileFailure) {
        let call = Call(.POST, "/v1/filesystems/\(volume)/followers", object: volume.description).with { follower.write(to: &$0) }
        _ = try await json(call)
    }

    /// One blocking query, which is not retried. `wait` also determines how soon a node that hangs is noticed.
    package func watch(_ volume: FilesystemID, tag: String?, after cursor: UInt64?, wait: Duration = .seconds(10))
        async throws(FileFailure) -> WatchReport
    {
        if let tag, !VersionTag.isValid(name: tag) { throw .invalidTag(tag) }
        let query = "wait_ms=\(wait.inNanoseconds / 1_000_000)" + (tag.map { "&tag=\($0)" } ?? "") + (cursor.map { "&after=\($0)" } ?? "")
        var call = Call(.GET, "/v1/filesystems/\(volume)/watch?\(query)", object: volume.description, isRepeatable: false)
        call.timeout = wait + .seconds(6)
        return try WatchReport(json: try await json(call))
    }

    /// A valid name needs no escaping.
    private func tagCall(_ method: HTTPMethod, _ name: String, _ volume: FilesystemID, suffix: String = "", client: String = "")
        throws(FileFailure) -> Call
    {
        guard VersionTag.isValid(name: name) else { throw .invalidTag(name) }
        let query = Self.query([("client", client.isEmpty ? nil : client)])
        return Call(method, "/v1/filesystems/\(volume)/tags/\(name)\(suffix)\(query)", object: "tag '\(name)'")
    }
}
