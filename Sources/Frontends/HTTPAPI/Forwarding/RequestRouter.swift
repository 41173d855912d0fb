internal import APISchema
internal import Catalog
internal import FileAPI
internal import HTTPTypes
internal import Hummingbird
package import NodeAPI
package import Primitives
internal import Synchronization

/// Decides which node serves a request: the one that the client names, the one that holds its session, one with a replica of its
/// volume, or the leader of its file system.
final class RequestRouter: Sendable {
    /// One hop to the node that the client names, and one from there to a replica.
    private static let hopLimit = 2

    private let service: any NodeService
    private let sessions: ForwardedSessions
    /// Cached, because collecting the node's status takes longer with every file system.
    private let knownID = Mutex<NodeID?>(nil)

    init(service: any NodeService, sessions: ForwardedSessions) {
        self.service = service
        self.sessions = sessions
    }

    /// The HTTP addresses to try, best first. Nil if this node serves the request.
    func destinations(of request: APIRequest, _ route: APIRoute) async throws(FileFailure) -> [String]? {
        let isOfFilesystem = route.path.hasPrefix("/v1/filesystems/{id}/")
        guard isOfFilesystem || request.parameters["session"] != nil || route.followsNodeHeader, request.hops < Self.hopLimit else {
            return nil
        }
        if let text = request.request.headers[.atollNode] {
            guard let number = UInt64(text) else { throw JSON.invalid(APIHeader.node, "must be the id of a node") }
            if await ownID() != NodeID(number) { return try await addresses(of: [NodeID(number)], for: request) }
        }
        if let session = try request.namedSession() {
            guard let holder = sessions.holder(of: session) else { return nil }
            return [try holder.address(for: request.request.method.rawValue, isSecure: request.isSecure)]
        }
        guard isOfFilesystem, let id = try? request.filesystemID(), id.kind == .volume || route.prefersLeader, service.catalogFailure == nil
        else { return nil }
        let record = try await service.filesystem(id, request.request.method.rawValue)
        guard !record.plan.contains(await ownID()) else {
            return route.prefersLeader ? try await otherLeader(of: id, for: request) : nil
        }
        return try await addresses(of: record.plan.replicas.map(\.node), for: request)
    }

    /// Fails if the request arrived over TLS and none of the live nodes has an HTTPS listener.
    private func addresses(of nodes: [NodeID], for request: APIRequest) async throws(FileFailure) -> [String] {
        let members = await service.status().liveMembers(among: nodes)
        let addresses = members.compactMap { $0.apiAddress(httpsOnly: request.isSecure) }
        guard request.isSecure, addresses.isEmpty, !members.isEmpty else { return addresses }
        let records = await service.catalog().nodes.values
        let names: [String] = members.map { member in records.first { $0.id == member.id }?.name ?? "\(member.id)" }
        throw .needsHTTPS(request.request.method.rawValue, nodes: names)
    }

    /// The address of the file system's leader. Nil if this node leads, or knows no leader that is alive.
    private func otherLeader(of id: FilesystemID, for request: APIRequest) async throws(FileFailure) -> [String]? {
        let status = await service.status()
        guard let leader = status.groups.first(where: { $0.filesystem == id })?.leader, leader != status.node else { return nil }
        let found = try await addresses(of: [leader], for: request)
        return found.isEmpty ? nil : found
    }

    /// Whether the request's session was opened through this node, on a node that gossip has since declared dead. A client that sees only
    /// this node would otherwise wait for the session for ever.
    func hasLostSession(of request: APIRequest) async -> Bool {
        guard let session = try? request.namedSession(), let holder = sessions.holder(of: session) else { return false }
        let status = await service.status()
        return !status.liveMembers(among: status.members.map(\.id)).contains { $0.apiAddress(httpsOnly: false) == holder.address }
    }

    private func ownID() async -> NodeID {
        if let known = knownID.withLock({ $0 }) { return known }
        let id = await service.status().node
        knownID.withLock { $0 = id }
        return id
    }
}

extension NodeStatus {
    /// Nearest first. Nodes that gossip has declared dead are left out, and suspects come last.
    package func liveMembers(among nodes: [NodeID]) -> [NodeStatus.Member] {
        func rank(_ member: NodeStatus.Member) -> (Int, Int, Duration) {
            (member.status == "alive" ? 0 : 1, member.region == region ? 0 : 1, member.roundTrip ?? .seconds(1))
        }
        return members.filter { nodes.contains($0.id) && ["alive", "suspect"].contains($0.status) }
            .sorted { rank($0) < rank($1) }
    }
}

extension APIRequest {
    /// How often the request has been forwarded.
    var hops: Int { request.headers[.atollHops].flatMap { UInt8($0) }.map { Int($0) } ?? 0 }

    /// The session in the path or the query. Nil if there is none or it is malformed, which the route's handler reports.
    func namedSession() throws(FileFailure) -> SessionID? {
        let queried = try argument("session")
        let text = parameters["session"].map(String.init) ?? queried
        return text.flatMap { UInt64($0) }.map { SessionID($0) }
    }
}
