import Primitives

/// `report.md`: the terminal's summary in the same order, then the details and the method, for a pull request or a wiki.
package struct MarkdownReport: Sendable {
    package let report: ComparisonReport
    package init(_ report: ComparisonReport) { self.report = report }

    package func text() -> String { (report.bill.map(page) ?? summary() + migration() + details() + method()) + repetition() }

    /// An indented code block, which no text in the command can end.
    private func repetition() -> String { paragraph("To repeat this run:") + "\n" + report.commandLines.map { "    \($0)\n" }.joined() }

    private func summary() -> String {
        let overview = ComparisonOverview(report: report)
        var out = PlainText.markdownBlock(report.provenance) + "\n"
        if !report.conditions.isEmpty { out += paragraph(report.conditions.joined(separator: " ")) }
        out += "\n# NFS or a volume?\n"
        if let expectation = report.expectation { out += paragraph(expectation.summary) }
        out += advice() + sweep()
        if let answer = report.programAnswer, let command = overview.programCommand {
            out += heading("Your command") + (report.migrationAlert.map(paragraph) ?? "") + paragraph(answer) + paragraph(command)
            out += "\n" + overview.programTable(overview.programRegions).markdown() + paragraph(ComparisonOverview.programCaption)
        }
        if let headline = overview.headline { out += heading("Workloads") + "\n**\(PlainText.markdownBlock(headline))**\n" }
        if let matrix = overview.matrix(withTimes: true) {
            out += paragraph(ComparisonOverview.matrixCaption + " (NFS / volume):") + "\n" + matrix.markdown()
            if let legend = Verdict.unclearLegend(report.verdict.workloadPasses.filter { $0.cache == "cold" }) { out += paragraph(legend) }
        }
        out += latency()
        if let table = overview.replicationTable(report.regionsByDistance), let source = report.replicationSource {
            out += heading("New data") + paragraph(overview.replicationCaption + ":") + "\n" + table.markdown() + paragraph(source.sentence)
        }
        if overview.headline != nil || report.faultSource != nil {
            out += heading("Availability") + paragraph(overview.primaryLoss)
            if let source = report.faultSource { out += paragraph(source.sentence) }
        }
        let warnings = overview.warnings
        return warnings.isEmpty ? out : out + heading("Warnings") + list(warnings)
    }

    /// The figures of the latency card in `report.html`.
    private func latency() -> String {
        guard let chart = RegionChart(report, .latency) else { return "" }
        var table = TextTable("operation", "client region", ">NFS", ">NFS p99", ">volume", ">volume p99")
        for column in chart.columns {
            for pair in column.pairs {
                let times: [Double?] = [pair.nfs, pair.nfsRow.p99Ms, pair.volume, pair.volumeRow.p99Ms]
                table.add(row: ["\(column.title), \(column.statistic)", pair.region] + times.map { Figure.duration($0) })
            }
        }
        let notes: [String?] = [chart.source.sentence, chart.sampleWarning]
        let caption = "Single operations with empty caches, and their 99th percentile (p99). Volume writes include the commit."
        let footer = paragraph(notes.compactMap { $0 }.joined(separator: " "))
        return heading("Latency") + paragraph(caption) + "\n" + table.markdown() + footer
    }

    private func details() -> String {
        guard !report.workloads.isEmpty else { return faults() }
        let verdict = report.verdict
        var out = heading("Verdict in detail") + list(verdict.workloads + verdict.sentences) + "\n" + passes()
        out += heading("Which to use") + paragraph("Choose NFS for:") + list(verdict.chooseNfs)
        out += paragraph("Choose a volume for:") + list(verdict.chooseVolume)
        for workload in report.workloads {
            out += heading("\(workload.name): \(workload.title)") + paragraph(workload.imitates) + "\n" + table(workload)
            if report.operations(of: workload.name).contains(where: report.isStagedOnly) {
                out += paragraph(ComparisonOverview.stagedLegend)
            }
        }
        out += faults() + heading("NFS latency predicted from round trips") + "\n" + checks()
        out += heading("Break-even round-trip time") + paragraph("R is the round-trip time to the primary region.") + "\n" + crossovers()
        if report.crossovers.contains(where: { report.isStagedOnly($0.operation) }) { out += paragraph(ComparisonOverview.stagedLegend) }
        return out + heading("Traffic between regions") + "\n" + traffic() + prediction() + costs()
    }

    private func method() -> String {
        let items = report.fairness.map { name, text in
            name.isEmpty ? "- \(PlainText.markdownBlock(text))\n" : "- **\(PlainText.markdown(name))**: \(PlainText.markdown(text))\n"
        }
        return heading("Method") + "\n" + items.joined()
    }

    // Each block escapes its text and starts with the empty line that separates it from the one before.
    func heading(_ text: String, level: Int = 2) -> String { "\n\(String(repeating: "#", count: level)) \(PlainText.markdown(text))\n" }

    func paragraph(_ text: String) -> String { "\n\(PlainText.markdownBlock(text))\n" }

    func list(_ items: [String], keepingCode: Bool = false) -> String {
        "\n" + items.map { "- \(PlainText.markdownBlock($0, keepingCode: keepingCode))\n" }.joined()
    }

    private func passes() -> String {
        var table = TextTable("workload", "region", "cache", ">NFS ms", ">volume ms", "faster")
        for pass in report.verdict.workloadPasses {
            table.add(row: [
                pass.workload, pass.region, pass.cache, Figure.milliseconds(pass.nfsMs), Figure.milliseconds(pass.volumeMs),
                ComparisonOverview.winner(pass),
            ])
        }
        return table.markdown()
    }

    private func table(_ workload: ComparisonReport.WorkloadSummary) -> String {
        var table = TextTable(
            "operation", "region", "kind", "cache", ">samples", ">p50 ms", ">p90 ms", ">p99 ms", ">p50 range ms", ">MiB/s", ">round trips",
            ">wide-area bytes", ">cost", ">errors")
        for row in report.ordered(workload.name) {
            let spread = "\(Figure.milliseconds(row.spread.p50MinMs))–\(Figure.milliseconds(row.spread.p50MaxMs))"
            table.add(row: [
                row.operation, row.region, report.markedKind(row.kind, row.operation), row.cache, "\(row.samples)",
                Figure.milliseconds(row.p50Ms),
                Figure.milliseconds(row.p90Ms), Figure.milliseconds(row.p99Ms), spread, row.mibPerS.map { Figure.milliseconds($0) } ?? "",
                Figure.count(row.wanRoundTrips), Figure.bytes(row.wanBytes), Figure.dollars(row.costUsd), "\(row.errors)",
            ])
        }
        return table.markdown()
    }

    private func checks() -> String {
        var table = TextTable(
            "workload", "operation", "cache", ">round trips", ">RTT ms", ">local ms", ">predicted ms", ">measured ms", ">error")
        for check in report.roundTripChecks {
            table.add(row: [
                check.workload, check.operation, check.cache, Figure.count(check.roundTrips), Figure.milliseconds(check.rttMs),
                Figure.milliseconds(check.localMs), Figure.milliseconds(check.predictedMs), Figure.milliseconds(check.measuredMs),
                Figure.percent(check.error),
            ])
        }
        return table.markdown()
    }

    private func crossovers() -> String {
        var table = TextTable("workload", "operation", "NFS", "volume", "faster")
        for line in report.crossovers {
            table.add(row: [
                line.workload, line.operation, Self.formula(line.nfsHomeMs, line.nfsTrips),
                Self.formula(line.volumeHomeMs, line.volumeTrips) + (report.isStagedOnly(line.operation) ? "†" : ""), line.words,
            ])
        }
        return table.markdown()
    }

    static func formula(_ home: Double, _ trips: Double) -> String {
        "\(Figure.milliseconds(home)) ms" + (trips > 0 ? " + \(Figure.count(trips)) × R" : "")
    }

    private func traffic() -> String {
        var table = TextTable("workload", "kind", "phase", "link", ">bytes", ">cost")
        for row in report.traffic where row.bytes > 0 {
            table.add(row: [row.workload, row.kind, row.phase, "\(row.from) → \(row.to)", Figure.bytes(row.bytes), Figure.dollars(row.usd)])
        }
        return table.markdown()
    }
}

extension ComparisonReport {
    /// The kind for a table cell, with a dagger if the figures beside it are for a change that is only staged.
    func markedKind(_ kind: String, _ operation: String) -> String { kind == "volume" && isStagedOnly(operation) ? "volume†" : kind }
}

extension Crossover {
    /// Whether a volume only stages it, so that its time is not yet that of a published change.
    package var isStaged: Bool { ["create-write-close", "rename", "remove"].contains(operation) }

    /// Which kind is faster, as a phrase.
    package var words: String {
        switch answer {
        case .flips: "volume above \(Figure.milliseconds(rttMs)) ms\(isStaged ? ", excluding its commit" : "")"
        case .flipsBack: "network file system above \(Figure.milliseconds(rttMs)) ms"
        case .volumeAlways: "volume at any distance, \(factors)\(isStaged ? ", excluding its commit" : "")"
        case .nfsAlways: "network file system at any distance, \(factors)"
        }
    }

    /// By how much the faster one is: `even at home, 43 times at 150 ms`.
    private var factors: String {
        func one(_ factor: Double) -> String {
            let times = answer == .nfsAlways ? 1 / max(factor, 1e-6) : factor
            if times * Verdict.evenFactor <= 1 { return "\(Figure.factor(1 / max(times, 1e-6))) times slower" }
            return times < Verdict.evenFactor ? "even" : "\(Figure.factor(times)) times"
        }
        guard farRttMs > 0 else { return "\(one(homeFactor)) at home" }
        return "\(one(homeFactor)) at home, \(one(farFactor)) at \(Figure.milliseconds(farRttMs)) ms"
    }
}
