internal import APIClient
internal import NodeAPI
internal import Primitives

/// Calls the HTTP API of other nodes with the token of the request that is being served.
struct Peers: Sendable {
    let connections: APIClient
    let token: String
    /// Whether the token arrived over TLS. Members without an HTTPS listener are then not called.
    let isSecure: Bool

    init(connections: APIClient, for request: APIRequest) {
        self.connections = connections
        token = request.token
        isSecure = request.isSecure
    }

    func skips(_ member: NodeStatus.Member) -> Bool { isSecure && member.endpoint("https") == nil }

    /// Nil if the node has no known address, fails, or does not respond within `timeout`.
    func call<Value: Sendable>(
        _ member: NodeStatus.Member, within timeout: Duration, _ body: @escaping @Sendable (APIClient) async throws -> Value
    ) async -> Value? {
        guard let address = member.apiAddress(httpsOnly: isSecure) else { return nil }
        let client = connections.sharingConnections(address: address, token: token)
        return await withTaskGroup(of: Value?.self) { group in
            group.addTask { try? await body(client) }
            group.addTask {
                try? await Task.sleep(for: timeout)
                return nil
            }
            defer { group.cancelAll() }
            return await group.next() ?? nil
        }
    }
}

extension NodeStatus.Member {
    /// Where other nodes send requests: the HTTPS listener if the member has one.
    func apiAddress(httpsOnly: Bool) -> String? { endpoint("https").map(APIAddress.secure) ?? (httpsOnly ? nil : endpoint("http")) }

    func endpoint(_ name: String) -> String? { endpoints.first { $0.name == name }?.address }
}
