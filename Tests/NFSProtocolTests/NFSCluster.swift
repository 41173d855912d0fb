import Catalog
import NFSProtocol
import Primitives
import Workloads

@testable import Simulation

/// Simulated nodes with their NFS servers, for clients that are not of the simulation: they tell a server something, and wait for what comes.
struct NFSCluster {
    private var run: WorkloadRun

    init(map: RegionMap, machines: [WorldOptions.Machines], seed: UInt64, server: @escaping NFSServerMaker) throws {
        run = WorkloadRun(WorkloadRun.Options(world: WorldOptions(map: map, machines: machines), seed: seed, costs: .none))
        run.sim.nfsServers.makeNFS = server
        try run.start()
    }

    /// Makes a network file system that everybody may write to, whose home is the first machine's region. `quota`: bytes, 0 for none.
    mutating func create(_ name: String, quota: UInt64) throws {
        var filesystem = FilesystemInWorld(name: name, kind: .nfs, home: run.sim.world.hosts[0].region)
        filesystem.options.root = RootDirectory(mode: 0o777)
        filesystem.options.quotaBytes = quota
        _ = try run.create(filesystem)
    }

    /// The node's server hears of it after half of `roundTrip`, unless the node is down.
    mutating func tell(_ event: NFSEvent, to node: Int, roundTrip: Duration = .microseconds(200)) {
        run.sim.world.tell(event, to: node, after: roundTrip.inNanoseconds / 2)
    }

    /// The next thing that clients are told; nil where there is none for so long.
    mutating func next(within limit: Duration) -> NFSEffect? {
        let end = run.sim.world.now + limit.inNanoseconds
        while run.sim.nfsServers.outbox.isEmpty { guard run.sim.step(until: end) else { break } }
        if run.sim.nfsServers.outbox.isEmpty { run.pass(.nanoseconds(max(0, end - run.sim.world.now))) }
        return run.sim.nfsServers.outbox.isEmpty ? nil : run.sim.nfsServers.outbox.removeFirst()
    }

    mutating func pass(_ span: Duration) { run.pass(span) }

    // MARK: What goes wrong

    mutating func happen(_ fault: Fault, after span: Duration = .zero) { run.sim.world.after(span.inNanoseconds, .fault(fault)) }

    /// Starts the node's process anew, and waits until it knows what there is.
    mutating func restart(_ node: Int) {
        run.sim.apply(.crash(node, isSudden: false))
        run.sim.apply(.restart(node))
        run.sim.run(until: run.sim.world.now + 60_000_000_000) { $0.world.isSettled }
    }

    /// Who leads the file system that was made as the `place`th, from 0.
    func leader(of place: Int) -> Int? { run.sim.world.leader(of: place) }

    // MARK: What became of it

    func counts(of node: Int) -> (clients: Int, sessions: Int, states: Int, connections: Int) {
        run.sim.world.hosts[node].nfs?.state.counts ?? (0, 0, 0, 0)
    }

    /// What the world's checkers have found.
    var violations: [Violation] { run.sim.world.violations }
}
