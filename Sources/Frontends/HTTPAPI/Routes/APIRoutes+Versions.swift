internal import APISchema
internal import Catalog
internal import FileAPI
internal import FileService
internal import HTTPTypes
internal import HummingbirdCore
internal import NodeAPI
internal import Primitives
internal import ServiceLifecycle

/// Tags, and watching for new versions.
extension APIRoutes {
    var versionRoutes: [APIRoute] {
        let stale = APIRoute.Parameter(name: "stale", type: "boolean", about: "answer from this replica if the leader is unreachable")
        let client = APIRoute.Parameter(name: "client", type: "string", about: "the caller's name, for the tag's history")
        return [
            APIRoute(
                method: .get, path: "/v1/filesystems/{id}/tags", name: "listTags", about: "The tags of a volume, ordered by name.",
                query: [stale], givesSchema: "Tags"
            ) { request in
                let tags = try await versions(request).tags(mayBeStale: try request.flag("stale"))
                return .json { writer in writer.object { $0.field("tags", tags) } }
            },
            APIRoute(
                method: .get, path: "/v1/filesystems/{id}/tags/{tag}", name: "getTag", about: "The version that a tag names.",
                query: [stale], givesSchema: "Tag"
            ) { .json(try await versions($0).tag(try $0.text("tag"), mayBeStale: try $0.flag("stale"))) },
            APIRoute(
                method: .put, path: "/v1/filesystems/{id}/tags/{tag}", name: "setTag",
                about: "Creates or moves a tag atomically. Retention never drops a tagged version.", query: [client], takes: .json,
                takesSchema: "TagChange", givesSchema: "Tag"
            ) { try await setTag($0) },
            APIRoute(
                method: .delete, path: "/v1/filesystems/{id}/tags/{tag}", name: "deleteTag", about: "Deletes a tag.", query: [client],
                gives: .none,
                status: 204
            ) { request in
                try await versions(request, write: true).change(TagChange(try request.text("tag"), to: nil), by: request.tagAuthor())
                return Response(status: .noContent)
            },
            APIRoute(
                method: .post, path: "/v1/filesystems/{id}/tags/{tag}/rollback", name: "rollBackTag",
                about: "Returns a tag to the version before its last move.", query: [client], takes: .json, takesSchema: "TagRollback",
                givesSchema: "Tag"
            ) { request in
                let expected = try expectedVersion(request, try await request.json(knownFields: ["if_version"]))
                let versions = try await versions(request, write: true)
                return .json(try await versions.rollBack(try request.text("tag"), expected: expected, by: request.tagAuthor()))
            },
            APIRoute(
                method: .get, path: "/v1/filesystems/{id}/tag-history", name: "getTagHistory",
                about: "The recent moves of a volume's tags, newest first.",
                query: [.init(name: "tag", type: "string", about: "only the moves of this tag"), stale], givesSchema: "TagHistory"
            ) { request in
                let moves = try await versions(request).tagHistory(try request.argument("tag"), mayBeStale: try request.flag("stale"))
                return .json { writer in writer.object { $0.field("moves", moves) } }
            },
            APIRoute(
                method: .get, path: "/v1/filesystems/{id}/watch", name: "watchVolume",
                about: "Waits until a new version, or the new version of a tag, is complete in this node's region.",
                query: [
                    .init(name: "after", type: "integer", about: "the cursor of the last reply (default: return the current version)"),
                    .init(name: "tag", type: "string", about: "report the moves of this tag"),
                    .init(name: "wait_ms", type: "integer", about: "how long to wait (default 20,000; at most 25,000)"),
                ], givesSchema: "Watched"
            ) { try await watch($0) },
        ]
    }

    private func versions(_ request: APIRequest, write: Bool = false) async throws -> VolumeVersions {
        try VolumeVersions(of: try await record(request, write: write).id, on: service, until: request.deadline)
    }

    /// The number of a version or snapshot that a request names. The caller has checked the right to read `volume`.
    func resolve(_ reference: VersionReference?, in volume: FilesystemID, _ request: APIRequest) async throws -> VersionID? {
        switch reference {
        case nil: return nil
        case .number(let version)?: return version
        case .tag(let name)? where volume.kind == .nfs:
            let all = try await snapshots(of: volume, request)
            guard let snapshot = all.first(where: { $0.name == name }) else { throw FileFailure.unknownSnapshot(name) }
            return snapshot.version
        case .tag(let name)?:
            return try await VolumeVersions(of: volume, on: service, until: request.deadline).tag(name, mayBeStale: false).version
        }
    }

    /// Unknown query parameters are ignored, which would make this move unconditional.
    private func expectedVersion(_ request: APIRequest, _ body: JSON) throws -> VersionID? {
        guard try request.argument("if_version") == nil else { throw JSON.invalid("if_version", "belongs in the body, not in the query") }
        return try body.optionalUnsigned("if_version").map(VersionID.init)
    }

    private func setTag(_ request: APIRequest) async throws -> Response {
        let (versions, name) = (try await versions(request, write: true), try request.text("tag"))
        let json = try await request.json(knownFields: ["version", "if_version"])
        let expected = try expectedVersion(request, json)
        let named = try await resolve(try json.versionReference("version"), in: versions.volume, request)
        let version = if let named { named } else { try await versions.newest() }
        let previous = try await versions.change(TagChange(name, to: version, expected: expected), by: request.tagAuthor())
        return .json(TagPosition(name: name, version: version, previous: previous))
    }

    private func watch(_ request: APIRequest) async throws -> Response {
        let (versions, after, tag) = (try await versions(request), try request.number("after"), try request.argument("tag"))
        let milliseconds = try request.number("wait_ms") ?? 20_000
        guard milliseconds <= 25_000 else { throw JSON.invalid("wait_ms", "must be at most 25,000") }
        guard after != .max else { throw JSON.invalid("after", "must be the cursor of an earlier reply") }
        if let tag, !VersionTag.isValid(name: tag) { throw FileFailure.invalidTag(tag) }
        let end = min(.now + .milliseconds(milliseconds), request.deadline - request.within / 6)
        return .json(
            try await cancelWhenGracefulShutdown { () async throws -> WatchReport in
                guard let tag else { return try await versions.watch(after: after, until: end) }
                return try await versions.watch(tag: tag, after: after, until: end)
            })
    }
}

extension APIRequest {
    func tagAuthor() throws(FileFailure) -> TagAuthor {
        var token = principal.label
        if case .token(let record) = principal, !record.about.isEmpty { token += " (\(record.about))" }
        return TagAuthor(token: token, client: try argument("client") ?? "")
    }
}
