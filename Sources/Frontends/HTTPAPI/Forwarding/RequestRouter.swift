internal import APISchema
internal import Catalog
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
package import NodeAPI
package import Primitives
internal import Synchronization

/// Decides which node serves a request: the one that the client names, the one that holds its session, one with a replica of its
/// volume, or the leader of its file system.
final class RequestRouter: Sendable {
    /// One hop to the node that the client names, and one from there to a replica.
    private static let hopLimit = 2

    /// Routes that any node answers without a replica.
    private static let localRoutes: Set<Substring> = ["regions", "cache", "followers"]
    /// Routes that carry no names or content, so that a volume can be managed from outside its regions.
    private static let managementRoutes = localRoutes.union(["usage", "space", "quota", "retention", "prune", "clones", "content"])

    private let service: any NodeService
    private let sessions: ForwardedSessions
    /// Cached, because collecting the node's status takes longer with every file system.
    private let knownID = Mutex<(node: NodeID, region: RegionID)?>(nil)
    /// Likewise, for the many requests that a load balancer sends to another node than their session's.
    private let recentlyLive = Mutex<(members: [NodeStatus.Member], until: ContinuousClock.Instant)>(([], .now))

    init(service: any NodeService, sessions: ForwardedSessions) {
        self.service = service
        self.sessions = sessions
    }

    /// Refuses a request for a restricted volume if this node, or one that has forwarded it, is outside its regions.
    func requireAdmission(of request: APIRequest, _ route: APIRoute) async throws(FileFailure) {
        var regions = request.request.headers[values: .atollVia].map { RegionID($0) }
        var id: FilesystemID?
        if !regions.isEmpty, let session = try request.namedSession() { id = await service.filesystem(ofSession: session) }
        if id == nil, let name = route.filesystemRoute, !Self.managementRoutes.contains(name) {
            id = try? request.filesystemID()
            regions.append(await identity().region)
        }
        guard let id, id.kind == .volume, service.catalogFailure == nil else { return }
        let method = request.request.method.rawValue
        // The route reports a volume that does not exist.
        let catalog = await service.catalog { $0.filesystems[id].map { regions.allSatisfy($0.policy.scope.admits) } ?? false }
        guard let record = catalog.filesystems[id], let outside = regions.first(where: { !record.policy.scope.admits($0) }) else { return }
        if regions.allSatisfy(record.policy.scope.mayHold), await isStuck(record) { return }
        guard request.principal.allows(record, write: false) else { throw Principal.denied(method, id.description) }
        try record.requireAdmission(of: outside, method)
    }

    /// The HTTP addresses to try, best first. Nil if this node serves the request.
    func destinations(of request: APIRequest, _ route: APIRoute) async throws(FileFailure) -> [String]? {
        let isOfFilesystem = route.filesystemRoute.map { !Self.localRoutes.contains($0) } ?? false
        guard request.hops < Self.hopLimit else { return nil }
        if route.access != .open || route.followsNodeHeader, let node = try request.namedNode(), await ownID() != node {
            return try await addresses(ofNamed: node, request.request.method.rawValue, isSecure: request.isSecure)
        }
        guard isOfFilesystem || request.parameters["session"] != nil else { return nil }
        if let session = try request.namedSession() {
            guard let holder = sessions.holder(of: session) else { return nil }
            return [try holder.address(for: request.request.method.rawValue, isSecure: request.isSecure)]
        }
        guard isOfFilesystem, let id = try? request.filesystemID(), id.kind == .volume || route.prefersLeader || route.needsReplica,
            service.catalogFailure == nil
        else { return nil }
        let record = try await service.filesystem(id, request.request.method.rawValue)
        guard !record.plan.contains(await ownID()) else {
            return route.prefersLeader ? try await otherLeader(of: id, for: request) : try await substitutes(for: id, request)
        }
        guard record.policy.scope.isChanging, await isStuck(record) else {
            return try await addresses(of: record.plan.replicas.map(\.node), for: request)
        }
        // The replicas that the plan has dropped still serve. Only their own nodes know of them.
        let status = await service.status()
        guard !status.groups.contains(where: { $0.id == record.group }) else { return nil }
        let former = status.members.filter { $0.id != status.node && record.policy.scope.former.contains($0.region) }.map(\.id)
        return try await addresses(of: record.plan.replicas.map(\.node) + former, for: request)
    }

    private func isStuck(_ record: FilesystemRecord) async -> Bool {
        let live = await service.status().liveMembers(among: record.plan.voters.map(\.node)).map(\.id)
        return record.isRegionChangeStuck(isUp: live.contains)
    }

