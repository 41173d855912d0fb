import ArgumentParser
import Console
import Experiments
import Foundation
import Simulation

/// `atoll simulate`: a cluster under virtual time, with faults, clients and checkers.
struct Simulate: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "simulate",
        abstract: "Simulate a scenario in virtual time and check the cluster's guarantees.",
        discussion: """
            A scenario is a name from simulations/scenarios, or a file. `swarm` generates a random scenario from the seed. `storage` \
            runs only the log and the chunk store, on a disk that fails in every way POSIX allows. `hashes` repeats the runs listed in a \
            trace hash file and compares their hashes.

            Runs are deterministic: a scenario and seed give the same trace hash in every process and build.

            Examples:
              atoll simulate leader-lost --seed 7 --report ./sim
              atoll simulate swarm --seed 1 --seeds 10
            """)

    @Argument(help: "Scenario name or file, `swarm`, `storage` or `hashes`.")
    var scenario: String
    @Option(parsing: .unconditional, help: "First seed, 0 to 2^63-1 (default 1).", transform: Seed.parse)
    var seed: UInt64? = nil
    @Option(help: "Number of consecutive seeds to run (default 1).")
    var seeds: Int?
    @Option(help: "Maximum number of parallel runs (default: the number of CPUs).")
    var jobs: Int?
    @Option(help: "Region map for `swarm` (default aws). Other scenarios specify their own.")
    var map: String?
    @Option(help: "`real` runs the real storage code on every simulated machine, `stand-in` on none (default: set by the scenario).")
    var storage: String?
    @Option(help: "Directory for simulation.html, simulation.md and simulation.jsonl (default: no report).")
    var report: String?
    @Option(help: "Write the event log of the first seed to this file.")
    var trace: String?
    @Option(
        help: "Protocol for gossip-only scenarios: full (default), without-lifeguard, or bare (SWIM with a fixed suspicion timeout).")
    var gossip: GossipProtocol?
    @Flag(help: "With --seeds: stop at the first seed that fails.")
    var untilFailure = false
    @Option(help: "With `hashes`: the hash file (default \(HashCheck.usualPath)).")
    var hashes: String?
    @Flag(help: "With `hashes`: regenerate the hash file from this build.")
    var record = false
    @Option(help: .hidden)
    var mutant: String?
    @Flag(help: .hidden)
    var mutants = false
    @OptionGroup var output: OutputOptions

    func validate() throws {
        let (seed, seeds) = (seed ?? 1, seeds ?? 1)
        guard (1...10_000_000).contains(seeds) else { throw ValidationError("--seeds \(seeds): expected 1 to 10000000") }
        guard Seed.range.contains(seed + UInt64(seeds - 1)) else {
            throw ValidationError("--seed \(seed) --seeds \(seeds): the last seed is too large")
        }
        if let storage, WorldOptions.StorageKind(rawValue: storage) == nil {
            throw ValidationError("--storage \(storage): expected real or stand-in")
        }
        if let jobs, !(1...256).contains(jobs) { throw ValidationError("--jobs \(jobs): expected 1 to 256") }
    }

    func run() async throws {
        if scenario == "hashes" { return try await checkHashes() }
        for (option, isGiven) in [("--hashes", hashes != nil), ("--record", record)] where isGiven {
            throw CommandFailure.usage("simulate", option, "applies only to `atoll simulate hashes`", hint: "remove the option")
        }
        if untilFailure, seeds == nil {
            throw CommandFailure.usage("simulate", "--until-failure", "only one seed would run", hint: "add --seeds, such as --seeds 1000")
        }
        var job = SimulationJob(scenario: scenario, seed: seed ?? 1, seeds: seeds ?? 1, jobs: parallelRuns)
        job.map = map
        job.storage = storage.flatMap { WorldOptions.StorageKind(rawValue: $0) }
        job.gossip = gossip
        job.mutant = mutant
        job.runsAllMutants = mutants
        job.untilFailure = untilFailure
        job.report = report
        job.trace = trace
        job.printsJSON = output.json
        try await job.run()
    }

    private var parallelRuns: Int { jobs ?? ProcessInfo.processInfo.activeProcessorCount }

    private func checkHashes() async throws {
        let others: [(String, Bool)] = [
            ("--map", map != nil), ("--storage", storage != nil), ("--report", report != nil), ("--trace", trace != nil),
            ("--gossip", gossip != nil), ("--until-failure", untilFailure), ("--mutant", mutant != nil), ("--mutants", mutants),
            ("--seed", seed != nil), ("--seeds", seeds != nil),
        ]
        for (option, isGiven) in others where isGiven {
            throw CommandFailure.usage("simulate", option, "the hash file specifies the runs", hint: "remove the option")
        }
        if output.json {
            throw CommandFailure.usage(
                "simulate", "--json", "`hashes` has no JSON output", hint: "remove the option, and use the exit code")
        }
        try await HashCheck(path: hashes ?? HashCheck.usualPath, records: record, jobs: parallelRuns).run()
    }
}

extension GossipProtocol: ExpressibleByArgument {}
