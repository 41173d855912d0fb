internal import APISchema
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import Logging
internal import NIOCore
internal import NodeAPI
internal import Primitives

/// Matches, bounds and authenticates a request, calls its handler, and turns every error into JSON.
struct APIResponder: Sendable {
    /// The routes that act on replicas or chunks without a session or a change of the catalog, which the node's core would refuse.
    private static let needFilesystems: Set<String> = ["startCollection", "checkReplicas", "recoverGroups"]

    private let service: any NodeService
    private let table: RouteTable
    private let authenticator: Authenticator
    private let configuration: HTTPServerConfiguration
    private let load: RequestLoad
    /// Watches wait for long, so they have a limit of their own and cannot crowd out other requests.
    private let watches: RequestLoad
    private let metrics = HTTPMetrics()
    private let logger: Logger
    private let cookie: LoginCookie
    private let dashboard: DashboardResponder
    /// For connections that carry operations alone.
    let operations: OperationsGate
    let forwarder: RequestForwarder

    init(service: any NodeService, configuration: HTTPServerConfiguration, logger: Logger) {
        authenticator = Authenticator(service: service, adminTokens: configuration.adminTokens)
        self.service = service
        self.configuration = configuration
        self.logger = logger
        load = RequestLoad(limit: configuration.requestLimit)
        watches = RequestLoad(limit: configuration.requestLimit)
        forwarder = RequestForwarder(service: service, configuration: configuration)
        let clientLevels = ClientLevels()
        operations = OperationsGate(
            service: service, forwarder: forwarder, authenticator: authenticator, load: load, clientLevels: clientLevels,
            idleSeconds: configuration.idleSeconds,
            reads: service.chunks.map {
                DirectReadServer(ReadPermits(service: service, chunks: $0, adminTokens: configuration.adminTokens))
            })
        cookie = LoginCookie(adminTokens: configuration.adminTokens)
        let links = LoginLinks()
        dashboard = DashboardResponder(
            service: service, authenticator: authenticator, cookie: cookie, links: links, connections: forwarder.client,
            assetDirectory: configuration.dashboardAssets)
        var routes = LoginRoutes(authenticator: authenticator, cookie: cookie, links: links, forwarder: forwarder).all
        routes +=
            SurveyRoutes(service: service, configuration: configuration, authenticator: authenticator, connections: forwarder.client).all
        routes += MonitoringRoutes(service: service, http: metrics).all
        routes += CertificateRoutes(service: service).all
        routes += FaultRoutes(service: service, injector: configuration.faults).all
        routes.append(ProbeRoute(service: service, connections: forwarder.client).route)
        let api = APIRoutes(clientLevels: clientLevels, service: service, configuration: configuration, forwarder: forwarder)
        table = RouteTable(api.all(with: routes))
        metrics.register(table)
    }

    /// An answer to HEAD has no content, whatever it says (RFC 9110 §9.3.2): bytes after its head would be taken
    /// for the beginning of the connection's next answer.
    func respond(to request: Request) async throws -> Response {
        let audit = RequestAudit(request, service: service)
        let staleReads = StaleReads()
        var response: Response
        do {
            response = try await StaleReads.$current.withValue(staleReads) {
                try await RequestAudit.$current.withValue(audit) { try await answer(to: request) }
            }
        } catch {
            await audit.finish(status: nil, error: "the connection broke")
            throw error
        }
        if staleReads.hasOccurred { response.headers[.atollMayBeStale] = "true" }
        await audit.finish(status: response.status.code, error: response.headers[.atollError])
        metrics.count(response, to: request)
        if request.headers.contains(.cookie), !response.headers.contains(.contentSecurityPolicy) { BrowserPolicy.protectData(&response) }
        return request.method == .head ? response.createHeadResponse() : response
    }

    private func answer(to request: Request) async throws -> Response {
        let load = (request.head.path ?? "").prefix { $0 != "?" }.hasSuffix("/watch") ? watches : load
        let mayCome = load.begin()
        defer { load.end() }
        // Health and metrics answer while everything else is too much.
        guard mayCome || !(request.head.path ?? "").hasPrefix("/v1/") else { return .failure(load.refusal(of: request.method.rawValue)) }
        do {
            return try await handle(request)
        } catch let failure as FileFailure {
            if failure.httpStatus >= 500 { logger.debug("request failed", metadata: ["error": "\(failure)"]) }
            return .failure(failure)
        } catch is CancellationError {
            return .failure(
                FileFailure(
                    .unavailable, operation: request.method.rawValue, object: "API", cause: "the node is stopping", hint: "try another node"
                ))
        } catch let error as NIOTooManyBytesError {
            return .failure(
                FileFailure(.invalid, operation: request.method.rawValue, object: "request", cause: "\(error)"),
                status: 413)
        }
        // Anything else is a broken connection: let it break.
    }

