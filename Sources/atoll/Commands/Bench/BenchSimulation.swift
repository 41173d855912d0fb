import APISchema
import ArgumentParser
import Comparison
import Foundation
import Primitives
import Simulation
import Workloads

/// `atoll bench simulator`: how fast clusters run under virtual time on this machine, beside what is aimed at.
struct BenchSimulator: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "simulator",
        abstract: "Benchmark the simulator on one core, with full clusters and with 1,000 gossip-only nodes.",
        discussion: "The three default scenarios take minutes in a debug build.")
    @Argument(help: "Scenarios to run.") var scenarios = ["idle-5x3", "steady-5", "gossip-1000"]
    @Option(parsing: .unconditional, help: "Random seed, 0 to 2^63-1.", transform: Seed.parse) var seed: UInt64 = 1
    @OptionGroup var output: OutputOptions

    private struct Aim {
        var eventsPerSecond: Double?
        var timesRealTime: Double?
    }

    private static let verb = "bench simulator"
    private static let aims = [
        "idle-5x3": Aim(eventsPerSecond: 700_000, timesRealTime: 1_000), "gossip-1000": Aim(timesRealTime: 10),
    ]

    func run() async throws {
        let (verb, scenarios, seed) = (Self.verb, scenarios, seed)
        let others = OtherWork()
        let sources = try scenarios.map { name in
            do {
                return try ScenarioSource(name, map: "aws")
            } catch let error as UnknownSetting {
                throw CommandFailure.usage(verb, name, error.description)
            } catch let error as SettingsError {
                throw CommandFailure.usage(verb, name, error.description)
            }
        }
        let records = try await Interruptible.run(verb) { stop in
            try await Interruptible.thread {
                try zip(scenarios, sources).map { name, source in
                    let began = ContinuousClock.now
                    let result = source.run(seed, mutant: nil, keepsTimeline: false, sink: nil) { _ in (try? stop.check()) != nil }
                    try stop.check()
                    return RunRecord(result, wall: .now - began, repeatLine: "atoll simulate \(name) --seed \(seed)")
                }
            }
        }
        let busy = others.cores()
        if let note = OtherWork.note(busy) { Terminal.error(note) }
        if output.json {
            Terminal.line(
                "{\"build\":\"\(Bench.build)\",\"cores_used_by_others\":\(busy),\"runs\":[\(records.map(\.json).joined(separator: ","))]}")
        } else {
            show(records)
        }
        // A figure of a run in which something broke is none.
        guard let broken = records.first(where: { !$0.violations.isEmpty }) else { return }
        throw CommandFailure(verb, "\(broken.scenario) seed \(seed)", broken.violations[0], hint: "`\(broken.repeatLine)` reproduces it")
    }

    private func show(_ records: [RunRecord]) {
        if let note = Bench.buildNote { Terminal.error(note) }
        Terminal.line("\(Machine.processor). One run each, on one core.")
        var table = Table("Scenario", ">Events", ">Events/s", ">Aim", ">Simulated s", ">Took s", ">Times real time", ">Aim")
        for record in records {
            let wall = max(record.wall, 1e-6)
            let aim = Self.aims[record.scenario]
            table.add(
                record.scenario, "\(record.events)", Show.figure(Double(record.events) / wall),
                aim?.eventsPerSecond.map(Show.figure) ?? "", Show.figure(record.simulated), Show.figure(record.wall),
                Show.figure(record.simulated / wall), aim?.timesRealTime.map(Show.figure) ?? "")
        }
        table.show()
    }
}
