import Catalog
import Consensus
import FileAPI
import Membership
import Placement
import Primitives

// Queries of the catalog as this node has applied it.
extension NodeServices {
    /// Sets the free space of a file system, from its quota and from the disk usage that the nodes gossip.
    func withFreeSpace(_ statistics: FilesystemStatistics, of group: GroupID) -> FilesystemStatistics {
        let space = placement(of: group)?.room { node in
            guard let facts = swim.member(node)?.facts, facts.capacityBytes > 0 else { return nil }
            return facts.freeBytes
        }
        var statistics = statistics
        statistics.freeBytes = [space, statistics.unusedQuota].compactMap(\.self).min()
        return statistics
    }

    /// Boxed, so that a query copies neither the group nor the catalog, which have dozens of tables.
    private var catalogMachine: Boxed<GroupMachine>? { groups.with(.catalog) { $0.boxedMachine } }

    var catalog: CatalogState {
        _read { if let machine = catalogMachine { yield machine.value.catalog } else { yield CatalogState() } }
    }

    /// Whether the cluster has its identity.
    var knowsCluster: Bool { groups.with(.catalog) { $0.knowsCluster } ?? false }

    func catalogRecord(_ id: FilesystemID) -> FilesystemRecord? { catalogMachine?.value.catalog.filesystems[id] }

    /// The revision of the plan that this node knows, counted from 1.
    func planRevision(of id: FilesystemID) -> UInt64? {
        catalogMachine?.value.catalog.filesystems.with(id) { $0.planRevision }
    }

    func group(of filesystem: FilesystemID) -> GroupID? { catalogMachine?.value.catalog.filesystems.with(filesystem) { $0.group } }

    /// Whether it was created as a clone, which is empty until its tree is copied.
    func isClone(_ filesystem: FilesystemID) -> Bool {
        catalogMachine?.value.catalog.filesystems.with(filesystem) { $0.options.origin != nil } ?? false
    }

    /// Calls `body` with a group's record in place, without a copy; nil if there is none.
    func withRecord<Result>(of group: GroupID, _ body: (FilesystemRecord) -> Result) -> Result? {
        guard let machine = catalogMachine else { return nil }
        return machine.value.catalog.with(group, body)
    }

    func knownVoters(of group: GroupID) -> [NodeID] {
        let planned = withRecord(of: group) { $0.plan.voters.map(\.node) } ?? []
        let known = (groups.with(group) { $0.configuration.voters } ?? []).filter { !planned.contains($0) }
        guard planned.isEmpty, known.isEmpty, group == .catalog else { return planned + known }
        // This node has just joined. Any member knows the catalog's leader.
        return swim.members.filter { $0.status.isPresent && $0.id != settings.id }.map(\.id)
    }

    private var foundersTable: Catalog.RegionTable {
        Catalog.RegionTable(
            nodes: cluster.founders.enumerated().map { .init(id: NodeID(UInt64($0.offset) + 1), region: $0.element.region) })
    }

    /// The nodes and their liveness. A peer with a stalled disk counts as down.
    private func nodeTable() -> Catalog.RegionTable {
        var table = knowsCluster ? catalog.regionTable : foundersTable
        for member in swim.absentMembers { table.setAlive(member, false) }
        for member in disks.stalled where member != settings.id { table.setAlive(member, false) }
        return table
    }

    /// The nodes, their liveness and the measured round-trip times; unmeasured links are unknown. With `home`, only the links from there
    /// are set, because placement uses no others.
    func regionTable(from home: RegionID? = nil) -> Catalog.RegionTable {
        var table = nodeTable()
        for (position, a) in table.regions.enumerated() {
            for b in table.regions[position...] where home == nil || a == home || b == home {
                if let measured = swim.rtt(from: a, to: b) { table.setLink(a, b, Catalog.RegionLink(roundTrip: measured)) }
            }
        }
        return table
    }

    /// The chunks of a group's file system that placement wants on this node.
    func targets(of group: GroupID) -> ChunkTargets? {
        withRecord(of: group) { ChunkTargets(of: settings.id, plan: $0.plan, policy: $0.policy, table: nodeTable()) }
    }

    /// The catalog's first plan. It depends only on the founders, so every node computes the same one.
    func catalogPlan() -> ReplicaPlan {
        let planner = ReplicaPlanner(group: .catalog, purpose: .catalog, policy: .volume, table: foundersTable)
        guard let plan = try? planner.plan(home: cluster.founders.first?.region) else {
            preconditionFailure("no replicas of the catalog can be planned with \(cluster.founders.count) founders")
        }
        return plan
    }

