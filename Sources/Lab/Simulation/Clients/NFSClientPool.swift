import FileAPI
import FileServer
import NFSProtocol
import Namespace
import NodeCore
package import Primitives

/// Clients of the nodes' NFS servers, `count` at each region.
package struct NFSClientPlan: Hashable, Sendable {
    /// Which file system of the scenario, by its place.
    package var filesystem: Int
    package var regions: [RegionID]
    package var count: Int
    /// Their programs keep a lock once they have one, and do nothing else then.
    package var keepsLocks: Bool
    /// Mounts of a volume that take it over from each other (`ExclusiveClient`).
    package var isExclusive = false

    package init(filesystem: Int, regions: [RegionID], count: Int, keepsLocks: Bool = false) {
        self.filesystem = filesystem
        self.regions = regions
        self.count = count
        self.keepsLocks = keepsLocks
    }
}

/// The NFS clients of a scenario: their connections to nodes of their region, which break, and their findings.
struct NFSClientPool {
    private(set) var clients: [NFSClient] = []
    private var connectionCount: UInt64 = 0

    /// One way between a client and a node of its region.
    private static var nfsDistance: Int64 { 100_000 }
    /// After so long without an answer a client connects anew.
    private static var nfsPatience: Int64 { 30_000_000_000 }

    mutating func addNFSClients(_ plans: [NFSClientPlan], _ world: inout World) {
        world.statistics.coverage.features.insert(.nfsClients)
        for plan in plans {
            for region in plan.regions {
                let nodes = world.hosts.indices.filter { world.hosts[$0].region == region }
                for number in 0..<plan.count {
                    var client = NFSClient(
                        index: clients.count, filesystem: plan.filesystem, export: world.filesystems[plan.filesystem].name,
                        node: nodes[number % nodes.count], chance: world.chance.split())
                    client.keepsLocks = plan.keepsLocks
                    clients.append(client)
                    scheduleNFS(client.index, after: Int64(client.index) * 7_000_000, &world)
                }
            }
        }
    }

    private mutating func scheduleNFS(_ index: Int, after delay: Int64, _ world: inout World) {
        clients[index].turn += 1
        world.after(delay, .nfs(.client(index, turn: clients[index].turn)))
    }

    /// The client goes on: with its next request, or again with one whose answer has not come.
    mutating func wakeNFS(_ index: Int, _ turn: UInt64, _ world: inout World) {
        guard clients[index].turn == turn, !clients[index].isDone else { return }
        if clients[index].isWaiting { disconnectNFS(index, &world) }
        guard connectNFS(index, &world) else { return scheduleNFS(index, after: 500_000_000, &world) }
        let isEnding = world.isFrozen
        guard clients[index].begin(isEnding: isEnding, at: world.now), let request = clients[index].request,
            let connection = clients[index].connection
        else {
            disconnectNFS(index, &world)
            clients[index].isDone = true
            return takeFindings(index, &world)
        }
        takeFindings(index, &world)
        world.trace.line(world.now, "nfs-\(index) asks n\(clients[index].node + 1): \(request.call)")
        world.tell(.record(connection, request.record), to: clients[index].node, after: Self.nfsDistance)
        clients[index].isWaiting = true
        // Now and then the connection breaks before the answer is there: the server may have carried the request out, or still do.
        guard !world.isFrozen, clients[index].chance.below(20) == 0 else { return scheduleNFS(index, after: Self.nfsPatience, &world) }
        disconnectNFS(index, &world)
        let pause = Int64(1 + clients[index].chance.below(200)) * 1_000_000
        scheduleNFS(index, after: pause, &world)
    }

    /// To the node that it had, or to one that has taken its place; false where none is up.
    private mutating func connectNFS(_ index: Int, _ world: inout World) -> Bool {
        guard clients[index].connection == nil else { return true }
        let before = clients[index].node
        if !world.hosts[before].isUp || world.hosts[before].isLeftOut {
            let others = world.hosts.indices.filter {
                world.hosts[$0].region == world.hosts[before].region && world.hosts[$0].isUp && !world.hosts[$0].isLeftOut
            }
            // Or it waits until its own is back.
            guard !others.isEmpty, clients[index].chance.below(4) == 0 else { return false }
            clients[index].node = others[clients[index].chance.below(others.count)]
        }
        connectionCount += 1
        let connection = ConnectionID(connectionCount)
        clients[index].connection = connection
        if clients[index].request != nil { world.statistics.nfs.repeated += 1 }
        world.tell(.connected(connection, address: "192.0.2.\(index % 250 + 1)"), to: clients[index].node, after: Self.nfsDistance)
        return true
    }

    /// The server hears of it after what was sent before.
    private mutating func disconnectNFS(_ index: Int, _ world: inout World) {
        guard let connection = clients[index].connection else { return }
        (clients[index].connection, clients[index].isWaiting) = (nil, false)
        world.tell(.disconnected(connection), to: clients[index].node, after: Self.nfsDistance)
    }

    /// The node has crashed, and all connections to it with it.
    mutating func nfsClientsLost(_ node: Int, _ world: inout World) {
        for index in clients.indices where clients[index].node == node && !clients[index].isDone {
            (clients[index].connection, clients[index].isWaiting) = (nil, false)
            scheduleNFS(index, after: 100_000_000, &world)
        }
    }

    /// A server's answer leaves it.
    func answerNFS(_ connection: ConnectionID, _ reply: [UInt8], _ world: inout World) {
        guard let index = clients.firstIndex(where: { $0.connection == connection }) else { return }
        world.after(Self.nfsDistance, .nfs(.answer(client: index, connection, reply)))
    }

    mutating func nfsAnswered(_ index: Int, _ connection: ConnectionID, _ reply: [UInt8], _ world: inout World) {
        guard clients[index].connection == connection, clients[index].isWaiting else { return }
        clients[index].isWaiting = false
        world.statistics.checks.count(.answers)
        world.trace.line(world.now, "nfs-\(index) is told \((try? NFSResults(reply: reply))?.words ?? "nothing that can be read")")
        let end: Int64 = world.refusalsEnd(of: clients[index].filesystem)
        clients[index].refusalsEnd = end
        let pause = clients[index].received(reply, at: world.now)
        takeFindings(index, &world)
        scheduleNFS(index, after: pause, &world)
    }

    // MARK: What they found

    /// Locks of NFS's clients have a file of their own beside those of others (`Client.lockPath`).
    static let nfsLocks = 1_000

    private mutating func takeFindings(_ index: Int, _ world: inout World) {
        for fault in clients[index].faults { world.violate(fault.kind, fault.text) }
        clients[index].faults = []
        for hold in clients[index].holds {
            world.statistics.locks += 1
            world.statistics.checks.count(.linearizability)
            world.histories.hold(clients[index].filesystem, Self.nfsLocks, hold)
        }
        clients[index].holds = []
    }

    /// What was acknowledged is in the file systems, and each change of a name happened once.
    mutating func finishNFSClients(_ world: inout World) {
        for client in clients {
            world.statistics.nfs.add(client.tally)
            guard client.isDone, let tree = world.replica(of: client.filesystem)?.namespace.tree,
                let entries = try? tree.list(.root, after: 0, limit: 100_000).entries
            else { continue }
            world.statistics.checks.count(.durability)
            let own = entries.first { $0.name.elementsEqual(client.name.utf8) }.flatMap { world.content(of: $0.attributes, in: tree) }
            let names = entries.map { String(decoding: $0.name, as: UTF8.self) }
            let faults = client.check(names: names) { own?.slice($0, $1).bytes ?? [] }
            for fault in faults { world.violate(fault.kind, fault.text) }
        }
    }
}
