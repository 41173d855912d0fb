internal import APIClient
internal import APISchema
internal import Catalog
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import NIOCore
internal import NodeAPI
internal import Primitives

/// The routes that report on the whole cluster. They need no majority.
struct SurveyRoutes: Sendable {
    private static let eventInterval = Duration.seconds(1)
    /// A stream ends after this time, so that its client's login is checked again.
    private static let streamLifetime = Duration.seconds(300)
    private static let streamLimit = 64

    let service: any NodeService
    let configuration: HTTPServerConfiguration
    let authenticator: Authenticator
    let connections: APIClient
    private let streams = RequestLoad(limit: streamLimit)

    init(service: any NodeService, configuration: HTTPServerConfiguration, authenticator: Authenticator, connections: APIClient) {
        self.service = service
        self.configuration = configuration
        self.authenticator = authenticator
        self.connections = connections
    }

    var all: [APIRoute] {
        [
            APIRoute(
                method: .get, path: "/v1/cluster", name: "getCluster",
                about: "Regions, nodes, leaders and problems of the whole cluster, as this node sees them.", givesSchema: "Cluster"
            ) { .json(await report(peers($0), $0.principal)) },
            APIRoute(
                method: .get, path: "/v1/usage", name: "getUsage",
                about: "Size, leader and replicas of the file systems that the token may see.",
                query: [.init(name: "ids", type: "string", about: "only these comma-separated ids; unknown ones are omitted")],
                givesSchema: "Usage"
            ) { try await usage($0) },
            APIRoute(
                method: .get, path: "/v1/events", name: "getEvents",
                about: "Server-sent events: `cluster`, with the body of /v1/cluster, about once a second; `reconnect` ends the stream.",
                gives: .events
            ) { try events($0) },
        ]
    }

    private func peers(_ request: APIRequest) -> Peers { Peers(connections: connections, for: request) }

    private func report(_ peers: Peers, _ principal: Principal) async -> ClusterReport {
        let survey = await ClusterSurvey.collect(service, peers, principal)
        return ClusterReport(survey: survey, places: configuration.regionPlaces(), faults: configuration.faults?.active())
    }

    private func usage(_ request: APIRequest) async throws -> Response {
        let ids = try request.argument("ids").map { Set($0.split(separator: ",").compactMap { FilesystemID(String($0)) }) }
        let survey = await ClusterSurvey.collect(service, peers(request), request.principal)
        return .json(UsageReport(survey: survey, filesystems: survey.filesystems.filter { ids?.contains($0.id) ?? true }))
    }

    private func events(_ request: APIRequest) throws(FileFailure) -> Response {
        // The count is held by the body, which may never run.
        let isAdmitted = streams.begin()
        streams.end()
        guard isAdmitted else { throw streams.refusal(of: "GET") }
        let others = peers(request)
        let body = ResponseBody { writer in
            let isAdmitted = streams.begin()
            defer { streams.end() }
            if isAdmitted { try await stream(others, to: &writer) }
            try await writer.finish(nil)
        }
        return Response(status: .ok, headers: [.contentType: "text/event-stream", .cacheControl: "no-store"], body: body)
    }

    /// Ends early when the token is revoked or the node begins to stop.
    private func stream(_ peers: Peers, to writer: inout any ResponseBodyWriter) async throws {
        let end = ContinuousClock.now + Self.streamLifetime
        while ContinuousClock.now < end {
            guard let principal = await authenticator.principal(token: peers.token) else { return }
            let report = await report(peers, principal)
            guard report.survey.status.state != "draining" else { return }
            try await writer.write(ByteBuffer(string: "event: cluster\ndata: \(JSONWriter.text(report.write))\n\n"))
            try await Task.sleep(for: Self.eventInterval)
        }
        try await writer.write(ByteBuffer(string: "event: reconnect\ndata: {}\n\n"))
    }
}
