import ArgumentParser
import Experiments

/// What only a simulated comparison takes.
struct PlanningOptions: ParsableArguments {
    @Option(help: "Comma-separated regions of the map (default us-east-1,eu-west-1,ap-northeast-1, or a map file's first three).")
    var regions: String?
    @Option(name: .customLong("nodes-per-region"), help: "Nodes per region, 1 to 9 (default 1).")
    var nodesPerRegion: Int?
    @Option(parsing: .unconditional, help: "Random seed, 0 to 2^63-1 (default 1).", transform: Seed.parse)
    var seed: UInt64? = nil
    @Option(help: "Use the local call costs measured in this report.json from --both instead of the built-in table.")
    var costs: String?

    @Option(
        help: """
            Vary one parameter: rtt=20ms,100ms (to the farthest region) or rtt=0.5x,2x (factors), bandwidth=100Mbit,1Gbit, \
            reads-per-write=1,10,100, file-size=64KiB,16MiB, regions=3,5 or home=REGION,….
            """)
    var sweep: [String] = []
    @Flag(
        help: """
            Recommend a volume layout for the clients: home region, voters, leader placement, replication topology and price per GB. The \
            best layouts are simulated with all clients active.
            """)
    var advise = false
    @Option(help: "With --advise: clients per region as REGION=COUNT,… (default: one in each region).")
    var clients: [String] = []
    @Option(name: .customLong("write-size"), help: "With --advise: size of each commit, 1 byte to 16MiB (default 4KiB).")
    var writeSize: String?

    func applied(to job: ComparisonJob) -> SimulatedComparisonJob {
        var simulation = SimulatedComparisonJob(job, seed: seed ?? 1, nodesPerRegion: nodesPerRegion ?? 1)
        simulation.regions = regions
        simulation.costs = costs
        simulation.sweep = sweep.first
        simulation.advise = advise
        simulation.clients = clients.isEmpty ? nil : clients.joined(separator: ",")
        simulation.writeSize = writeSize
        return simulation
    }
}
