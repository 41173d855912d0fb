internal import APIClient
internal import APISchema
internal import AsyncHTTPClient
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import NIOCore
internal import NIOHTTP1
internal import NodeAPI
internal import Primitives

/// Passes requests to the node that can serve them, so that a client may use any node. The other node checks the client's own token.
/// Bodies are streamed in both directions.
struct RequestForwarder: Sendable {
    /// Headers that describe one connection or one hop (RFC 9110 §7.6.1).
    private static let hopHeaders: Set<String> = [
        "connection", "keep-alive", "te", "trailer", "transfer-encoding", "upgrade", "host", "expect", "content-length", APIHeader.node,
        APIHeader.hops, HTTPField.Name.atollTLS.canonicalName, HTTPField.Name.atollPeer.canonicalName,
        HTTPField.Name.atollForwardedFor.canonicalName, APIHeader.expiry, APIHeader.arriveBy, APIHeader.clock,
    ]
    /// Added to a request's timeout, so that the other node's own error arrives first.
    private static let slack = Duration.seconds(2)
    /// An upload takes as long as its client needs; the write timeout ends one that stalls.
    private static let uploadTimeout = Duration.seconds(7 * 86_400)

    private typealias Destination = (address: String, url: String)

    private let sessions = ForwardedSessions()
    private let router: RequestRouter
    /// The connections to other nodes.
    let client: APIClient

    init(service: any NodeService, configuration: HTTPServerConfiguration) {
        router = RequestRouter(service: service, sessions: sessions)
        var options = APIClientOptions(connectTimeout: .seconds(2), retryFor: .zero, connectionLimit: configuration.requestLimit)
        options.writeTimeout = .seconds(configuration.idleSeconds)
        client = APIClient(address: "", token: "", options: options, trust: ClientTrust(following: configuration.caFile))
    }

    func shutdown() async { await client.shutdown() }

    /// Nil if this node serves the request itself.
    func response(to request: APIRequest, _ route: APIRoute) async throws -> Response? {
        try await router.requireAdmission(of: request, route)
        guard let addresses = try await router.destinations(of: request, route) else { return nil }
        let target = try Self.target(of: request, route)
        let (address, reply): (String, HTTPClientResponse)
        do {
            (address, reply) = try await send(
                request, isUpload: route.method == .put && route.takes == .bytes, to: addresses.map { ($0, APIAddress.origin($0) + target) }
            )
        } catch let failure as FileFailure {
            guard await router.hasLostSession(of: request) else { throw failure }
            throw Self.sessionLost(try request.namedSession() ?? SessionID(0), request.request.method.rawValue)
        }
        var headers = HTTPFields()
        for (name, value) in reply.headers where !Self.hopHeaders.contains(name.lowercased()) {
            if let field = HTTPField.Name(name) { headers.append(HTTPField(name: field, value: value)) }
        }
        let status = HTTPResponse.Status(code: Int(reply.status.code))
        if route.name == "openSession", status == .created {
            let body = try await reply.body.collect(upTo: APILimits.requestBytes)
            let session = SessionID(try JSONParser.parse(Array(body.readableBytesView)).identifier("session"))
            sessions.add(session, at: ForwardedSessions.Holder(address: address))
            return Response(status: status, headers: headers, body: ResponseBody(byteBuffer: body))
        }
        if route.name == "closeSession", status == .noContent { sessions.remove(try request.sessionID()) }
        let length = reply.headers.first(name: "content-length").flatMap { Int($0) }
        let body = ResponseBody(contentLength: length) { writer in
            for try await piece in reply.body { try await writer.write(piece) }
            try await writer.finish(nil)
        }
        return Response(status: status, headers: headers, body: body)
    }

    func ownID() async -> NodeID { await router.identity().node }

    /// As `NodeService.submit`, for the operations connection. `node` is another node, if the client has named it as the session's. Nil
    /// if the session is on this node.
    func submit(
        _ operation: FileOperation, session: SessionID, on node: NodeID?, payload: ByteBuffer?, within: Duration, token: String,
        isSecure: Bool,
        then: @escaping @Sendable (FileAnswer) -> Void
    ) -> (@Sendable () -> Void)? {
        let holder = sessions.holder(of: session)
        guard holder != nil || node != nil else { return nil }
        let task = Task { [client, router] in
            do throws(FileFailure) {
                var address = try holder?.address(for: operation.name, isSecure: isSecure)
                if address == nil, let node {
                    address = try await router.addresses(ofNamed: node, operation.name, isSecure: isSecure).first
                }
                guard let address else { throw Self.sessionLost(session, operation.name) }
                var remote = client.sharingConnections(address: address, token: token)
                if holder == nil { remote.forwardingRegion = await router.identity().region.name }
                remote.sendsDeadlines = true
                then(.success(try await remote.perform(operation, session: session, payload: payload, within: within)))
            } catch {
                then(.failure(error))
            }
        }
        return { task.cancel() }
    }

