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
    var clients: String?
    @Option(name: .customLong("write-size"), help: "With --advise: size of each commit, 1 byte to 16MiB (default 4KiB).")
    var writeSize: String?

    /// The first option that was given.
    var named: String? {
        if regions != nil { return "--regions" }
        if nodesPerRegion != nil { return "--nodes-per-region" }
        if seed != nil { return "--seed" }
        if costs != nil { return "--costs" }
        if !sweep.isEmpty { return "--sweep" }
        if advise { return "--advise" }
        if clients != nil { return "--clients" }
        if writeSize != nil { return "--write-size" }
        return nil
    }

    func check() throws {
        if sweep.count > 1 { throw ValidationError("--sweep \(sweep[1]): a run has one sweep; run the command once for each") }
        if !sweep.isEmpty, advise { throw ValidationError("--sweep and --advise exclude each other") }
        if clients != nil, !advise { throw ValidationError("--clients needs --advise") }
        if writeSize != nil, !advise { throw ValidationError("--write-size needs --advise") }
        if let nodesPerRegion, !(1...9).contains(nodesPerRegion) {
            throw ValidationError("--nodes-per-region \(nodesPerRegion): give 1 to 9")
        }
    }

    func applied(to job: ComparisonJob) -> SimulatedComparisonJob {
        var simulation = SimulatedComparisonJob(job, seed: seed ?? 1, nodesPerRegion: nodesPerRegion ?? 1)
        simulation.regions = regions
        simulation.costs = costs
        simulation.sweep = sweep.first
        simulation.advise = advise
        simulation.clients = clients
        simulation.writeSize = writeSize
        return simulation
    }
}
