import Catalog
import Consensus
import FileAPI
import NodeCore
import Primitives

// `atoll node recover`, in the steps of `MajorityRecovery`.
extension Simulator {
    /// Takes the next step. Returns what it waits for, or nil if no machine is lost or the recovery is complete.
    mutating func recoverLostMachines() -> String? {
        let lost = world.hosts.filter(\.isReplaced)
        guard let operations = world.operations, lost.count > operations.recovered else { return nil }
        guard world.isFrozen || operations.lastLoss < world.now else { return "the last loss" }
        for host in lost where !host.isRetired { retire(host.index) }
        let survivors = world.hosts.filter { !$0.isReplaced && $0.life > 0 }
        guard survivors.allSatisfy({ $0.isUp && !world.isAsleep($0.index) }) else { return "all survivors to answer" }
        // A real node refuses every step meanwhile, because its report would lack replicas.
        guard !survivors.contains(where: { host in host.ask { $0.isLoading } }) else { return "all survivors to load their replicas" }
        let ids = lost.map(\.id)
        for host in survivors where host.disk.fenced != ids && !host.disk.isFull {
            host.disk.fenced = ids
            handle(.recovery(.fence(ids)), on: host.index)
        }
        guard survivors.allSatisfy({ $0.disk.fenced == ids }) else { return "space for the list of lost nodes" }

        let plan = RecoveryPlan(survivors.map { host in host.ask { $0.recoveryReport } })
        if let item = plan.items.first(where: { $0.group == .catalog }) { return rebuild([item]) }
        guard let best = world.bestInformedHost else { return "a node" }
        let members = survivors.filter { $0.state.catalog.nodes[$0.id] != nil }
        let remaining = ids.filter { id in members.contains { ($0.state.catalog.nodes[id]?.state ?? .removed) != .removed } }
        guard remaining.isEmpty else {
            request(remaining.map { .removeNode($0, force: true) }, at: best)
            return "the catalog to remove \(remaining)"
        }
        if !plan.items.isEmpty { return rebuild(plan.items) }
        if let (group, node) = plan.blocked.first { return "the replica of \(group) on \(node) to run" }

        // "No replica survives. Delete it, and restore it from a backup."
        let gone = best.state.catalog.filesystems.values.filter { $0.isStored && !plan.surviving.contains($0.group) }
        for place in world.filesystems.indices where gone.contains(where: { $0.id == world.filesystems[place].id }) {
            world.filesystems[place].isGone = true
        }
        guard gone.isEmpty else {
            request(gone.map { .deleteFilesystem(.id($0.id), allowMissing: true) }, at: best)
            return "the deletion of what is lost"
        }
        for host in members {
            // any order: an ordered table, and any record will do
            for record in host.state.catalog.filesystems.values where record.isStored && operations.rebuilt.contains(record.group) {
                if ids.contains(where: record.plan.contains) { return "a plan of \(record.label) without the lost nodes" }
            }
            if let outage = host.state.outages.first(where: { $0.state != .moving && operations.rebuilt.contains($0.group) }) {
                return "\(outage.subject), which is \(outage.condition)"
            }
        }
        world.operations?.recovered = lost.count
        return nil
    }

    private mutating func rebuild(_ items: [RecoveryPlan.Item]) -> String {
        for item in items {
            world.trace.line(world.now, "the operator rebuilds \(item.group) from \(item.order.source)")
            world.statistics.coverage.features.insert(.recovery)
            world.operations?.rebuilt.append(item.group)
            if let place = world.place(of: item.group) { expectLossOfChanges(place) }
            let order = world.mutant == .rebuildFromOldest && item.group != .catalog ? orderForOldest(item) : item.order
            raftChecker.expectRebuild(of: item.group, &world)
            handle(.recovery(.rebuild(item.group, order)), on: World.index(of: order.source))
        }
        return "the rebuild"
    }

    /// Machines with newer logs are shut down, because Raft would refuse to take back what they have committed.
    private mutating func orderForOldest(_ item: RecoveryPlan.Item) -> GroupRebuild {
        let logs = (item.order.learners + [item.order.source]).compactMap { node in
            let replicas = world.hosts[World.index(of: node)].state.recoveryReport.replicas
            return replicas.first { $0.group == item.group }?.position.map { (node: node, last: $0.last) }
        }
        guard let oldest = logs.filter({ $0.last.index > 0 }).min(by: { $0.last < $1.last }) else { return item.order }
        for log in logs where log.last > oldest.last {
            retire(World.index(of: log.node))
            world.replaceDisk(World.index(of: log.node))
        }
        return GroupRebuild(source: oldest.node, last: oldest.last, term: item.order.term, learners: [])
    }

    /// A rebuild reports that the newest changes of the file system may be gone. Those that a survivor has applied must stay.
    private mutating func expectLossOfChanges(_ place: Int) {
        guard let id = world.filesystems[place].id else { return }
        let applied = world.hosts.filter { $0.isUp && !$0.isReplaced }.compactMap { host in host.ask { $0.version(of: id)?.rawValue } }
        world.filesystems[place].survivingVersion = applied.max() ?? 0
        world.histories.volumes[place]?.doubtVersions(after: applied.max() ?? 0)
        guard world.filesystems[place].kind == .nfs else { return }
        historyChecker.checkSoFar(clientPool, nfsClients, &world)
        world.histories.suspend(place)
        world.names.suspend(place)
    }
}