    /// The cluster's feature level as applied here. It may lag behind the leader's, which only delays the use of a feature.
    var featureLevel: FeatureLevel { catalogMachine?.value.catalog.featureLevel ?? FeatureLevel.baseline }

    /// Whether every node can apply the commands of `level`.
    func supports(_ level: FeatureLevel) -> Bool { featureLevel >= level }

    /// The answer to requests while the cluster `isBelowFloor`. It names the nodes to upgrade.
    func refusalBelowFloor(_ operation: String) -> FileFailure? {
        guard isBelowFloor else { return nil }
        // Without a majority, the catalog cannot record the nodes that have started.
        func isUpgraded(_ id: NodeID) -> Bool {
            id == settings.id || swim.member(id).map { $0.status.isPresent && $0.facts.softwareVersion == Release.number } == true
        }
        let awaited: [String] = catalog.nodesBelowFloor.filter { !isUpgraded($0.id) }.map(\.name)
        guard !awaited.isEmpty else {
            return FileFailure(
                .unavailable, operation: operation, object: "cluster", cause: "its upgrade to atoll \(Release.number) is finishing",
                hint: "try again")
        }
        let names = awaited.prefix(8).joined(separator: ", ") + (awaited.count > 8 ? " and \(awaited.count - 8) more" : "")
        return FileFailure(
            .unavailable, operation: operation, object: "cluster",
            cause: "it is waiting for \(names) to start with atoll \(Release.number)",
            hint: "install that release on every node and start them all; remove a lost node with `atoll node remove NODE --force`")
    }

    func refusalOfRegion(_ group: GroupID, _ operation: String) -> FileFailure {
        .outsideRegions(
            operation, volume: withRecord(of: group) { $0.label } ?? "\(group)", allowed: scope(of: group).names, from: settings.region)
    }

    /// Whether the volume's replicas have left the node's region. No fill would copy the chunks of a later commit from there.
    func hasLeft(_ node: NodeID, _ group: GroupID) -> Bool {
        guard let region = self.region(of: node) else { return false }
        let isOutside = withRecord(of: group) { !$0.policy.scope.admits(region) && ($0.isSettled || !$0.policy.scope.mayHold(region)) }
        guard isOutside == true else { return false }
        // A clone gets its tree from the source's leader, which may be in any of the source's regions.
        return withRecord(of: group) { $0.options.origin == nil } == true || volumeProgress(of: group)?.applied != VersionID(0)
    }

    func placement(of group: GroupID) -> ChunkPlacement? {
        withRecord(of: group) { record in
            ChunkPlacement(plan: record.plan, policy: record.policy, table: regionTable(from: record.plan.home))
        }
    }

    func layout(of group: GroupID) -> Placement.Layout {
        Placement.Layout(plan: withRecord(of: group) { $0.planRevision } ?? 0, nodes: catalog.nodesRevision)
    }

    /// Whether the catalog lists this founder without a directory, because its first leader had not heard from it. The catalog would then
    /// admit an empty directory in this one's place, so no replica of a file system may vote or acknowledge here yet.
    var isUnbound: Bool { (settings.introduction?.store ?? 0) != 0 && directory.with(settings.id) { $0.store == 0 } == true }

    /// Whether the catalog is current as far as this node knows: it has a leader, and the whole local log is applied. After a restart the
    /// tail of the log is applied only once there is a leader.
    var knowsCatalog: Bool {
        guard groups.raft.leader(of: .catalog) != nil, let last = groups.raft.lastIndex(of: .catalog) else { return false }
        return groups.with(.catalog) { $0.knowsCluster && $0.applied >= last && !$0.lag.isReplaying } ?? false
    }

    /// Whether a rebuilt replica of the catalog is still catching up. Its old plans must not start or delete any replica.
    var isRebuildingCatalog: Bool { groups.with(.catalog) { $0.lag.isReplaying } ?? false }

    /// Whether the group is a volume, whose content is on all nodes of a region.
    func isSpread(_ group: GroupID) -> Bool { withRecord(of: group) { $0.kind } == .volume }

    func scope(of group: GroupID) -> RegionScope { withRecord(of: group) { $0.policy.scope } ?? .everywhere }

    func isLeaving(_ group: GroupID) -> Bool { withRecord(of: group) { $0.isStored && !$0.plan.contains(settings.id) } == true }
}

extension CatalogState {
    /// Calls `body` with a group's record in place. It must be inlined, because a call would copy the catalog.
    @inline(__always) func with<Result>(_ group: GroupID, _ body: (FilesystemRecord) -> Result) -> Result? {
        groups[group].flatMap { filesystems.with($0, body) }
    }
}
