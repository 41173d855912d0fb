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
import Transport

/// Relays requests for a volume that has no replica here. The request is unchanged, so the other node verifies the client's signature.
struct S3Forwarder: Sendable {
    private static let hopHeaders: Set<String> = ["connection", "keep-alive", "transfer-encoding", "host"]

    private let service: any NodeService
    private let node: NodeID
    private let scheme: String
    private let client: APIClient

    init(service: any NodeService, config: NodeConfig) {
        self.service = service
        node = NodeID(config.node.id)
        scheme = config.s3?.tls == true ? "https://" : "http://"
        var options = APIClientOptions(connectTimeout: .seconds(2), retryFor: .zero, connectionLimit: config.http.requestLimit)
        options.writeTimeout = Duration(S3Server.idleTimeout)
        let trust = ClientTrust(caFile: "\(config.tlsDirectory)/\(TLSIdentity.authorityFile)")
        client = APIClient(address: "", token: "", options: options, trust: trust)
    }

    func shutdown() async { await client.shutdown() }

    /// The nodes that can serve all the buckets. Nil if this node can.
    func destinations(for buckets: [FilesystemRecord]) throws -> [NodeID]? {
        let plans = buckets.filter { $0.kind == .volume }.map(\.plan)
        guard plans.contains(where: { !$0.contains(node) }) else { return nil }
        let common = plans[0].replicas.map(\.node).filter { node in plans.allSatisfy { $0.contains(node) } }
        guard !common.isEmpty else {
            throw S3Error(.notImplemented, "No node has a replica of both volumes. Download the object and upload it.")
        }
        return common
    }

    func forward(_ request: S3Request, to nodes: [NodeID]) async throws -> Reply {
        let members = request.header(APIHeader.hops) == nil ? await service.status().liveMembers(among: nodes) : []
        let origins = members.compactMap { $0.endpoints.first { $0.name == "s3" } }.map { scheme + $0.address }
        let body = SharedBody(request.http.body)
        do {
            let reply = try await relay(request, body, to: origins)
            await body.close()
            return reply
        } catch {
            await body.close()
            throw error
        }
    }

    private func relay(_ request: S3Request, _ body: SharedBody, to origins: [String]) async throws -> Reply {
        let length = request.header("content-length").flatMap { Int64($0) }
        let hasBody = length != nil || request.header("transfer-encoding") != nil
        for origin in origins {
            var copy = HTTPClientRequest(url: origin + (request.http.head.path ?? "/"))
            copy.method = HTTPMethod(rawValue: request.http.method.rawValue)
            if hasBody { copy.body = .stream(body, length: length.map { .known($0) } ?? .unknown) }
            copy.headers = ["host": request.header("host") ?? "", APIHeader.hops: "1"]
            for field in request.http.headers where !Self.hopHeaders.contains(field.name.canonicalName) {
                copy.headers.add(name: field.name.canonicalName, value: field.text)
            }
            let limit = Duration.seconds(hasBody ? 86_400 : 120)
            guard let response = try await client.sharingConnections(address: origin, token: "").relay(copy, within: limit) else {
                continue
            }
            var reply = Reply(status: Int(response.status.code))
            for (name, value) in response.headers where !Self.hopHeaders.contains(name.lowercased()) { reply[name] = value }
            if request.http.method == .get {
                reply.stream = { emit in for try await piece in response.body { try await emit(piece) } }
            } else {
                reply.body = try await response.body.collect(upTo: 16 << 20)
            }
            return reply
        }
        throw S3Error(.serviceUnavailable, "No node with a replica of the volume is reachable on its S3 port.")
    }
}