    private func handle(_ request: Request) async throws -> Response {
        let target = request.head.path ?? "/"
        guard target.utf8.count <= 32 << 10 else {
            return .failure(FileFailure(.invalid, operation: "GET", object: "URL", cause: "it is over 32 KiB"), status: 414)
        }
        let parts = target.split(separator: "?", maxSplits: 1, omittingEmptySubsequences: false)
        let path = parts[0]
        let query = Self.query(parts.count > 1 ? parts[1] : "")
        switch table.match(request.method, path: path) {
        case .none:
            if let page = try await dashboard.response(to: request, path: path, query: query) { return page }
            throw FileFailure(
                .notFound, operation: request.method.rawValue, object: String(path.prefix(200)), cause: "there is no such route",
                hint: FileFailure.ReleasedText.seeSchema, reason: .malformedRequest)
        case .otherMethods(let methods):
            let failure = FileFailure(
                .notSupported, operation: request.method.rawValue, object: String(path.prefix(200)),
                cause: "this route accepts \(methods.joined(separator: ", "))", hint: FileFailure.ReleasedText.seeSchema,
                reason: .malformedRequest)
            var response = Response.failure(failure, status: 405)
            response.headers[.allow] = methods.joined(separator: ", ")
            return response
        case .found(let route, let parameters):
            let started = ContinuousClock.now
            defer { route.latency.record(ContinuousClock.now - started) }
            let admitted = Result { route.access == .open ? request : try withCookieAsBearer(request) }
            var principal: Principal?
            if let request = try? admitted.get() { principal = await admit(request, to: route) }
            await RequestAudit.current?.matched(route, parameters, by: principal)
            let request = try admitted.get()
            guard let principal else { return Self.unauthorized(request) }
            if route.access == .admin, !principal.isAdmin {
                throw Principal.denied(request.method.rawValue, String(path.prefix(200)), hint: "use an admin token")
            }
            try ClientLevels.requireSupported(request.headers)
            if Self.needFilesystems.contains(route.name), let refusal = await service.refusalBelowFloor(route.name) { throw refusal }
            let time = try RequestTime(of: request, arrivedAt: started)
            if let refusal = time.refusal(of: request.method.rawValue) { return refusal }
            if request.method != .get, request.method != .head { try time.pauses.admit(request.method.rawValue) }
            let matched = APIRequest(request: request, principal: principal, parameters: parameters, query: query, time: time)
            return try await forwarder.serve(matched, route, on: service, audit: RequestAudit.current)
        }
    }

    /// Replaces a login cookie by the token in it, so that handlers and other nodes see an ordinary request.
    private func withCookieAsBearer(_ request: Request) throws(FileFailure) -> Request {
        guard request.headers[.authorization] == nil, let login = cookie.login(in: request.headers, now: .now()) else { return request }
        try BrowserPolicy.requireOwnOrigin(request)
        var head = request.head
        head.headerFields[.authorization] = "Bearer \(login.token)"
        head.headerFields[.atollLoginExpiry] = String(login.expiry.nanoseconds)
        head.headerFields[.cookie] = nil
        return Request(head: head, body: request.body)
    }

    private func admit(_ request: Request, to route: APIRoute) async -> Principal? {
        switch route.access {
        case .open: .anyone
        case .openIf(let isOpen): isOpen(configuration) ? .anyone : await authenticator.principal(of: request)
        case .token, .admin: await authenticator.principal(of: request)
        }
    }

    private static func unauthorized(_ request: Request) -> Response {
        let failure = FileFailure(
            .permissionDenied, operation: request.method.rawValue, object: FileFailure.ReleasedText.api,
            cause: request.headers[.authorization] == nil ? "no token was sent" : "the token is not valid here",
            hint: "send the header \"Authorization: Bearer TOKEN\" with a token of this cluster", reason: .tokenRejected)
        var response = Response.failure(failure, status: 401)
        response.headers[.wwwAuthenticate] = "Bearer"
        return response
    }

    private static func query(_ text: Substring) -> [(name: Substring, value: Substring)] {
        text.split(separator: "&", maxSplits: 64).map { pair in
            guard let equals = pair.firstIndex(of: "=") else { return (pair, "") }
            return (pair[..<equals], pair[pair.index(after: equals)...])
        }
    }
}
