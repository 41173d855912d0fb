import Console
import Simulation

/// For each fault built in on purpose, how many seeds it takes until a checker sees it, and whether it is the one that must.
struct MutantTable {
    /// Those that random worlds do not reach, and the scenarios that do.
    private static let places = [
        "vouch-ignored": "vouching", "lease-without-drift": "lease-drift", "copies-not-read": "surplus-copies",
        "failed-listing-ignored": "leaderless-listing", "clone-unverified": "clone-corruption",
    ]

    let source: ScenarioSource
    let job: SimulationJob

    func run() async throws {
        let (first, count) = (job.seed, job.seeds)
        var missed: [String] = []
        var strays: [String] = []
        var rows = ["| mutant | seeds needed | expected violation | detected violations |", "|---|---|---|---|"]
        for mutant in source.mutants {
            var one = job
            one.mutant = mutant
            one.untilFailure = true
            let place = job.scenario == "swarm" ? Self.places[mutant] : nil
            if let place { one.scenario = place }
            let source = try place.map { try ScenarioSource($0, map: ScenarioSource.defaultMap) } ?? source
            let wanted = source.kind(of: mutant)
            // What a fault leads to may be seen before the fault itself is; then it goes on behind that seed.
            var (next, caught, seen) = (first, nil as RunRecord?, [] as [Violation.Kind])
            while !seen.contains(wanted), next < first + UInt64(count) {
                (one.seed, one.seeds) = (next, Int(first + UInt64(count) - next))
                let state = try await SeedRunner(source: source, job: one).run()
                if let signal = state.signal {
                    for row in rows { Terminal.line(row) }
                    let ended = Int(next - first) + state.done
                    Terminal.error("stopped at \(mutant): \(ended) of its seeds had finished; the remaining mutants were not run")
                    throw StopRequest.exitCode(signal)
                }
                guard let found = state.results.filter({ !findings($0).isEmpty }).min(by: { $0.seed < $1.seed }) else { break }
                (next, caught, seen) = (found.seed + 1, found, findings(found))
            }
            let within = place.map { " of `\($0)`" } ?? ""
            guard let caught else {
                missed.append(mutant)
                rows.append("| \(mutant) | more than \(count)\(within) | \(wanted.rawValue) | - |")
                continue
            }
            let needed = seen.contains(wanted) ? "\(caught.seed - first + 1)" : "more than \(count)"
            rows.append("| \(mutant) | \(needed)\(within) | \(wanted.rawValue) | \(seen.map(\.rawValue).joined(separator: ", ")) |")
            if !seen.contains(wanted) { strays.append("\(mutant) (seed \(caught.seed))") }
            Terminal.error("\(mutant): seed \(caught.seed): \(caught.violations.first { !Self.isExpectation($0) } ?? "")")
        }
        for row in rows { Terminal.line(row) }
        guard strays.isEmpty else {
            throw CommandFailure(
                "simulate", "mutants",
                "detected as the wrong kind of violation: \(strays.joined(separator: ", "))"
                    + (missed.isEmpty ? "" : "; not detected: \(missed.joined(separator: ", "))"),
                hint: "inspect the checker that should detect them (`Mutant.kind`)")
        }
        guard missed.isEmpty else {
            throw CommandFailure("simulate", "mutants", "not detected: \(missed.joined(separator: ", "))", hint: "increase --seeds")
        }
    }

    /// The kinds of what a run found, in the order of `Violation.Kind`. A run that only did too little, or left something undecided,
    /// has not seen anything.
    private func findings(_ record: RunRecord) -> [Violation.Kind] {
        Violation.Kind.allCases.filter { kind in
            kind != .expectation && record.violations.contains { $0.hasPrefix("\(kind.rawValue) at ") }
        }
    }

    private static func isExpectation(_ violation: String) -> Bool { violation.hasPrefix("\(Violation.Kind.expectation.rawValue) at ") }
}
