internal import APIClient
internal import APISchema
internal import Catalog
internal import FileAPI
internal import NodeAPI
internal import Primitives

extension APIRoutes {
    /// Executes a change such as a rename or deletion, then waits up to two seconds for the other live nodes to apply it.
    ///
    /// A node resolves a name that it knows from its own copy of the catalog. So this rare change crosses regions, and lookups need not.
    func releaseName(_ action: CatalogAction, _ request: APIRequest) async throws(FileFailure) -> CatalogOutcome {
        let outcome = try await change(action, request)
        let status = await service.status()
        let peers = Peers(connections: forwarder.client, for: request)
        await withTaskGroup(of: Void.self) { group in
            for member in status.members where member.id != status.node && ["alive", "suspect"].contains(member.status) {
                group.addTask {
                    // No file system has this name, and a node catches up with the leader before it reports that.
                    _ = await peers.call(member, within: .seconds(2)) { try await $0.filesystem(kind: nil, name: "*") }
                }
            }
        }
        return outcome
    }
}
