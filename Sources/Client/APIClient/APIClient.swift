internal import APISchema
internal import AsyncHTTPClient
internal import FileAPI
internal import NIOCore
internal import NIOHTTP1
internal import NIOSSL
package import Primitives

/// How a client behaves; the defaults suit a person at a terminal.
package struct APIClientOptions: Sendable {
    /// How long the node may take for one request. Default 30 s, range 1 ms to 10 min.
    package var timeout: Duration
    /// How long connecting may take. Default 3 s.
    package var connectTimeout: Duration
    /// How long requests that may be repeated are repeated while the answer is that it may succeed
    /// later. Default 10 s; zero to never repeat.
    package var retryFor: Duration
    /// Connections held at once; requests beyond that wait for one. Default 64.
    package var connectionLimit: Int
    /// When all calls have to be over: what is left until then takes the place of every bound that a call has
    /// of its own. Nil (default) for those bounds.
    package var end: ContinuousClock.Instant?
    /// Operations of sessions go over connections of their own, many at once on each, where the node has such
    /// (docs/formats/wire.md#operations-connection). Default no.
    package var streamsOperations = false
    /// How long sending a body may stall. Nil (default) for no limit.
    package var writeTimeout: Duration?

    package init(
        timeout: Duration = .seconds(30), connectTimeout: Duration = .seconds(3), retryFor: Duration = .seconds(10),
        connectionLimit: Int = 64, end: ContinuousClock.Instant? = nil
    ) {
        self.timeout = timeout
        self.connectTimeout = connectTimeout
        self.retryFor = retryFor
        self.connectionLimit = connectionLimit
        self.end = end
    }
}

