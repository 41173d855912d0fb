package import APISchema
package import FileAPI
internal import NIOHTTP1
package import Primitives

extension APIClient {
    /// With `mayBeStale`, a node that cannot reach the leader answers from its own replica.
    package func tags(of volume: FilesystemID, mayBeStale: Bool = false) async throws(FileFailure) -> [VersionTag] {
        let call = Call(.GET, "/v1/filesystems/\(volume)/tags?stale=\(mayBeStale)", object: volume.description)
        return try await versionJSON(call).rows("tags") { row throws(FileFailure) in try VersionTag(json: row) }
    }

    package func tag(_ name: String, of volume: FilesystemID, mayBeStale: Bool = false) async throws(FileFailure) -> VersionTag {
        var call = try tagCall(.GET, name, volume)
        call.path += "?stale=\(mayBeStale)"
        return try VersionTag(json: try await versionJSON(call))
    }

    package func resolve(_ reference: VersionReference, in volume: FilesystemID) async throws(FileFailure) -> VersionID {
        switch reference {
        case .number(let version): version
        case .tag(let name): try await tag(name, of: volume).version
        }
    }

    package func resolve(optional reference: VersionReference?, in volume: FilesystemID) async throws(FileFailure) -> VersionID? {
        guard let reference else { return nil }
        return try await resolve(reference, in: volume)
    }

    /// Tags `version`, by default the newest, and returns it. It is not retried, because that could undo a later move.
    @discardableResult
    package func setTag(_ name: String, of volume: FilesystemID, to version: VersionID?, expected: VersionID? = nil)
        async throws(FileFailure) -> VersionID
    {
        let call = try tagCall(.PUT, name, volume).with { writer in
            writer.object {
                $0.field("version", version?.rawValue)
                $0.field("if_version", expected?.rawValue)
            }
        }
        return VersionID(try await versionJSON(call).unsigned("version"))
    }

    package func deleteTag(_ name: String, of volume: FilesystemID) async throws(FileFailure) {
        _ = try await versionJSON(try tagCall(.DELETE, name, volume))
    }

    /// One blocking query, which is not retried. `wait` also determines how soon a node that hangs is noticed.
    package func watch(_ volume: FilesystemID, tag: String?, after cursor: UInt64?, wait: Duration = .seconds(10))
        async throws(FileFailure) -> WatchReport
    {
        if let tag, !VersionTag.isValid(name: tag) { throw .invalidTag(tag) }
        let query = "wait_ms=\(wait.inNanoseconds / 1_000_000)" + (tag.map { "&tag=\($0)" } ?? "") + (cursor.map { "&after=\($0)" } ?? "")
        var call = Call(.GET, "/v1/filesystems/\(volume)/watch?\(query)", object: volume.description, isRepeatable: false)
        call.timeout = wait + .seconds(6)
        return try WatchReport(json: try await versionJSON(call))
    }

    /// A valid name needs no escaping.
    private func tagCall(_ method: HTTPMethod, _ name: String, _ volume: FilesystemID) throws(FileFailure) -> Call {
        guard VersionTag.isValid(name: name) else { throw .invalidTag(name) }
        return Call(method, "/v1/filesystems/\(volume)/tags/\(name)", object: "tag '\(name)'")
    }

    private func versionJSON(_ call: Call) async throws(FileFailure) -> JSON {
        do throws(FileFailure) { return try await json(call) } catch {
            guard error.isMissingRoute else { throw error }
            throw FileFailure(
                .notSupported, operation: error.operation, object: call.object, cause: "the node's version has no tags or watches",
                hint: "upgrade the cluster")
        }
    }
}
