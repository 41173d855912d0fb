internal import APIClient
internal import APISchema
internal import Catalog
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import NodeAPI
internal import Primitives

/// `POST /v1/probe`: runs a `LocalProbe` on one node of each region. Each node times itself, so the hop to it is not counted.
struct ProbeRoute: Sendable {
    private static let longest = Duration.seconds(10)
    /// Added to the timeout, so that the other node's own result arrives first.
    private static let slack = Duration.milliseconds(1_500)

    let service: any NodeService
    let connections: APIClient

    var route: APIRoute {
        APIRoute(
            method: .post, path: "/v1/probe", name: "probe",
            about: "Times a read of /sample and a 1 KiB write on an ephemeral file system, from one node of each region.", takes: .json,
            takesSchema: "ProbeRequest", givesSchema: "Probe"
        ) { try await probe($0) }
    }

    private func probe(_ request: APIRequest) async throws -> Response {
        let json = try await request.json(knownFields: ["filesystem", "local"])
        guard let id = FilesystemID(try json.string("filesystem")) else { throw JSON.invalid("filesystem", "must be a file system id") }
        let record = try await service.filesystem(id, "probe")
        guard request.principal.allows(record, write: true) else { throw Principal.denied("probe", id.description) }
        guard record.owner != nil else { throw JSON.invalid("filesystem", "must be ephemeral, because the probe writes to it") }
        let timeout = min(request.within, Self.longest)
        let local = LocalProbe(service: service, filesystem: id, status: await service.status(), deadline: .now + timeout)
        let peers = Peers(connections: connections, for: request)
        let samples = try json.bool("local") ? [await local.run()] : await everyRegion(record, local, peers, timeout)
        return .json { writer in writer.object { $0.field("samples", samples) } }
    }

    private func everyRegion(_ record: FilesystemRecord, _ local: LocalProbe, _ peers: Peers, _ timeout: Duration) async -> [ProbeSample] {
        let nodes = await service.catalog().nodes.values.filter { $0.state != .removed }
        let regions: [RegionID] = nodes.reduce(into: []) { if !$0.contains($1.region) { $0.append($1.region) } }
        let samples = await withTaskGroup(of: ProbeSample.self) { group in
            for region in regions {
                let member = Self.prober(in: region, record, local.status, peers)
                group.addTask {
                    if member?.id == local.status.node { return await local.run() }
                    var cause = "no node of \(region.name) responded"
                    if let member, peers.skips(member) {
                        let name: String = nodes.first { $0.id == member.id }?.name ?? "\(member.id)"
                        cause = "node \(name) has no HTTPS listener"
                    }
                    let missing = ProbeSample.Outcome.failed(cause: cause)
                    let fallback = ProbeSample(region: region, node: nil, read: missing, write: missing)
                    guard let member else { return fallback }
                    let sample = await peers.call(member, within: timeout + Self.slack) { try await $0.probe(record.id, within: timeout) }
                    return sample ?? fallback
                }
            }
            return await group.reduce(into: [ProbeSample]()) { $0.append($1) }
        }
        return regions.flatMap { region in samples.filter { $0.region == region } }
    }

    /// A live node with a replica, if there is one. A dead node is tried too: a simulated partition leaves its HTTP port reachable.
    private static func prober(in region: RegionID, _ record: FilesystemRecord, _ status: NodeStatus, _ peers: Peers) -> NodeStatus.Member?
    {
        func rank(_ member: NodeStatus.Member) -> (Int, Int, Int, NodeID) {
            (peers.skips(member) ? 1 : 0, member.status == "alive" ? 0 : 1, record.plan.contains(member.id) ? 0 : 1, member.id)
        }
        return status.members.filter { $0.region == region }.min { rank($0) < rank($1) }
    }
}
