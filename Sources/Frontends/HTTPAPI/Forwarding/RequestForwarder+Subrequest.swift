internal import APISchema
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import NIOCore
internal import NodeAPI
internal import Primitives
internal import Synchronization

extension RequestForwarder {
    /// Serves a request here or on another node.
    func serve(_ request: APIRequest, _ route: APIRoute, on service: any NodeService, audit: RequestAudit? = nil) async throws -> Response {
        guard let forwarded = try await response(to: request, route) else {
            // A replica serves these routes itself while no leader is known.
            if route.prefersLeader, request.request.headers[.atollNode] == nil { return try await route.handler(request) }
            return try await StallWatch(request: request, service: service).serve(route)
        }
        audit?.forwarded()
        return forwarded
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
