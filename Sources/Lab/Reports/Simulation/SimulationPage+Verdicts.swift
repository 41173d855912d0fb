// What held, what did not, and what nobody can say: a run that was stopped, a check that was given up and one that had
// nothing to look at have not held anything.
extension SimulationPage {
    func header() -> String {
        let clients = SimulationAvailability(run)
        let outcomes = clients.groups.map { "<p class=\"outcome\">\(escape(clients.sentence($0)))</p>\n" }
        let lead = [escape(clients.failureSentence), headline + manySeeds].filter { !$0.isEmpty }
        return """
            <header>
            <p class="eyebrow">Simulated in virtual time with modelled clients, not measured · \(escape(run.scenario)) · seed \(run.seed)</p>
            <h1>\(escape(run.title))</h1>
            <p class="lead">\(lead.joined(separator: " "))</p>
            \(outcomes.joined())</header>

            """
    }

    private var findings: Int { run.checks.reduce(0) { $0 + $1.findings.count } }
    private var undecided: UInt64 { run.checks.reduce(0) { $0 + $1.undecided } }

    private var headline: String {
        let broken = findings == 1 ? "1 violation was found" : "\(findings) violations were found"
        if let stop = run.stop {
            let time = Figure.duration(stop.at * 1_000)
            let place = "The run was stopped after \(time) of simulated time, in the phase “\(escape(stop.phase))”."
            return findings == 0
                ? "\(place) No violation was found by then. The final checks did not run." : "\(place) \(broken) by then."
        }
        guard findings == 0 else { return "\(broken)." }
        return undecided == 0 ? "All checks passed." : "Undecided: \(undecided). All other checks passed."
    }

    private var manySeeds: String {
        let ended = run.seeds.filter { !$0.isStopped }
        let failed = run.seeds.count { $0.violations > 0 }
        let open = run.seeds.count { $0.violations == 0 && $0.undecided > 0 && !$0.isStopped }
        let words = (failed == 0 ? "none" : "\(failed)") + " failed" + (open > 0 ? ", \(open) with undecided checks" : "")
        if let asked = run.stoppedOf, asked > 1 {
            return " Stopped when \(ended.count) of \(Figure.grouped(Double(asked))) seeds had finished: \(words)."
        }
        return run.seeds.count > 1 ? " Of \(run.seeds.count) seeds, \(words)." : ""
    }

    func checkers() -> String {
        let rows = run.checks.map { "<dt>\(escape($0.name))</dt><dd>\(verdict($0))</dd>\n" }
        return fold("checks", "Checks", "<dl class=\"fairness\">\n\(rows.joined())</dl>", isOpen: findings > 0)
    }

    private func verdict(_ check: SimulationSummary.Check) -> String {
        let count = "\(Figure.grouped(Double(check.checked))) \(escape(check.unit))"
        let open = check.undecided > 0 ? ", <span class=\"open\">undecided: \(check.undecided)</span>" : ""
        return switch check.verdict {
        case .broken:
            "<span class=\"bad\">violations: \(check.findings.count)</span> <span class=\"soft\">in \(count)\(open)</span>"
                + check.findings.prefix(10).map { "<br><span class=\"found\">\(escape($0))</span>" }.joined()
                + (check.findings.count > 10 ? "<br>and \(check.findings.count - 10) more" : "")
        case .stopped where check.checked == 0: "<span class=\"soft\">nothing was checked before the run was stopped</span>"
        case .stopped:
            "checked up to \(Figure.duration((run.stop?.at ?? run.simulated) * 1_000)), not at the end"
                + " <span class=\"soft\">(\(count)\(open))</span>"
        case .undecided:
            "<span class=\"open\">undecided: \(check.undecided)</span> <span class=\"soft\">of \(count); the rest passed</span>"
        case .nothing: "<span class=\"soft\">nothing to check: 0 \(escape(check.unit))</span>"
        case .held: "passed <span class=\"soft\">(\(count))</span>"
        }
    }

    func verdict(_ seed: SimulationSummary.Seed) -> String {
        if seed.violations > 0 { return "<span class=\"bad\">\(seed.violations)</span>" }
        if seed.isStopped { return "<span class=\"open\">stopped</span>" }
        return seed.undecided > 0 ? "<span class=\"open\">undecided: \(seed.undecided)</span>" : "passed"
    }
}
