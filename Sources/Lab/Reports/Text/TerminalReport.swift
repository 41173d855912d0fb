import Primitives

/// The comparison for a terminal of 120 columns: one screen, or the same followed by all details.
package struct TerminalReport: Sendable {
    package static let width = 120
    package static let summaryLinesMax = 45
    package let report: ComparisonReport

    package init(_ report: ComparisonReport) { self.report = report }

    /// The answer on one screen, ending with the path of the report and the command that repeats the run. There is no final line break.
    package func summary(reportPath: String) -> String {
        if let bill = report.bill { return page(bill, reportPath: reportPath) }
        let path = PlainText.wrapped("Report: \(reportPath)", to: Self.width).prefix(4)
        let repeatLines = min(4, PlainText.wrapped(repetition, to: Self.width).count)
        let linesMax = Self.summaryLinesMax - path.count - repeatLines - 1
        // Binary search for the most rows that fit. One row always does: all sections together then take 36 lines.
        var (fitting, tooMany) = (1, linesMax + 1)
        while tooMany - fitting > 1 {
            let rows = (fitting + tooMany) / 2
            if TerminalSummary(report: report, rows: rows).lines.count <= linesMax { fitting = rows } else { tooMany = rows }
        }
        let lines = TerminalSummary(report: report, rows: fitting).lines
        return (lines + [""] + path + [repetition]).joined(separator: "\n")
    }

    var repetition: String { "Repeat: " + report.commandLines.joined(separator: "\n") }

    /// The `--verbose` form: the summary with all its rows, then the details.
    package func text() -> String {
        if let bill = report.bill { return page(bill, reportPath: nil) }
        let summary = TerminalSummary(report: report, rows: .max).lines.joined(separator: "\n") + "\n\n"
        let details = summary + migration() + advice() + sweep() + verdict() + operations() + faults() + prediction()
        return details + repetition
    }

    private func operations() -> String {
        guard !report.workloads.isEmpty else { return "" }
        let legend = [
            "cold: first access from that region; warm: repeated in the same session.",
            "×: NFS time ÷ volume time; !: some operations failed; –: unsupported or not run.", ComparisonOverview.stagedLegend,
        ]
        return "Latency by operation: median in ms (mean for bulk transfers)\n" + legend.map { wrap($0, indent: 2) }.joined() + "\n"
            + report.workloads.map { table($0) + "\n" }.joined()
    }

    /// Up to three regions side by side; more are put below.
    package func table(_ workload: ComparisonReport.WorkloadSummary) -> String {
        var out = wrap("\(workload.name) · \(workload.title)", indent: 0)
        let regions = report.regionsByDistance
        for start in stride(from: 0, to: regions.count, by: 3) {
            out += block(workload, Array(regions[start..<min(start + 3, regions.count)]))
        }
        return out
    }

    private func block(_ workload: ComparisonReport.WorkloadSummary, _ regions: [ComparisonReport.MapSummary.Region]) -> String {
        var columns: [(String, TextTable.Alignment)] = [("operation", .left), ("cache", .left)]
        for _ in regions { columns += [("NFS", .right), ("volume", .right), ("×", .right)] }
        var table = TextTable(columns)
        table.widthsMin = [20, 5] + regions.flatMap { _ in [7, 7, 6] }
        for operation in report.operations(of: workload.name) {
            for cache in ["cold", "warm"] {
                let cells = regions.flatMap { measured(workload.name, $0.id, operation, cache) }
                if cells.contains(where: { $0 != "–" && $0 != "" }) { table.add(row: [operation, cache] + cells) }
            }
        }
        // Names of the regions above their three columns.
        let widths = table.widths
        var head = "  " + String(repeating: " ", count: widths[0] + 2 + widths[1])
        for (index, region) in regions.enumerated() {
            let block = widths[(2 + 3 * index)..<(5 + 3 * index)].reduce(4, +)
            let name = "\(region.id)" + (region.id == report.map.primary ? " (primary)" : " \(Figure.milliseconds(region.rttMs)) ms")
            head += "  " + pad(PlainText.clipped(PlainText.line(name), to: block), to: block)
        }
        return PlainText.clipped(head, to: Self.width) + "\n" + table.text(indent: 2)
    }

    private func pad(_ text: String, to width: Int) -> String {
        String(repeating: " ", count: max(0, width - PlainText.width(text))) + text
    }

    private func measured(_ workload: String, _ region: String, _ operation: String, _ cache: String) -> [String] {
        let nfs = report.row(workload, "nfs", region, operation, cache)
        let volume = report.row(workload, "volume", region, operation, cache)
        func cell(_ row: ResultRow?) -> String {
            guard let row else { return "–" }
            return (row.p50Ms == nil ? "failed" : Figure.milliseconds(row.typicalMs)) + (row.errors > 0 && row.p50Ms != nil ? "!" : "")
        }
        // A staged change is less work than a durable one, so the two have no ratio.
        if volume != nil, report.isStagedOnly(operation) { return [cell(nfs), cell(volume) + "†", ""] }
        var ratio = ""
        if let a = nfs?.typicalMs, let b = volume?.typicalMs, b > 0 { ratio = Figure.factor(a / b) }
        return [cell(nfs), cell(volume), ratio]
    }

    package func verdict() -> String {
        guard !report.workloads.isEmpty else { return "" }
        let verdict = report.verdict
        return "Verdict in detail\n" + list(verdict.workloads + verdict.sentences) + "\nChoose NFS for\n" + list(verdict.chooseNfs)
            + "Choose a volume for\n" + list(verdict.chooseVolume) + "\n"
    }

    func list(_ sentences: [String]) -> String { sentences.map { wrap($0, indent: 4, bullet: "· ") }.joined() }

    /// Text in lines of at most 120 columns.
    func wrap(_ text: String, indent: Int, bullet: String = "") -> String {
        PlainText.wrapped(text, to: Self.width - indent).enumerated().map { index, line in
            let mark = index == 0 ? bullet : ""
            return String(repeating: " ", count: indent - mark.count) + mark + line + "\n"
        }.joined()
    }
}
