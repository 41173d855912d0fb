import APIClient
import APISchema
import AsyncHTTPClient
import Catalog
import HTTPAPI
import HTTPTypes
import HummingbirdCore
import NIOCore
import NIOHTTP1
import NodeAPI
import Primitives
import S3Protocol
import Synchronization
import Transport

/// Relays requests for a volume that has no replica here, and small requests for a network file system in another region. The request
/// is unchanged, so the other node verifies the client's signature.
///
/// A request for a network file system goes to a voter, unless it is a copy or has over 1 MiB of content. If the voter declines it, or none
/// answers a probe, this node runs it over its peer links. A relayed change that does not arrive within 30 s is refused with 503.
final class S3Forwarder: Sendable {
    /// The bucket of a virtual-hosted request.
    static let virtualHostHeader = "x-amz-atoll-virtual-host"
    /// The status with which a primary region declines a relayed GET of more than one window.
    static let declined = 421
    private static let hopHeaders: Set<String> = ["connection", "keep-alive", "transfer-encoding", "host", APIHeader.clock]

    private let service: any NodeService
    private let node: NodeID
    private let region: RegionID
    private let requiresTLS: Bool
    private let client: APIClient
    private let shaper: LinkShaper
    /// Whether nodes in a primary region take relayed requests, and until when that answer is used.
    private let probes = Mutex<[NodeID: (accepts: Bool, until: ContinuousClock.Instant)]>([:])

    init(service: any NodeService, config: NodeConfig, shaper: LinkShaper) {
        (self.service, self.shaper) = (service, shaper)
        node = NodeID(config.node.id)
        region = RegionID(config.node.region)
        requiresTLS = config.s3?.tls == true
        var options = APIClientOptions(connectTimeout: .seconds(2), retryFor: .zero, connectionLimit: config.http.requestLimit)
        options.writeTimeout = Duration(S3Server.idleTimeout)
        let files = CertificateFiles(directory: config.tlsDirectory, dataDirectory: config.dataDirectory)
        let trust = ClientTrust(following: { files.authorityPath })
        client = APIClient(address: "", token: "", options: options, trust: trust)
    }

    func shutdown() async { await client.shutdown() }

    /// The response to a relayed change that the network has delayed. Its client may have given up, and changed the object since.
    static func refusal(of request: S3Request, id: String) -> Reply? {
        let now = WallTime.now().nanoseconds
        guard let text = request.header(APIHeader.arriveBy) else { return nil }
        guard let limit = Int64(text) else {
            return Reply(S3Error(.invalidArgument, "\(APIHeader.arriveBy) must be nanoseconds since 1970."), requestID: id)
        }
        guard limit <= now else { return nil }
        let message =
            "The request reached the serving node too late, and changed nothing. Retry it, and check that the nodes' clocks agree."
        var reply = Reply(S3Error(.serviceUnavailable, message), requestID: id)
        reply[APIHeader.clock] = String(now)
        return reply
    }

    /// The nodes that can serve all the buckets. Nil if this node can.
    func destinations(for buckets: [FilesystemRecord]) async throws -> [NodeID]? {
        for bucket in buckets { try bucket.requireAdmission(of: region, "use") }
        // The destination comes first. A copy on the server must not carry content out of its source's regions.
        if let source = buckets.dropFirst().first, !buckets[0].policy.scope.isWithin(source.policy.scope) {
            throw S3Error(.accessDenied, "The source is restricted to \(source.policy.scope.names), and the destination is not.")
        }
        let plans = buckets.filter { $0.kind == .volume }.map(\.plan)
        guard plans.contains(where: { !$0.contains(node) }) else {
            // In a region that is cut off, a neighbour may have commits that this node has missed.
            let ahead = buckets.count == 1 && !plans.isEmpty ? await service.substitutes(for: buckets[0].id) : []
            return ahead.isEmpty ? nil : ahead
        }
        let common = plans[0].replicas.map(\.node).filter { node in plans.allSatisfy { $0.contains(node) } }
        guard !common.isEmpty else {
            throw S3Error(.notImplemented, "No node has a replica of both volumes. Download the object and upload it.")
        }
        return common
    }

    func forward(_ request: S3Request, to nodes: [NodeID]) async throws -> Reply {
        let members = request.isForwarded ? [] : await service.status().liveMembers(among: nodes)
        let length = request.header("content-length").flatMap { Int64($0) }
        let hasBody = length != nil || request.header("transfer-encoding") != nil
        let shared = SharedBody(request.http.body, pauses: S3Responder.pauses)
        let body: HTTPClientRequest.Body? = hasBody ? .stream(shared, length: length.map { .known($0) } ?? .unknown) : nil
        do {
            for member in members {
                guard let reply = try await relay(request, body, to: member, within: .seconds(hasBody ? 86_400 : 120)) else { continue }
                await shared.close()
                return reply
            }
            throw S3Error(.serviceUnavailable, "No node with a replica of the volume is reachable on its S3 port.")
        } catch {
            await shared.close()
            throw error
        }
    }

