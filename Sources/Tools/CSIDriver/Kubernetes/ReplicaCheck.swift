import APIClient
package import APISchema
package import Primitives

/// Decides whether a node of one release can stop: every group with a replica there has a leader, and all its voters have caught up.
package enum ReplicaCheck {
    /// Why no node may stop yet; nil if one may. `own` are the release's nodes. A replica has caught up once `now` shows that it has
    /// applied what any node had committed in `earlier`, so a group that is being written to can pass.
    package static func obstacle(own: Set<NodeID>, earlier: [NodeID: [GroupReport]], now: [NodeID: [GroupReport]]) -> String? {
        if let silent = own.sorted().first(where: { now[$0] == nil }) { return "node \(silent) does not respond" }
        let committed = Dictionary(earlier.values.joined().map { ($0.id, $0.commitIndex) }, uniquingKeysWith: max)
        let replicas = now.mapValues { Dictionary($0.map { ($0.id, $0) }) { first, _ in first } }
        let newest = Dictionary(now.values.joined().map { ($0.id, $0) }) { $0.appliedIndex < $1.appliedIndex ? $1 : $0 }
        for group in newest.values.sorted(by: { $0.id < $1.id }) {
            let members = own.isDisjoint(with: group.voters) ? [] : group.voters
            for node in members + group.learners.filter(own.contains) {
                let name = "the replica of \(group.filesystem?.description ?? "the catalog") on node \(node)"
                guard let replica = replicas[node]?[group.id] else { return "\(name) does not respond" }
                if replica.halted != nil { return "\(name) has halted" }
                if replica.leader == nil { return "\(name) has no leader" }
                if replica.appliedIndex < committed[group.id] ?? 0 { return "\(name) is catching up" }
            }
        }
        return nil
    }

    /// Asks all nodes twice, so it works with every version of them. The hosts of the release's nodes end with `.domain`.
    static func obstacle(_ client: APIClient, domain: String) async throws -> String? {
        let members = try await client.members().filter { ["alive", "suspect"].contains($0.status) }
        let addresses = members.compactMap { member in
            APIAddress.choose(from: member.endpoints, like: client.address).map { (member.id, $0) }
        }
        let own = Set(addresses.filter { $0.1.contains(".\(domain):") }.map(\.0))
        guard !own.isEmpty else { return "no node has an address under \(domain)" }
        let earlier = await groups(at: addresses.map(\.1), client)
        try await Task.sleep(for: .seconds(2))
        return obstacle(own: own, earlier: earlier, now: await groups(at: addresses.map(\.1), client))
    }

    private static func groups(at addresses: [String], _ client: APIClient) async -> [NodeID: [GroupReport]] {
        await withTaskGroup(of: NodeReport?.self) { tasks in
            for address in addresses {
                tasks.addTask { try? await client.sharingConnections(address: address, token: client.token).statusWithSizes() }
            }
            var groups: [NodeID: [GroupReport]] = [:]
            for await case let report? in tasks { groups[report.node] = report.groups }
            return groups
        }
    }
}
