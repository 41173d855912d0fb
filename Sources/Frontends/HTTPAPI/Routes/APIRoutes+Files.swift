internal import APISchema
internal import Catalog
internal import FileAPI
internal import FileService
internal import HTTPTypes
internal import HummingbirdCore
internal import NodeAPI
internal import Primitives

/// Whole files by one request each, on top of the operations: for `curl`, scripts and the CLI.
extension APIRoutes {
    static let sessionParameters: [APIRoute.Parameter] = [
        .init(name: "path_b64", type: "string", about: "the path in base64, instead of {path}: for names that are not UTF-8"),
        .init(name: "session", type: "string", about: "an open session; by default the request uses a temporary one"),
        .init(name: "version", type: "string", about: "a past version of a volume: its number or a tag"),
    ]

    private static let writeParameters: [APIRoute.Parameter] = [
        .init(name: "path_b64", type: "string", about: "the path in base64, instead of {path}: for names that are not UTF-8"),
        .init(
            name: "session", type: "string", about: "an open session to stage the change in; if omitted, a volume change is committed"
        ),
        .init(name: "message", type: "string", about: "commit message"),
        .init(
            name: "wait", type: "string", about: "replication to wait for: policy, local, majority, all, or comma-separated regions"),
        .init(name: "if_unchanged", type: "boolean", about: "fail if another client changed the file"),
    ]

    var files: [APIRoute] {
        [
            APIRoute(
                method: .get, path: "/v1/filesystems/{id}/files/{path*}", name: "getFile",
                about:
                    "The bytes of a file, or the entries of a directory as JSON. Supports one byte range, If-Range, If-Match and If-None-Match.",
                query: Self.sessionParameters + [
                    .init(name: "cookie", type: "string", about: "directories: the cookie from the previous page"),
                    .init(name: "limit", type: "integer", about: "directories: entries per page, 1 to 10,000"),
                ],
                gives: .jsonOrBytes, givesSchema: "Outcome", otherStatuses: [(.partialContent, .bytes), (.notModified, .none)]
            ) { try await getFile($0) },
            APIRoute(
                method: .head, path: "/v1/filesystems/{id}/files/{path*}", name: "headFile",
                about: "The same headers as GET, without the body.",
                query: Self.sessionParameters, gives: .none, otherStatuses: [(.partialContent, .none), (.notModified, .none)]
            ) { try await getFile($0) },
            APIRoute(
                method: .put, path: "/v1/filesystems/{id}/files/{path*}", name: "putFile",
                about:
                    "Stores a whole file atomically: readers see the old or the new one. Creates missing directories. Supports If-Match and If-None-Match.",
                query: Self.writeParameters + [
                    .init(name: "force", type: "boolean", about: "overwrite an existing file instead of failing"),
                    .init(name: "permissions", type: "integer", about: "permission bits as a decimal number (default 420, octal 644)"),
                    .init(name: "user_id", type: "integer", about: "without a session: owner of the file and new directories (default 0)"),
                    .init(name: "group_id", type: "integer", about: "without a session: their group (default 0)"),
                    .init(name: "mtime_ns", type: "integer", about: "modification time to set"),
                    .init(
                        name: "sparse", type: "boolean",
                        about:
                            "the body is a sequence of extents in ascending order, each prefixed with its offset and length (64 bits each, big-endian). A zero-length extent ends it; its offset is the file size. Gaps are holes"
                    ),
                ],
                takes: .bytes, givesSchema: "Stored"
            ) { try await putFile($0) },
            APIRoute(
                method: .delete, path: "/v1/filesystems/{id}/files/{path*}", name: "deleteFile",
                about: "Removes a file or directory. Supports If-Match and If-None-Match.",
                query: Self.writeParameters + [.init(name: "recursive", type: "boolean", about: "also remove the directory's contents")],
                givesSchema: "Stored"
            ) { try await deleteFile($0) },
        ]
    }

    /// Runs `body` in the session of the request, or in one of its own that ends with it.
    func inSession<Result: Sendable>(
        _ request: APIRequest, readOnly: Bool, version: VersionID? = nil, expecting file: FileVersion? = nil, warms: Bool = false,
        _ body: (ServerSession, FilesystemID, _ isOwn: Bool) async throws -> Result
    ) async throws -> Result {
        let (session, filesystem, isOwn) = try await fileSession(
            request, readOnly: readOnly, version: version, expecting: file, warms: warms)
        guard isOwn else { return try await body(session, filesystem, false) }
        return try await session.closing { try await body($0, filesystem, true) }
    }

    func fileSession(
        _ request: APIRequest, readOnly: Bool, version: VersionID? = nil, expecting file: FileVersion? = nil, warms: Bool = false
    ) async throws -> (session: ServerSession, filesystem: FilesystemID, isOwn: Bool) {
        let record = try await record(request, write: !readOnly)
        if let text = try request.argument("session") {
            guard let number = UInt64(text) else { throw JSON.invalid("session", "must be a session id") }
            try request.principal.requireOwnership(of: SessionID(number))
            return (request.bounding(ServerSession(service, id: SessionID(number), within: request.within)), record.id, false)
        }
        let asked: VersionID? =
            if let version { version } else { try await resolve(try request.versionReference(), in: record.id, request) }
        var options = SessionOptions(
            readOnly: readOnly, version: asked, userID: try request.owner("user_id"), groupID: try request.owner("group_id"),
            idleLimit: .seconds(120), attributeCache: .zero)
        (options.expectedFile, options.warms) = (file, warms)
        return (request.bounding(try await service.recentSession(on: record.id, options: options, within: request.within)), record.id, true)
    }

    private func deleteFile(_ request: APIRequest) async throws -> Response {
        let path = try request.filePath()
        let commit = try CommitOptions(request)
        let isRecursive = try request.flag("recursive")
        return try await changeFile(request, path) { change in
            let cost = try await change.session.removeAll(path, recursive: isRecursive)
            return try await change.finish(commit, bytes: 0, cost: cost)
        }
    }
}

extension APIRequest {
    /// A transfer takes as long as its client needs, unless the client has set a limit.
    fileprivate func bounding(_ session: ServerSession) -> ServerSession {
        var session = session
        if request.method == .delete { session.deadline = deadline }
        guard request.method == .put else { return session }
        session.deadline = time.uploadDeadline
        return time.pauses.guarding(session)
    }
}

extension CommitOptions {
    init(_ request: APIRequest) throws(FileFailure) {
        let message = try request.argument("message") ?? ""
        guard message.utf8.count <= APILimits.messageBytes else {
            throw JSON.invalid("message", "must be at most \(APILimits.messageBytes) bytes")
        }
        self.init(
            ifUnchanged: try request.flag("if_unchanged"), message: message, wait: try CommitWait(text: try request.argument("wait") ?? ""))
    }
}
