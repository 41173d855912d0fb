package import Catalog
package import FileAPI
package import NodeAPI
internal import Placement
package import Primitives

/// Chooses the replicas of a file system to be created, from the nodes of the catalog and the round
/// trips and liveness that this node has measured.
package enum PlanFilesystem {
    package static func table(_ catalog: CatalogState, _ status: NodeStatus) -> RegionTable {
        var table = catalog.regionTable
        for pair in status.regions { table.setLink(pair.from, pair.to, RegionLink(roundTrip: pair.median)) }
        for member in status.members where member.status == "dead" || member.status == "left" { table.setAlive(member.id, false) }
        return table
    }

    package static func plan(
        _ kind: FilesystemKind, name: String, home: RegionID, policy: ReplicationPolicy, group: GroupID, table: RegionTable
    ) throws(FileFailure) -> ReplicaPlan {
        guard table.regions.contains(home) else {
            throw FileFailure(
                .notFound, operation: "\(kind.word) create", object: "'\(CatalogName.shown(name))'",
                cause: "unknown region '\(CatalogName.shown(home.name))'",
                hint: "the cluster has \(table.regions.prefix(16).map(\.name).joined(separator: ", "))", reason: .unknownRegion)
        }
        do throws(PlanError) {
            let live = try ReplicaPlanner(group: group, purpose: GroupPurpose(kind), policy: policy, table: table).plan(home: home)
            guard kind == .volume, policy.scope.stored.isEmpty else { return live }
            // Without a vote for a region that is down, one of the others could hold the majority, and commit alone.
            // Durability `all` and `--wait all` need that region in any case. For `bounded`, a region without a replica lags by the
            // volume's age and size.
            var whole = table
            for region in table.regions where policy.scope.stores(region) && !live.regions.contains(region) {
                for node in table.nodes(in: region) { whole.setAlive(node.id, true) }
            }
            let spread = try ReplicaPlanner(group: group, purpose: .volume, policy: policy, table: whole).plan(home: home)
            let hasMajority = 2 * spread.voters.count { table.isAlive($0.node) } > spread.voters.count
            return hasMajority && spread.voterRegions.count > live.voterRegions.count ? spread : live
        } catch {
            throw FileFailure(
                .unavailable, operation: "\(kind.word) create", object: "'\(CatalogName.shown(name))'", cause: error.description)
        }
    }
}
