import Catalog
import FileAPI
import Namespace
import NodeCore
import Primitives

/// A `MountClient` and its connection to a node.
struct SimulatedMount {
    var client: any MountClient
    let filesystem: Int
    var node: Int
    var request: RequestID?
    /// A timer of an earlier turn is ignored.
    var turn: UInt64 = 0
    var actionBegan: Int64 = 0
}

/// The mounts of a scenario: sends their requests, and fails them over.
struct MountPool {
    private(set) var mounts: [SimulatedMount] = []

    /// Added to a mount's index in `Host.requests`.
    static var first: Int { 1 << 32 }
    private static var requestLimit: Int64 { 4_000_000_000 }

    mutating func addMounts(_ plan: NFSClientPlan, _ world: inout World) {
        world.statistics.coverage.features.insert(plan.isExclusive ? .exclusiveWriters : .mounts)
        let isVolume = world.filesystems[plan.filesystem].kind == .volume
        for region in plan.regions {
            let nodes = world.hosts.indices.filter { world.hosts[$0].region == region }
            for number in 0..<plan.count {
                let (name, random) = ("mount\(mounts.count)", world.chance.split())
                let client: any MountClient
                if plan.isExclusive {
                    client = ExclusiveClient(name: name, random: random)
                } else {
                    client = FailoverClient(
                        directory: "/\(name)", isVolume: isVolume, willVanish: isVolume && number % 2 == 1, random: random)
                }
                mounts.append(SimulatedMount(client: client, filesystem: plan.filesystem, node: nodes[number % nodes.count]))
                wakeMount(mounts.count - 1, after: Int64(world.chance.below(50)) * 1_000_000, &world)
            }
        }
    }

    mutating func checkExclusiveWriters(of place: Int, _ history: VersionHistory, _ world: inout World) {
        let writers = mounts.filter { $0.filesystem == place }.compactMap { $0.client as? ExclusiveClient }
        guard !writers.isEmpty else { return }
        world.statistics.checks.count(.volume, UInt64(writers.count))
        if let problem = ExclusiveClient.problem(among: writers, history: history) {
            world.violate(.volume, "\(world.filesystems[place].name): \(problem)")
        }
    }

    private mutating func wakeMount(_ index: Int, after delay: Int64, _ world: inout World) {
        mounts[index].turn += 1
        world.after(delay, .mount(index, turn: mounts[index].turn))
    }

    /// Sends the mount's next request, or gives up the one in flight.
    mutating func runMount(_ index: Int, turn: UInt64, _ world: inout World) {
        guard mounts[index].turn == turn, !mounts[index].client.isDone, let id = world.filesystems[mounts[index].filesystem].id else {
            return
        }
        let node = mounts[index].node
        guard mounts[index].request == nil, world.hosts[node].isUp else { return failOver(index, &world) }
        if mounts[index].client.isIdle {
            mounts[index].actionBegan = world.now
            mounts[index].client.beginAction(isLast: world.isFrozen)
        }
        let (host, next) = (world.hosts[node], mounts[index].client.nextRequest(at: WallTime(nanoseconds: World.civilOrigin + world.now)))
        mounts[index].request = world.sendRequest(to: node, from: Self.first + index, limit: Self.requestLimit) { request, deadline in
            switch next {
            case .open(let options): .openSession(request, id, options, deadline: deadline)
            case .perform(let session, let operation, let content):
                .operation(request, session, operation, payload: content.map(host.insert), deadline: deadline)
            }
        }
        wakeMount(index, after: Self.requestLimit + 500_000_000, &world)
    }

    mutating func mountAnswered(_ index: Int, _ request: RequestID, _ reply: Reply, _ data: Content?, _ node: Int, _ world: inout World) {
        guard mounts[index].node == node, mounts[index].request == request else { return }
        // Replies are also lost at random, so that failovers meet every step of the protocol.
        if !world.isFrozen, world.chance.below(40) == 0 { return failOver(index, &world) }
        if case .failed(let failure) = reply, requiresFailover(failure, mounts[index], world) { return failOver(index, &world) }
        if isRefusedByCutover(reply, mounts[index], world), var client = mounts[index].client as? FailoverClient {
            client.noteRefusal()
            mounts[index].client = client
            return failOver(index, &world)
        }
        mounts[index].request = nil
        world.statistics.checks.count(.content)
        if let problem = mounts[index].client.receive(reply, data ?? Content(), from: world.hosts[node].id) {
            mounts[index].turn += 1
            return world.violate(.content, "mount \(index) at n\(node + 1): \(problem)")
        }
        wakeMount(index, after: mounts[index].client.isIdle ? Int64(world.chance.below(500)) * 1_000_000 : 100_000, &world)
    }

    private func isRefusedByCutover(_ reply: Reply, _ mount: SimulatedMount, _ world: World) -> Bool {
        guard mount.actionBegan <= world.refusalsEnd(of: mount.filesystem) else { return false }
        if case .outcome(let outcome, _) = reply, case .batch(let result) = outcome.value { return result.failure?.code == .readOnly }
        guard case .failed(let failure) = reply else { return false }
        return failure.code == .readOnly
    }

    /// Besides transient errors, a volume with regions refuses a region that some request has excluded.
    private func requiresFailover(_ failure: FileFailure, _ mount: SimulatedMount, _ world: World) -> Bool {
        if [.unavailable, .timedOut, .overloaded, .badHandle].contains(failure.code) { return true }
        guard failure.code == .notPermitted, let residency = world.residency, residency.place == mount.filesystem else { return false }
        return !residency.scopes.allSatisfy { $0.admits(world.hosts[mount.node].region) }
    }

    /// Continues at any node of the region, which may be the same one. If the volume has left the region, the mount follows it.
    private mutating func failOver(_ index: Int, _ world: inout World) {
        var region = world.hosts[mounts[index].node].region
        if world.residency?.place == mounts[index].filesystem, let scope = world.residentRecord?.policy.scope, !scope.admits(region) {
            region = scope.stored.first ?? region
        }
        let nodes = world.hosts.indices.filter { world.hosts[$0].region == region }
        (mounts[index].node, mounts[index].request) = (nodes[world.chance.below(nodes.count)], nil)
        mounts[index].client.failOver()
        wakeMount(index, after: 100_000_000, &world)
    }
}
