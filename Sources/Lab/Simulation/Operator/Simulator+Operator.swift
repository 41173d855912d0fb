import Catalog
import Consensus
import NodeCore
import Primitives

/// What the operator of a world has to do, and has done.
struct Operations {
    /// A recovery begins after the last planned loss of a disk, in nanoseconds of the world.
    let lastLoss: Int64
    /// Whether the scenario loses disks. It may then lose content and commits too, provided that the cluster reports it.
    let losesDisks: Bool
    var draining: [Int] = []
    /// When the first drain was requested.
    var drainsBegan: Int64?
    /// The number of lost machines that the last complete recovery has dealt with.
    var recovered = 0
    var rebuilt: [GroupID] = []
    /// What the operator waits for; nil if nothing.
    var waitsFor: String? = "its first look"
    /// No request goes to the catalog before this time.
    var nextRequest: Int64 = 0
    var nextUndelete: Int64 = 0
}

// An operator who follows the manual while clients work and faults happen: drains machines, runs `node recover` after disks are lost, and
// moves a volume out of regions that are gone. Every step is derived from the cluster's state, as a repeated command would do it.
extension Simulator {
    mutating func operate() {
        world.after(250_000_000, .operate)
        // The operator's steps make plans that last only seconds, and no acknowledgement may fall within those.
        for place in world.filesystems.indices { world.notePlan(of: place) }
        let trash = world.undeleteFilesystems()
        let (recovery, drain) = (recoverLostMachines() ?? leaveEmptyRegions(), continueDrains())
        let waitsFor = recovery ?? drain ?? trash ?? replicaCatchingUp()
        if waitsFor != world.operations?.waitsFor { world.trace.line(world.now, "the operator waits for \(waitsFor ?? "nothing")") }
        world.operations?.waitsFor = waitsFor
    }

    /// At most one batch of requests a second.
    mutating func request(_ actions: [CatalogAction], at host: Host) {
        guard mayRequest() else { return }
        for action in actions { world.submit(action, at: host.index) }
    }

    private mutating func mayRequest() -> Bool {
        guard let next = world.operations?.nextRequest, next <= world.now else { return false }
        world.operations?.nextRequest = world.now + 1_000_000_000
        return true
    }

    /// Shuts a machine down for good.
    mutating func retire(_ node: Int) {
        crash(node, isSudden: false)
        world.hosts[node].isRetired = true
    }

    private mutating func continueDrains() -> String? {
        guard let node = world.operations?.draining.first else { return nil }
        let (id, region, began) = (world.hosts[node].id, world.hosts[node].region, world.operations?.drainsBegan ?? world.now)
        world.operations?.drainsBegan = began
        guard let host = world.bestInformedHost, let state = host.state.catalog.nodes[id]?.state else {
            return "a node that knows n\(node + 1)"
        }
        // Its replacement may be needed for the machine that was lost.
        let isCancelled = world.isFrozen && world.hosts.contains { $0.region == region && $0.isReplaced }
        switch state {
        case .removed:
            world.operations?.draining.removeFirst()
            guard !world.hosts[node].isReplaced else { break }
            world.checkDrained(node)
            retire(node)
            world.emptyDisk(node)
            world.operations?.recovered += 1
            world.statistics.coverage.features.insert(.drains)
        case .active where isCancelled: world.operations?.draining.removeFirst()
        case .active: request([.drainNode(id)], at: host)
        case .draining where isCancelled: request([.resumeNode(id)], at: host)
        case .draining: if host.state.catalog.isDrained(id) { request([.removeNode(id, force: false)], at: host) }
        }
        return "the drain of n\(node + 1), which holds \(host.state.catalog.holdings(of: id) ?? "nothing")"
    }

    /// A replica that has just restarted would otherwise seem to agree with itself.
    private func replicaCatchingUp() -> String? {
        guard world.isFrozen else { return nil }
        for host in world.hosts where !host.isReplaced {
            guard host.isUp, host.ask({ $0.knowsCatalog }) else { return "n\(host.index + 1) to know the catalog" }
            let behind = host.ask { $0.recoveryReport }.replicas.first { $0.position?.tail.isEmpty != true }
            if let behind { return "the replica of \(behind.group) on n\(host.index + 1)" }
        }
        return nil
    }

    /// A volume whose replicated regions are all gone is stored by its caches, or where it was before.
    private mutating func leaveEmptyRegions() -> String? {
        guard let place = world.residency?.place, !world.filesystems[place].isGone, let scope = world.residentRecord?.policy.scope,
            let catalog = world.bestInformedHost?.state.catalog
        else { return nil }
        func exists(_ region: RegionID) -> Bool { catalog.nodes.values.contains { $0.region == region && $0.state == .active } }
        guard !(scope.stored + scope.onDemand).allSatisfy(exists), world.operations?.losesDisks == true else { return nil }
        let (stored, onDemand) = (scope.stored.filter(exists), scope.onDemand.filter(exists))
        let others = onDemand.isEmpty ? scope.former.filter(exists) : onDemand
        if !stored.isEmpty || !others.isEmpty, mayRequest() {
            world.setRegions(stored.isEmpty ? RegionScope(stored: others) : RegionScope(stored: stored, onDemand: onDemand))
        }
        return "the volume to leave the regions that are gone"
    }
}
