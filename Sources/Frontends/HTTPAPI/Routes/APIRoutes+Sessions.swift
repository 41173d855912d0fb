internal import APISchema
internal import Catalog
internal import FileAPI
internal import FileService
internal import HTTPTypes
internal import HummingbirdCore
internal import NIOCore
internal import NodeAPI
internal import Primitives

/// Sessions, and every file operation on them.
extension APIRoutes {
    var sessionRoutes: [APIRoute] {
        [
            APIRoute(
                method: .post, path: "/v1/filesystems/{id}/sessions", name: "openSession",
                about:
                    "Opens a session: a snapshot and staged changes of a volume, or a client of a network file system. It expires after its idle timeout.",
                takes: .json, takesSchema: "SessionOptions", givesSchema: "Session", status: 201
            ) { try await openSession($0) },
            APIRoute(
                method: .delete, path: "/v1/sessions/{session}", name: "closeSession",
                about: "Closes a session and its open files, and discards uncommitted changes.", gives: .none, status: 204
            ) { request in
                let session = try request.sessionID()
                try request.principal.requireOwnership(of: session)
                await service.closeSession(session, within: request.within)
                return Response(status: .noContent)
            },
            APIRoute(
                method: .post, path: "/v1/sessions/{session}/operations", name: "performOperation",
                about:
                    "Executes one file operation. A read returns bytes, with its outcome in headers; a write sends bytes, with op=write, handle and offset in the query. A batch sends, and read_files returns, JSON followed by content.",
                query: [
                    .init(name: "op", type: "string", about: "write, batch, read_files or sequenced, if the body is binary"),
                    .init(name: "document_bytes", type: "integer", about: "for batch and read_files: the length of the JSON in the body"),
                    .init(name: "handle", type: "string", about: "for write: the file handle"),
                    .init(name: "offset", type: "integer", about: "for write: the byte offset (default: append)"),
                ],
                takes: .jsonOrBytes, gives: .jsonOrBytes, takesSchema: "Operation", givesSchema: "Outcome"
            ) { try await perform($0) },
            // Where it is meant, the connection is no more HTTP's when routes are looked for (`OperationsUpgrade`).
            APIRoute(
                method: .get, path: OperationStream.path, name: "openOperations",
                about: "With the header Upgrade: \(OperationStream.upgrade) the connection multiplexes session operations.",
                gives: .none, status: 101
            ) { _ in
                let failure = FileFailure(
                    .notSupported, operation: "GET", object: OperationStream.path, cause: "not a valid upgrade request",
                    hint: "send the headers \"Connection: upgrade\" and \"Upgrade: \(OperationStream.upgrade)\", and no body")
                var response = Response.failure(failure, status: 426)
                response.headers[.upgrade] = OperationStream.upgrade
                return response
            },
        ]
    }

    private static let sessionFields = [
        "read_only", "version", "user_id", "group_id", "idle_limit_ms", "attribute_cache_ms", "require_local", "keep_numbers", "ask_once",
        "wait_for_closes", "tell_waits", "start_at", "succeeds_node", "succeeds_session", "commit_every_s",
        "keep_snapshot", "former_token_sha256", "claim", "commit_when_silent",
    ]

    private func openSession(_ request: APIRequest) async throws -> Response {
        let json = try await request.json(knownFields: Self.sessionFields)
        let record = try await record(request, write: false)
        let version = try await resolve(try json.versionReference("version"), in: record.id, request)
        var options = try SessionOptions(json: json, resolved: version)
        if !request.principal.allows(record, write: true) { options.readOnly = true }
        options.owner = try request.principal.sessionOwner()
        if let hash = options.formerToken { options.formerOwner = await owner(ofToken: hash) }
        if let predecessor = options.succeeds, !options.maySucceed(predecessor.session) {
            // The catalog may have forgotten the former token. The locks of its sessions are then left to expire.
            let isForgotten = options.formerToken != nil && predecessor.session.owner != nil && !request.principal.isAdmin
            if isForgotten { options.succeeds = nil } else { try request.principal.requireRightToSucceed(predecessor.session) }
        }
        let session = try await service.recentSession(on: record.id, options: options, within: request.within).id
        clientLevels.noteOpened(session, on: record.id.kind, with: options, request.request.headers)
        let status = await service.status()
        let distance = DistanceReport(record, status)
        return .json(status: .created) { writer in
            writer.object {
                $0.field("session", identifier: session.rawValue)
                $0.field("node", status.node.rawValue)
                $0.field("filesystem", record.id.description)
                $0.field("read_only", options.readOnly || options.version != nil)
                if let distance { $0.field("distance", distance) }
            }
        }
    }

