internal import APISchema
internal import FileAPI
internal import HTTPTypes
internal import Hummingbird
internal import NIOCore
internal import Primitives
internal import Synchronization

extension RequestForwarder {
    /// Calls `route` for the file system `id` with the rights of `request`, on the node that would serve it for a client.
    func call(_ route: APIRoute, on id: FilesystemID, json: String, for request: APIRequest) async throws {
        var head = request.request.head
        head.method = route.method
        head.headerFields[.contentLength] = nil
        head.headerFields[.atollNode] = nil
        head.headerFields[.atollHops] = nil
        let subrequest = APIRequest(
            request: Request(head: head, body: RequestBody(buffer: ByteBuffer(string: json))), principal: request.principal,
            parameters: ["id": id.description[...]], query: [], within: request.within)
        guard let response = try await response(to: subrequest, route) else {
            _ = try await route.handler(subrequest)
            return
        }
        let body = CollectedBody()
        try await response.body.write(body)
        guard response.status.kind != .successful else { return }
        throw (try? JSONParser.parse(body.bytes)).flatMap { FileFailure(json: $0) }
            ?? FileFailure(.ioError, operation: route.name, object: id.description, cause: "another node answered \(response.status)")
    }
}

/// Keeps the start of a response body, which is enough for an error.
private final class CollectedBody: ResponseBodyWriter, Sendable {
    private static let limit = 65_536
    private let collected = Mutex<[UInt8]>([])

    var bytes: [UInt8] { collected.withLock { $0 } }

    func write(_ buffer: ByteBuffer) async throws {
        collected.withLock { $0 += buffer.readableBytesView.prefix(Self.limit - $0.count) }
    }

    func finish(_ trailingHeaders: HTTPFields?) async throws {}
}
