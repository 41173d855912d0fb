import APIClient
import APISchema
import LocalCluster
import Primitives

// A cluster that is reached through --endpoint.
extension LiveCluster {
    /// Connects to every live member that the named node knows and this machine can reach. The named node comes first.
    static func discover(_ remote: RemoteEndpoint, environment: String) async throws -> LiveCluster {
        let options = APIClientOptions(timeout: .seconds(5), connectTimeout: .seconds(3), retryFor: .zero)
        let probe = APIClient(address: remote.address, token: remote.token, options: options)
        let result: Result<LiveCluster, any Error>
        do {
            result = .success(try await telling("compare", to: remote) { try await discover(remote, probe, environment) })
        } catch {
            result = .failure(error)
        }
        await probe.shutdown()
        return try result.get()
    }

    private static func discover(_ remote: RemoteEndpoint, _ probe: APIClient, _ environment: String) async throws -> LiveCluster {
        let own = try await probe.status()
        let others = try await probe.members().filter { $0.id != own.node && $0.status == "alive" }
        var places = [Place(name: "\(own.node)", region: own.region, address: remote.address, token: remote.token)]
        var notes = [
            "All clients ran on one machine, so each figure includes the round trip from that machine to the region's node. "
                + "Traffic between regions includes that of the cluster's other clients."
        ]
        var hasMetrics = (try? await probe.metrics()) != nil
        for member in others {
            if let address = APIAddress.choose(from: member.endpoints, like: remote.address) {
                let client = probe.sharingConnections(address: address, token: remote.token)
                if let status = try? await client.status(), status.node == member.id, status.cluster == own.cluster {
                    places.append(Place(name: "\(member.id)", region: member.region, address: address, token: remote.token))
                    if hasMetrics { hasMetrics = (try? await client.metrics()) != nil }
                    continue
                }
            }
            notes.append(
                "Node \(member.id) in \(member.region) is unreachable from this machine: no client used it, and its traffic is not counted."
            )
        }
        if !hasMetrics {
            notes.append(
                "The token cannot read /metrics. The traffic of workloads is not reported, and that of a command excludes replication.")
        }
        return LiveCluster(
            places: places, token: remote.token, environment: environment, shaping: "the cluster's own network", isKernelTCP: true,
            hasMetrics: hasMetrics, caveats: notes)
    }
}