    /// The token may have expired or been revoked.
    private func owner(ofToken hash: Digest) async -> SessionOwner? {
        if configuration.adminTokens.hashes.contains(hash) { return .administrator }
        return await service.catalog().tokenID(secretHash: hash).flatMap { SessionOwner(token: $0.rawValue) }
    }

    private func perform(_ request: APIRequest) async throws -> Response {
        let session = try request.sessionID()
        try request.principal.requireOwnership(of: session)
        try clientLevels.admitOperation(in: session, from: ClientLevels.Sender(request.request.headers))
        if request.isBytes {
            guard let word = try request.argument("op"), ["batch", "read_files", "sequenced", "mount"].contains(word) else {
                return try await write(request, session: session)
            }
            return try await performFramed(word, request, session: session)
        }
        let json = try await request.json()
        let operation = try FileOperation(json: json)
        await RequestAudit.current?.note(operation, in: session)
        if case .readFiles = operation { return try await readFiles(operation, json, session: session, within: request.within) }
        if case .write = operation {
            throw JSON.invalid("op", "a write sends its bytes as application/octet-stream, with op, handle and offset in the query")
        }
        if case .commit(let options) = operation, let key = try IdempotencyKey(request) {
            return try await commit(options, key, session, request)
        }
        let (outcome, data) = try await perform(operation, in: session, payload: nil, for: request)
        guard case .read = operation, case .data(_, let endOfFile) = outcome.value else { return .json(outcome) }
        var response = Response(
            status: .ok,
            headers: [
                .contentType: "application/octet-stream", .atollCost: outcome.cost.header, .atollEndOfFile: endOfFile ? "true" : "false",
            ],
            body: ResponseBody(byteBuffer: data ?? ByteBuffer()))
        if !outcome.waits.isEmpty { response.headers[.atollWaits] = outcome.waitsHeader }
        return response
    }

    /// The wait for the request's body counts towards its timeout.
    func perform(_ operation: FileOperation, in session: SessionID, payload: ByteBuffer?, for request: APIRequest) async throws -> FileReply
    {
        try await ServerSession(service, id: session).ending(at: request.deadline).perform(operation, payload: payload)
    }

    private func commit(_ options: CommitOptions, _ key: IdempotencyKey, _ id: SessionID, _ request: APIRequest) async throws -> Response {
        let session = ServerSession(service, id: id, within: request.within).ending(at: request.deadline)
        guard case .session(let status) = try await session.perform(.sessionStatus).value else {
            throw FileFailure(.ioError, operation: "commit", object: "session", cause: "the node returned no session status")
        }
        if let receipt = try await key.earlierCommit(in: session, on: status.filesystem, wait: options.wait) {
            return Response.json(FileOutcome(value: .receipt(receipt), cost: OperationCost())).replayed(true)
        }
        let (outcome, isReplay) = try await key.commit(options, in: session, on: status.filesystem)
        return Response.json(outcome).replayed(isReplay)
    }

    private func write(_ request: APIRequest, session: SessionID) async throws -> Response {
        guard try request.argument("op") == "write" else {
            throw JSON.invalid("op", "must be write, batch, read_files or sequenced when the body is binary")
        }
        guard let text = try request.argument("handle"), let handle = UInt64(text) else {
            throw JSON.invalid("handle", "must be a handle of this session")
        }
        let offset = try request.number("offset") ?? .max
        let payload = try await request.body(limit: Int(APILimits.windowBytes))
        let operation = FileOperation.write(handle: HandleID(handle), offset: offset)
        let (outcome, _) = try await perform(operation, in: session, payload: payload, for: request)
        return .json(outcome)
    }
}
