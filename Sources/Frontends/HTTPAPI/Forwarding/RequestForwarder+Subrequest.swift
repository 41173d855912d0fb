internal import APISchema
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import NIOCore
internal import NodeAPI
internal import Primitives
internal import Synchronization

extension RequestForwarder {
    /// Serves a request here or on another node. A leader that runs an older version lacks the routes that prefer it, so a replica
    /// serves those itself, as it does while no leader is known.
    func serve(_ request: APIRequest, _ route: APIRoute, on service: any NodeService, audit: RequestAudit? = nil) async throws -> Response {
        guard route.prefersLeader, request.request.headers[.atollNode] == nil else {
            guard let forwarded = try await response(to: request, route) else {
                return try await StallWatch(request: request, service: service).serve(route)
            }
            audit?.forwarded()
            return forwarded
        }
        let body = try await request.body(limit: Int(APILimits.requestBytes))
        func copy() -> APIRequest {
            APIRequest(
                request: Request(head: request.request.head, body: RequestBody(buffer: body)), principal: request.principal,
                parameters: request.parameters, query: request.query, time: request.time)
        }
        if let forwarded = try await response(to: copy(), route) {
            guard forwarded.status == .notFound, await service.quota(of: try request.filesystemID()) != nil else {
                audit?.forwarded()
                return forwarded
            }
            // Reading the body frees the connection.
            try await forwarded.body.write(CollectedBody())
        }
        return try await route.handler(copy())
    }

    /// Calls `route` for the file system `id` with the rights of `request`, on the node that would serve it for a client. Returns the
    /// start of the response's body.
    @discardableResult
    func call(
        _ route: APIRoute, on id: FilesystemID, json: String, query: [(name: Substring, value: Substring)] = [],
        for request: APIRequest, within: Duration? = nil, service: any NodeService
    ) async throws -> [UInt8] {
        var head = request.request.head
        head.method = route.method
        head.headerFields[.contentLength] = nil
        head.headerFields[.atollNode] = nil
        head.headerFields[.atollHops] = nil
        let subrequest = APIRequest(
            request: Request(head: head, body: RequestBody(buffer: ByteBuffer(string: json))), principal: request.principal,
            parameters: ["id": id.description[...]], query: query, time: request.time.limited(to: within))
        let response = try await serve(subrequest, route, on: service)
        let body = CollectedBody()
        try await response.body.write(body)
        guard response.status.kind != .successful else { return body.bytes }
        throw (try? JSONParser.parse(body.bytes)).flatMap { FileFailure(json: $0) }
            ?? FileFailure(.ioError, operation: route.name, object: id.description, cause: "another node answered \(response.status)")
    }
}

/// Keeps the start of a response body, which is enough for an error or a short report.
private final class CollectedBody: ResponseBodyWriter, Sendable {
    private static let limit = 65_536
    private let collected = Mutex<[UInt8]>([])

    var bytes: [UInt8] { collected.withLock { $0 } }

    func write(_ buffer: ByteBuffer) async throws {
        collected.withLock { $0 += buffer.readableBytesView.prefix(Self.limit - $0.count) }
    }

    func finish(_ trailingHeaders: HTTPFields?) async throws {}
}