    private static func sessionLost(_ session: SessionID, _ operation: String) -> FileFailure {
        FileFailure(
            .badHandle, operation: operation, object: "session \(session.rawValue)", cause: "the node that held it is down",
            hint: "open a new session", reason: .sessionEnded)
    }

    /// The request's path and query in a form that the HTTP client does not alter. It would drop a path that is not UTF-8.
    private static func target(of request: APIRequest, _ route: APIRoute) throws(FileFailure) -> String {
        func canonical(_ text: Substring) -> String { PercentCoding.encode(PercentCoding.decode(text) ?? Array(text.utf8)) }
        var path = route.path.replacing("{path*}", with: "")
        for (name, value) in request.parameters { path = path.replacing("{\(name)}", with: canonical(value)) }
        var query = request.query.filter { !$0.name.isEmpty }.map { "\(canonical($0.name))=\(canonical($0.value))" }
        if route.path.hasSuffix("{path*}") {
            query.insert("path_b64=" + PercentCoding.encode(Base64.encode(try request.filePath().bytes)), at: 0)
        }
        return query.isEmpty ? path : "\(path)?\(query.joined(separator: "&"))"
    }

    /// Uses the first destination that accepts a connection.
    private func send(_ request: APIRequest, isUpload: Bool, to destinations: [Destination]) async throws -> (String, HTTPClientResponse) {
        guard isUpload else {
            let document = min(try request.number("document_bytes") ?? 0, UInt64(APILimits.batchDocumentBytes))
            let body = try await request.body(limit: Int(APILimits.windowBytes) + Int(document))
            return try await send(
                request, body.readableBytes > 0 ? .bytes(body) : nil, destinations, within: request.within + Self.slack,
                deadline: .change(request.deadline))
        }
        let body = SharedBody(request.request.body, pauses: request.time.pauses)
        let length: HTTPClientRequest.Body.Length = request.declaredLength.map { .known(Int64($0)) } ?? .unknown
        do {
            let deadline = request.time.uploadDeadline.map { RelayDeadline.upload($0) } ?? .arrival(request.deadline)
            let within = request.time.uploadDeadline.map { $0 - ContinuousClock.now + Self.slack } ?? Self.uploadTimeout
            let (address, head) = try await send(request, .stream(body, length: length), destinations, within: within, deadline: deadline)
            // Closing the request's body would fail a response that is still unread.
            var reply = head
            reply.body = .bytes(try await head.body.collect(upTo: APILimits.replyBytes))
            await body.close()
            return (address, reply)
        } catch {
            await body.close()
            throw error
        }
    }

    private func send(
        _ request: APIRequest, _ body: HTTPClientRequest.Body?, _ destinations: [Destination], within: Duration, deadline: RelayDeadline
    ) async throws
        -> (String, HTTPClientResponse)
    {
        let method = request.request.method.rawValue
        var refusal: FileFailure?
        for (address, url) in destinations {
            var copy = HTTPClientRequest(url: url)
            copy.method = HTTPMethod(rawValue: method)
            copy.body = body
            for field in request.request.headers where !Self.hopHeaders.contains(field.name.canonicalName) {
                copy.headers.add(name: field.name.canonicalName, value: field.value)
            }
            let headers = request.request.headers
            if let client = (request.hops > 0 ? headers[.atollForwardedFor] : nil) ?? headers[.atollPeer] {
                copy.headers.add(name: HTTPField.Name.atollForwardedFor.canonicalName, value: client)
            }
            copy.headers.add(name: APIHeader.via, value: await router.identity().region.name)
            copy.headers.add(name: APIHeader.hops, value: String(request.hops + 1))
            do throws(FileFailure) {
                let remote = client.sharingConnections(address: address, token: "")
                if let reply = try await remote.relay(copy, within: within, deadline: deadline) { return (address, reply) }
            } catch {
                guard error.has(.tlsRefused) else { throw error }
                refusal = error
            }
        }
        if let refusal {
            throw FileFailure(
                .unavailable, operation: method, object: "node", cause: "cannot forward the request: \(refusal.cause)",
                hint: "replace that node's HTTPS certificate")
        }
        let isToNode = request.parameters["id"] == nil && request.parameters["session"] == nil
        let cause = isToNode ? "the node is not reachable" : "no node that holds the volume or the session is reachable"
        throw FileFailure(.unavailable, operation: method, object: "node", cause: cause, hint: "see `atoll status`")
    }
}