    /// Runs a request in the primary region of its network file system, where its many steps cost no wide-area round trip. Returns nil
    /// if this node must run it. Large bodies stay on the links between nodes, which use several flows.
    func forwardToPrimary(_ request: inout S3Request, of bucket: FilesystemRecord) async throws -> Reply? {
        let isStreamed = request.header("transfer-encoding") != nil
        let declared = request.header(isStreamed ? "x-amz-decoded-content-length" : "content-length") ?? (isStreamed ? "" : "0")
        guard bucket.kind == .nfs, bucket.plan.home != shaper.region, !request.isForwarded, let size = Int(declared),
            size <= Tree.windowBytes
        else { return nil }
        // The framing of a chunked body comes on top of its declared size.
        let bytes: ByteBuffer
        do { bytes = try await request.http.collectBody(upTo: 2 * Tree.windowBytes) } catch {
            throw error as? S3Error ?? Payload.incomplete
        }
        let body: HTTPClientRequest.Body? = isStreamed ? .stream(request.http.body, length: .unknown) : size > 0 ? .bytes(bytes) : nil
        for member in await service.status().liveMembers(among: bucket.plan.voters.map(\.node)) where member.status == "alive" {
            if await acceptsRelays(member), let reply = try await relay(request, body, to: member, within: .seconds(120)) {
                return reply.status == Self.declined ? nil : reply
            }
        }
        return nil
    }

    /// False if the node's S3 port is closed or its certificate is refused.
    private func acceptsRelays(_ member: NodeStatus.Member) async -> Bool {
        if let known = probes.withLock({ $0[member.id] }), .now < known.until { return known.accepts }
        let response = try? await send(to: member, path: "/", within: .seconds(3)) { $0.method = .OPTIONS }
        let body = try? await response?.body.collect(upTo: 4_096)
        let accepts = body.flatMap { XML(parsing: Array(buffer: $0)) }?["Code"] == S3Error.Code.badRequest.name
        probes.withLock { $0[member.id] = (accepts, .now + .seconds(30)) }
        return accepts
    }

    /// Nil if the request was not sent. In a local cluster, it is subject to the delay and the partitions of the link.
    private func send(to member: NodeStatus.Member, path: String, within limit: Duration, _ fill: (inout HTTPClientRequest) -> Void)
        async throws -> HTTPClientResponse?
    {
        guard let address = member.endpoints.first(where: { $0.name == "s3" })?.address,
            let delays = shaper.delays(to: LinkEnd(node: member.id, region: member.region))
        else { return nil }
        let acceptsTLS = await service.catalog().nodes[member.id]?.endpoints.contains { $0.key == S3Settings.tlsEndpointKey } == true
        let scheme = requiresTLS || acceptsTLS ? "https://" : "http://"
        var request = HTTPClientRequest(url: scheme + address + path)
        fill(&request)
        let deadline = RelayDeadline.arrival(.now + Tree.timeout)
        try S3Responder.pauses?.check("relay", "request")
        if delays.out > .zero { try await Task.sleep(for: delays.out) }
        let remote = client.sharingConnections(address: scheme + address, token: "")
        let response = try await remote.relay(request, within: limit, deadline: deadline)
        if delays.back > .zero { try await Task.sleep(for: delays.back) }
        return response
    }

    private func relay(_ request: S3Request, _ body: HTTPClientRequest.Body?, to member: NodeStatus.Member, within limit: Duration)
        async throws -> Reply?
    {
        let response = try await send(to: member, path: request.http.head.path ?? "/", within: limit) { copy in
            (copy.method, copy.body) = (HTTPMethod(rawValue: request.http.method.rawValue), body)
            copy.headers = ["host": request.header("host") ?? "", APIHeader.hops: "1"]
            for field in request.http.headers where !Self.hopHeaders.contains(field.name.canonicalName) {
                copy.headers.add(name: field.name.canonicalName, value: field.text)
            }
            if let client = request.address { copy.headers.replaceOrAdd(name: S3Audit.forwardedForHeader, value: client) }
            if let bucket = request.virtualHost { copy.headers.replaceOrAdd(name: Self.virtualHostHeader, value: bucket) }
        }
        guard let response else { return nil }
        var reply = Reply(status: Int(response.status.code))
        // The CORS policy is that of the node that the browser called.
        for (name, value) in response.headers
        where !Self.hopHeaders.contains(name.lowercased()) && !name.lowercased().hasPrefix("access-control-") {
            reply[name] = value
        }
        if request.http.method == .get {
            reply.stream = { emit in for try await piece in response.body { try await emit(piece) } }
        } else {
            reply.body = try await response.body.collect(upTo: 16 << 20)
        }
        return reply
    }
}
