import Console
import Experiments
import Foundation
import Primitives
import Simulation

/// `atoll bench simulator`: measures how fast scenarios run in virtual time, and compares that with the targets.
package enum SimulatorSuite {
    private struct Aim {
        var eventsPerSecond: Double?
        var timesRealTime: Double?
    }

    private static let verb = "bench simulator"
    private static let aims = [
        "idle-5x3": Aim(eventsPerSecond: 700_000, timesRealTime: 1_000), "gossip-1000": Aim(timesRealTime: 10),
    ]

    package static func run(scenarios: [String], seed: UInt64, json: Bool) async throws {
        let others = OtherWork()
        let sources = try scenarios.map { name in
            try readingSettings {
                try ScenarioSource(name, map: ScenarioSource.defaultMap)
            } failure: {
                .usage(verb, name, $0)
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
        OtherWork.warn(busy)
        if json {
            Terminal.line(
                "{\"build\":\"\(BenchHeader.build)\",\"cores_used_by_others\":\(busy),\"runs\":[\(records.map(\.json).joined(separator: ","))]}"
            )
        } else {
            show(records)
        }
        // A figure of a run in which something broke is none.
        guard let broken = records.first(where: { !$0.violations.isEmpty }) else { return }
        throw CommandFailure(verb, "\(broken.scenario) seed \(seed)", broken.violations[0], hint: "`\(broken.repeatLine)` reproduces it")
    }

    private static func show(_ records: [RunRecord]) {
        BenchHeader.show(". One run each, on one core.")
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
