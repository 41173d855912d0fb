internal import APISchema
internal import AsyncHTTPClient
internal import FileAPI
internal import NIOHTTP1
internal import NIOSSL
package import Primitives

extension APIClient {
    /// A client whose requests `node` serves, whichever node receives them. It shares this client's connections and needs no `shutdown`.
    package func directed(to node: NodeID) -> APIClient {
        var client = self
        client.node = node
        return client
    }

    /// Whether `node` does not answer at its own `address`, but does through this client's.
    package func isOnlyRoute(to node: NodeID, at address: String?, in cluster: String?) async -> Bool {
        if let address, let cluster, await answers(at: address, as: NodeReport.fingerprint(of: node, in: cluster)) { return false }
        return (try? await directed(to: node).status().node) == node
    }

    /// It sends no token, because another server may have that address on the client's network.
    private func answers(at address: String, as fingerprint: String) async -> Bool {
        let pool = APIClient(address: address, token: "", options: APIClientOptions(connectTimeout: .seconds(1)), trust: trust)
        // A shutdown waits for pending connection attempts.
        defer { Task { await pool.shutdown() } }
        var request = HTTPClientRequest(url: APIAddress.origin(address) + "/healthz")
        do throws(FileFailure) { request.tlsConfiguration = try trust.configuration(for: address) } catch { return false }
        let response = try? await pool.execute(request, within: .seconds(1), deadline: nil)
        return response?.headers.first(name: APIHeader.fingerprint) == fingerprint
    }
}