    /// The address of a node that a client has named; none if that node is down.
    func addresses(ofNamed node: NodeID, _ operation: String, isSecure: Bool) async throws(FileFailure) -> [String] {
        var live = recentlyLive.withLock { $0.until > .now ? $0.members.filter { $0.id == node } : [] }
        if live.isEmpty {
            let status = await service.status()
            let members = status.liveMembers(among: status.members.map(\.id))
            recentlyLive.withLock { $0 = (members, .now + .seconds(1)) }
            live = members.filter { $0.id == node }
        }
        return try await addresses(of: live, operation, isSecure: isSecure)
    }

    private func addresses(of nodes: [NodeID], for request: APIRequest) async throws(FileFailure) -> [String] {
        try await addresses(of: service.status().liveMembers(among: nodes), request.request.method.rawValue, isSecure: request.isSecure)
    }

    /// Fails if the request arrived over TLS and none of the members has an HTTPS listener.
    private func addresses(of members: [NodeStatus.Member], _ operation: String, isSecure: Bool) async throws(FileFailure) -> [String] {
        let addresses = members.compactMap { $0.apiAddress(httpsOnly: isSecure) }
        guard isSecure, addresses.isEmpty, !members.isEmpty else { return addresses }
        let records = await service.catalog().nodes.values
        let names: [String] = members.map { member in records.first { $0.id == member.id }?.name ?? "\(member.id)" }
        throw .needsHTTPS(operation, nodes: names)
    }

    /// The address of the file system's leader. Nil if this node leads, or knows no leader that is alive.
    private func otherLeader(of id: FilesystemID, for request: APIRequest) async throws(FileFailure) -> [String]? {
        let status = await service.status()
        guard let leader = status.groups.first(where: { $0.filesystem == id })?.leader, leader != status.node else { return nil }
        let found = try await addresses(of: [leader], for: request)
        return found.isEmpty ? nil : found
    }

    /// Nil unless this node's replica cannot catch up, and another can serve instead.
    private func substitutes(for id: FilesystemID, _ request: APIRequest) async throws(FileFailure) -> [String]? {
        let nodes = request.request.headers[.atollNode] == nil ? await service.substitutes(for: id) : []
        let found = nodes.isEmpty ? [] : try await addresses(of: nodes, for: request)
        return found.isEmpty ? nil : found
    }

    /// Whether the request's session is on another node, which gossip has declared dead. A client that sees only this node, or only a load
    /// balancer, would otherwise wait for the session for ever.
    func hasLostSession(of request: APIRequest) async -> Bool {
        guard let session = try? request.namedSession() else { return false }
        let status = await service.status()
        if let node = try? request.namedNode(), node != status.node {
            // A node that has just started may not have heard of the other yet.
            return status.members.contains { $0.id == node } && status.liveMembers(among: [node]).isEmpty
        }
        guard let holder = sessions.holder(of: session) else { return false }
        return !status.liveMembers(among: status.members.map(\.id)).contains { $0.apiAddress(httpsOnly: false) == holder.address }
    }

    private func ownID() async -> NodeID { await identity().node }

    func identity() async -> (node: NodeID, region: RegionID) {
        if let known = knownID.withLock({ $0 }) { return known }
        let status = await service.status()
        knownID.withLock { $0 = (status.node, status.region) }
        return (status.node, status.region)
    }
}

extension APIRoute {
    /// The segment after `/v1/filesystems/{id}/`.
    fileprivate var filesystemRoute: Substring? {
        let prefix = "/v1/filesystems/{id}/"
        return path.hasPrefix(prefix) ? path.dropFirst(prefix.count).prefix { $0 != "/" } : nil
    }
}

extension NodeStatus {
    /// Nearest first. Nodes that gossip has declared dead are left out, and suspects come last.
    package func liveMembers(among nodes: [NodeID]) -> [NodeStatus.Member] {
        func rank(_ member: NodeStatus.Member) -> (Int, Int, Int, Duration) {
            let slowness = slowNodes.contains(member.id) ? 1 : 0
            return (member.status == "alive" ? 0 : 1, member.region == region ? 0 : 1, slowness, member.roundTrip ?? .seconds(1))
        }
        return members.filter { nodes.contains($0.id) && ["alive", "suspect"].contains($0.status) }
            .sorted { rank($0) < rank($1) }
    }
}

extension APIRequest {
    /// How often the request has been forwarded.
    var hops: Int { request.headers[.atollHops].flatMap { UInt8($0) }.map { Int($0) } ?? 0 }

    func namedNode() throws(FileFailure) -> NodeID? {
        guard let text = request.headers[.atollNode] else { return nil }
        guard let number = UInt64(text) else { throw JSON.invalid(APIHeader.node, "must be the id of a node") }
        return NodeID(number)
    }

    /// The session in the path or the query. Nil if there is none or it is malformed, which the route's handler reports.
    func namedSession() throws(FileFailure) -> SessionID? {
        let queried = try argument("session")
        let text = parameters["session"].map(String.init) ?? queried
        return text.flatMap { UInt64($0) }.map { SessionID($0) }
    }
}
