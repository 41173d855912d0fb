import Catalog
import NodeCore
import Placement
import Primitives
import Workloads

// File systems of the world: made through the catalog, as front ends do it.
extension World {
    static var versionsKept: UInt32 { 2_048 }
    /// A request to the catalog has ended after so many nanoseconds.
    static var catalogPatience: Int64 { 11_000_000_000 }

    struct CatalogRequest: Hashable {
        let node: Int
        let request: RequestID
    }

    /// Asks a node to make the file system; it is asked again until it is there.
    mutating func create(_ place: Int, at node: Int, after delay: Int64 = 1_000) {
        let filesystem = filesystems[place]
        var table = hosts[node].state.catalog.regionTable
        // The node that is asked has measured them.
        for link in options.map.links { table.setLink(link.from, link.to, RegionLink(roundTrip: link.roundTrip)) }
        var policy = ReplicationPolicy.standard(filesystem.kind)
        if let count = filesystem.voterRegions { policy.voterRegions = count }
        policy.scope = filesystem.scope
        if let residency, residency.place == place {
            (policy.scope, policy.replicasPerRegion) = (residency.scopes[0], residency.replicasPerRegion)
        }
        let planner = ReplicaPlanner(
            group: GroupID(1_000 + UInt64(place)), purpose: GroupPurpose(filesystem.kind), policy: policy, table: table)
        guard let plan = try? planner.plan(home: filesystem.home) else { return }
        // More than are made between two looks at them (`checkHistories`): they are the witness.
        var kept = filesystem.options
        kept.keptVersions = Self.versionsKept
        if let limit = options.softVersionLimit, filesystem.kind == .volume, filesystem.origin == nil, mutant != .versionLimitIgnored {
            kept.keptVersions = limit
        }
        kept.origin = filesystem.origin.flatMap { filesystems[$0].id }
        let request = FilesystemRequest(
            kind: filesystem.kind, name: filesystem.name, mode: .createIfMissing, high: 7,
            low: filesystem.name.utf8.reduce(17) { $0 &* 1_099_511_628_211 &+ UInt64($1) }, region: filesystem.home,
            policy: policy, plan: plan, options: kept)
        submit(.createFilesystem(request), for: place, at: node, after: delay)
    }

    /// Asks once for other regions. The request may fail like any other.
    mutating func setRegions(_ scope: RegionScope) {
        guard let place = residency?.place, let id = filesystems[place].id, let host = bestInformedHost,
            let record = host.state.catalogRecord(id)
        else { return }
        residency?.earlierPlans.append(record.plan)
        var policy = record.policy
        policy.scope = scope
        let planner = ReplicaPlanner(
            group: record.group, purpose: .volume, policy: policy, table: host.state.catalog.regionTable, keeping: record.plan)
        guard let plan = try? planner.plan(home: scope.stores(record.region) ? record.region : scope.stored[0]) else { return }
        residency?.scopes.append(scope)
        residency?.requestTimes.append(now)
        // Notes the present plan, under which commits may still be in flight.
        checkDurable([], place, "")
        submit(.setRegions(record.group, scope, plan, expectedRevision: record.planRevision), at: host.index)
    }

    mutating func submit(_ action: CatalogAction, for place: Int? = nil, at node: Int, after delay: Int64 = 1_000) {
        let command = CatalogCommand(at: WallTime(nanoseconds: 0), by: "simulation", action: action)
        let id = hosts[node].newRequest()
        catalogRequests.updateValue(place, forKey: CatalogRequest(node: node, request: id))
        let deadline = Instant(nanoseconds: hosts[node].clock.local(now) + delay + 10_000_000_000)
        complete(.changeCatalog(id, command, deadline: deadline), node, after: delay)
    }

    mutating func catalogReplied(_ place: Int?, _ reply: Reply, _ node: Int, _ request: RequestID) {
        catalogRequests[CatalogRequest(node: node, request: request)] = nil
        guard let place else { return }
        if case .catalog(let result) = reply, let record = try? result.filesystem() {
            filesystems[place].id = record.id
        } else if filesystems[place].origin == nil, filesystems[place].id == nil {
            // Refused, as when too many are under way: later. Who makes a clone asks again itself.
            create(place, at: node, after: 500_000_000)
        }
    }

    /// The running member with the newest catalog.
    var bestInformedHost: Host? {
        hosts.filter { $0.isUp && !$0.isReplaced }.max { a, b in a.ask { $0.catalog.appliedIndex } < b.ask { $0.catalog.appliedIndex } }
    }

    /// Whether every machine that is up knows its catalog and runs its replicas.
    var isSettled: Bool {
        hosts.allSatisfy { host in
            guard host.isUp, !host.isReplaced else { return true }
            guard host.state.catalog.nodes.count >= hosts.count - options.late.count else { return false }
            return filesystems.allSatisfy { $0.id.map { host.state.catalog.filesystems[$0] != nil } ?? true }
        }
    }

    func place(of group: GroupID) -> Int? {
        for host in hosts {
            guard let id = host.ask({ $0.catalog.filesystem(of: group)?.id }) else { continue }
            return filesystems.firstIndex { $0.id == id }
        }
        return nil
    }

    mutating func scheduleSnapshots(of place: Int) {
        guard let id = filesystems[place].id, let host = bestInformedHost else { return }
        submit(.scheduleSnapshots(id, SnapshotPlan(seconds: 2, keep: 2)), at: host.index)
    }
}