/// A client of API v1 of one node. Every call is bounded, throws a `FileFailure`, and keeps the
/// connection for the next. Requests that change nothing, or that may take effect twice without
/// harm, are repeated with growing pauses while the node says `unavailable` or `overloaded`; others
/// are repeated only where the connection could not be made.
///
/// End it with `shutdown`.
package struct APIClient: Sendable {
    /// Such as `127.0.0.1:8080` or `https://10.0.1.10:7443` (`APIAddress`).
    package let address: String
    package let options: APIClientOptions
    let bearer: BearerToken
    let trust: ClientTrust
    let http: HTTPClient
    let operations: OperationConnections?
    let observer: (any CallObserver)?
    let watch: NodeWatch?
    let clocks: PeerClocks
    /// Whether each change carries its deadline, as it must when a node sends it for a client.
    package var sendsDeadlines = false
    /// The region of the node that sends requests for a client, so that the receiver can enforce a volume's regions.
    package var forwardingRegion: String?
    /// The node that serves all requests. With nil, that is the session's node, or else whichever answers at `address`.
    package internal(set) var node: NodeID?

    /// `observer` hears of every call. `watch` may end all calls of this client, and of its siblings for the same node.
    package init(
        address: String, token: String, options: APIClientOptions = APIClientOptions(), trust: ClientTrust = ClientTrust(),
        observer: (any CallObserver)? = nil, watch: NodeWatch? = nil
    ) {
        self.init(address: address, bearer: BearerToken(token), options: options, trust: trust, observer: observer, watch: watch)
    }

    private init(
        address: String, bearer: BearerToken, options: APIClientOptions, trust: ClientTrust, observer: (any CallObserver)?,
        watch: NodeWatch?
    ) {
        self.address = address
        self.bearer = bearer
        self.options = options
        self.trust = trust
        self.observer = observer
        self.watch = watch
        clocks = PeerClocks()
        var configuration = HTTPClient.Configuration()
        // The TLS handshake takes a second round trip.
        let connectTimeout = options.connectTimeout * (APIAddress.isSecure(address) ? 2 : 1)
        configuration.timeout.connect = .nanoseconds(connectTimeout.inNanoseconds)
        // Nothing moves for so long: the connection is dead. Above all that a node may take for one request.
        configuration.timeout.read = .milliseconds(APILimits.timeoutMillisecondsMaximum + 15_000)
        configuration.timeout.write = options.writeTimeout.map { .nanoseconds($0.inNanoseconds) }
        configuration.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit = options.connectionLimit
        configuration.connectionPool.idleTimeout = .seconds(60)
        configuration.connectionPool.retryConnectionEstablishment = false
        configuration.redirectConfiguration = .disallow
        configuration.httpVersion = .http1Only
        configuration.decompression = .disabled
        http = HTTPClient(eventLoopGroupProvider: .singleton, configuration: configuration)
        operations =
            options.streamsOperations
            ? OperationConnections(address: address, token: bearer, trust: trust, connectTimeout: options.connectTimeout) : nil
        watch?.add(self)
    }

    private init(address: String, token: String, sharing other: APIClient) {
        (self.address, options, http, operations, observer) = (address, other.options, other.http, nil, nil)
        (bearer, trust, clocks) = (BearerToken(token), other.trust, other.clocks)
        watch = nil
    }

    /// A client that uses this one's connection pool. It ends with this one and needs no `shutdown`.
    package func sharingConnections(address: String, token: String) -> APIClient {
        APIClient(address: address, token: token, sharing: self)
    }

    /// A client of another node of the cluster, with the same token and CAs.
    package func sibling(_ address: String, options: APIClientOptions) -> APIClient {
        let shared = address == self.address ? watch : nil
        var client = APIClient(address: address, bearer: bearer, options: options, trust: trust, observer: nil, watch: shared)
        if address == self.address { client.node = node }
        return client
    }

    package func shutdown() async {
        operations?.shutdown()
        try? await http.shutdown()
    }

    // MARK: Requests

    /// A request before it is sent.
    struct Call {
        var method: HTTPMethod
        var path: String
        /// Of what, for errors.
        var object: String
        var body: HTTPClientRequest.Body?
        var contentType = "application/json"
        /// May be sent again where it is not known whether it took effect.
        var isRepeatable: Bool
        var timeout: Duration?
        /// Until the head of the answer, where that is not `timeout`: an upload takes as long as it takes.
        var deadline: Duration?
        var headers: [(String, String)] = []

        init(_ method: HTTPMethod, _ path: String, object: String, isRepeatable: Bool? = nil) {
            self.method = method
            self.path = path
            self.object = object
            self.isRepeatable = isRepeatable ?? (method == .GET || method == .HEAD)
        }

        func with(json body: (inout JSONWriter) -> Void) -> Call {
            var writer = JSONWriter()
            body(&writer)
            var call = self
            call.body = .bytes(ByteBuffer(bytes: writer.bytes))
            return call
        }
    }

    func json(_ call: Call) async throws(FileFailure) -> JSON {
        let (response, body) = try await exchange(call)
        guard response.status != .noContent, body.readableBytes > 0 else { return .object([]) }
        return try parse(body, call)
    }

    func parse(_ body: ByteBuffer, _ call: Call) throws(FileFailure) -> JSON {
        do throws(JSONError) {
            return try JSONParser.parse(Array(body.readableBytesView))
        } catch {
            throw FileFailure(
                .ioError, operation: call.method.rawValue, object: call.object,
                cause: "invalid JSON in the response from \(address): \(error)")
        }
    }

    /// Sends, repeats where that is allowed, and collects the answer.
    func exchange(_ call: Call) async throws(FileFailure) -> (HTTPClientResponse, ByteBuffer) {
        let observed = observe(call)
        defer { observed.end() }
        return try await repeating(call.isRepeatable, observed) { () async throws(FileFailure) in
            let response = try await send(call)
            return (response, try await collect(response, call))
        }
    }

    /// As often as it takes, where that is allowed and there is time.
    func repeating<Answer>(_ isRepeatable: Bool, _ observed: ObservedCall, _ once: () async throws(FileFailure) -> Answer)
        async throws(FileFailure) -> Answer
    {
        let clock = ContinuousClock()
        let giveUp = min(clock.now + options.retryFor, options.end ?? clock.now + options.retryFor)
        var pause = Duration.milliseconds(20)
        while true {
            do throws(FileFailure) { return try await once() } catch let failed {
                guard failed.code.isRetryable, isRepeatable || failed.wasNotSent, failed.code != .wouldBlock, failed.code != .busy,
                    !failed.has(.tlsRefused), clock.now + pause < giveUp
                else { throw failed.withoutMark }
                observed.willRepeat(after: failed.withoutMark)
                do {
                    try await Task.sleep(for: pause)
                } catch {
                    throw FileFailure(.timedOut, operation: failed.operation, object: failed.object, cause: "cancelled")
                }
                pause = min(pause * 2, .seconds(1))
            }
        }
    }

    /// Sends once; an error status is thrown as its failure.
    func send(_ call: Call) async throws(FileFailure) -> HTTPClientResponse {
        try watch?.admit(call.object)
        var request = HTTPClientRequest(url: APIAddress.origin(address) + call.path)
        request.tlsConfiguration = try trust.configuration(for: address)
        request.method = call.method
        request.headers.add(name: "authorization", value: "Bearer \(token)")
        request.headers.add(name: APIHeader.featureLevel, value: String(Release.featureLevel))
        if call.method != .GET { request.headers.add(name: APIHeader.cancelOnClose, value: "true") }
        let timeout = bound(of: call)
        if timeout != APILimits.timeout {
            request.headers.add(name: APIHeader.timeout, value: "\(max(1, timeout.inNanoseconds / 1_000_000))")
        }
        if let body = call.body {
            request.headers.add(name: "content-type", value: call.contentType)
            request.body = body
        }
        if let node = NodeRoutes.node(forPath: call.path, at: address) ?? node {
            request.headers.add(name: APIHeader.node, value: String(node.rawValue))
        }
        if let forwardingRegion { request.headers.add(name: APIHeader.via, value: forwardingRegion) }
        for (name, value) in call.headers { request.headers.add(name: name, value: value) }
        let response: HTTPClientResponse
        do {
            // The node ends within `timeout`; the slack is for the way there and back.
            let left = options.end.map { $0 - ContinuousClock.now }
            response = try await execute(
                request, within: left ?? call.deadline ?? timeout + .seconds(5), deadline: sendsDeadlines ? .change(.now + timeout) : nil)
        } catch {
            throw await describeFailure(of: call, error)
        }
        guard (200..<300).contains(response.status.code) else {
            let body = try await collect(response, call)
            if let json = try? parse(body, call), let failure = FileFailure(json: json) { throw failure }
            let isGateway = (502...504).contains(response.status.code)
            let unknown = call.isRepeatable ? "" : "outcome unknown, so check before retrying; "
            throw FileFailure(
                response.status.code >= 500 ? .unavailable : .invalid, operation: call.method.rawValue, object: call.object,
                cause: "\(address) answered \(response.status.code) \(response.status.reasonPhrase)",
                hint: isGateway ? "\(unknown)a load balancer answers so if it has no node that is up, or its timeout is too short" : "")
        }
        return response
    }

    /// How long the node may take for a call. Of what is left until the end a little is kept, so that the node's
    /// own answer, which says what it waited for, is here in time.
    func bound(of call: Call) -> Duration { bound(call.timeout) }

    func bound(_ timeout: Duration?) -> Duration {
        timeForNode.map { min($0, .milliseconds(APILimits.timeoutMillisecondsMaximum)) } ?? timeout ?? options.timeout
    }

    /// Nil unless `options.end` is set.
    var timeForNode: Duration? {
        guard let end = options.end else { return nil }
        let left = max(end - .now, .milliseconds(2))
        return left - min(left / 4, .milliseconds(300))
    }

    func collect(_ response: HTTPClientResponse, _ call: Call) async throws(FileFailure) -> ByteBuffer {
        do {
            return try await response.body.collect(upTo: APILimits.replyBytes)
        } catch {
            throw FileFailure(error, call: call, address: address)
        }
    }
}
