import Comparison
import Console
import Primitives
import Reports
package import Simulation
import Workloads

/// One invocation of `atoll simulate`: a scenario, a range of seeds, and the outputs to write.
package struct SimulationJob: Sendable {
    var scenario: String
    /// The first seed.
    var seed: UInt64
    /// The number of consecutive seeds.
    var seeds: Int
    /// The number of parallel runs.
    let jobs: Int
    package var map: String?
    package var storage: WorldOptions.StorageKind?
    package var gossip: GossipProtocol?
    package var mutant: String?
    /// Runs each mutant until a checker detects it, and prints a table instead of the runs.
    package var runsAllMutants = false
    package var untilFailure = false
    /// The report directory.
    package var report: String?
    /// The file for the event log of the first seed.
    package var trace: String?
    package var printsJSON = false

    package init(scenario: String, seed: UInt64, seeds: Int, jobs: Int) {
        self.scenario = scenario
        self.seed = seed
        self.seeds = seeds
        self.jobs = jobs
    }

    /// Throws `Exit` if a seed fails or a signal stops the run.
    package func run() async throws {
        let source = try readingSettings {
            try ScenarioSource(scenario, map: map ?? ScenarioSource.defaultMap, storage: storage, gossip: gossip ?? .full)
        } failure: {
            .usage("simulate", "", $0)
        }
        try checkOptions(source)
        if let mutant, !source.knownMutants.contains(mutant) {
            throw CommandFailure.usage("simulate", "--mutant \(mutant)", Suggestion.sentence(for: mutant, among: source.knownMutants))
        }
        if let report { try makeReportDirectory(report, for: "simulate") }
        if runsAllMutants { return try await MutantTable(source: source, job: self).run() }
        let end = try await SeedRunner(source: source, job: self).run()
        if let signal = end.signal { throw StopRequest.exitCode(signal) }
        if !end.failed.isEmpty { throw Exit(1) }
    }

    /// An option that would do nothing is a mistake.
    private func checkOptions(_ source: ScenarioSource) throws {
        func refuse(_ option: String, _ reason: String, _ hint: String) -> CommandFailure {
            .usage("simulate", option, reason, hint: hint)
        }
        if let map, let own = source.ownMap {
            throw refuse("--map \(map)", "\(scenario) names its own map, \(own)", "copy the scenario's file and change it there")
        }
        if let map, source.isStorage {
            throw refuse("--map \(map)", "\(scenario) has no regions: it runs only the storage layer", "remove the option")
        }
        if let storage, source.isStorage {
            throw refuse("--storage \(storage.rawValue)", "\(scenario) always runs the real storage code", "remove the option")
        }
        if let storage, source.isGossip {
            throw refuse("--storage \(storage.rawValue)", "\(scenario) is a gossip-only scenario: it has no disks", "remove the option")
        }
        if let gossip, !source.isGossip {
            throw refuse("--gossip \(gossip.rawValue)", "\(scenario) is not a gossip-only scenario", "remove the option")
        }
        if let mutant, source.isGossip {
            throw refuse("--mutant \(mutant)", "\(scenario) is a gossip-only scenario: it has no mutants", "remove the option")
        }
        if let mutant, let storage, let needed = source.storageNeeded(mutant), needed != storage {
            throw refuse("--storage \(storage.rawValue)", "\(mutant) requires --storage \(needed.rawValue)", "remove the option")
        }
        guard runsAllMutants else { return }
        if source.isGossip { throw refuse("--mutants", "\(scenario) is a gossip-only scenario: it has no mutants", "remove the option") }
        let others = [("--mutant", mutant), ("--storage", storage?.rawValue), ("--trace", trace), ("--report", report)]
        for (option, value) in others where value != nil { throw refuse(option, "cannot be combined with --mutants", "remove the option") }
    }

    func traceHeader(_ source: ScenarioSource) -> TraceHeader {
        TraceHeader(
            scenario: scenario, map: map ?? source.ownMap ?? ScenarioSource.defaultMap, storage: storage?.rawValue,
            gossip: gossip?.rawValue, seed: seed,
            mutant: mutant)
    }

    /// The command that repeats one seed.
    func repeatLine(_ seed: UInt64) -> String {
        var words = ["atoll", "simulate", scenario, "--seed", "\(seed)"]
        if let map { words += ["--map", map] }
        if let storage { words += ["--storage", storage.rawValue] }
        if let gossip, gossip != .full { words += ["--gossip", gossip.rawValue] }
        if let name = mutant { words += ["--mutant", name] }
        return ShellWords.line(words)
    }
}
