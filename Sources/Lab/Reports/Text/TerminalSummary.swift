import Primitives

/// The first screen of a comparison. Tables and lists show at most `rows` entries, and say so if they omit any.
struct TerminalSummary {
    let report: ComparisonReport
    let rows: Int

    private var overview: ComparisonOverview { ComparisonOverview(report: report) }
    private static let tableWidth = TerminalReport.width - 2

    /// Sections in reading order, separated by empty lines.
    var lines: [String] {
        let sections = [opening, advice, sweep, migration, program, workloads, latencies, replication, outcome, warnings]
        return Array(sections.filter { !$0.isEmpty }.joined(separator: [""]))
    }

    /// How the figures were obtained. The smallest layout has only one line for that.
    private var opening: [String] {
        let sentences = [report.provenance] + report.conditions
        return rows > 1 ? sentences.flatMap { paragraph($0) } : paragraph(sentences.joined(separator: " "))
    }

    private var advice: [String] {
        guard let advice = report.advice, let best = advice.choices.first else { return [] }
        let table = advice.table(namesVoters: false)
        var shown = table
        shown.rows = Array(table.rows.prefix(rows))
        return paragraph("Where to put a volume: \(best.summary)") + paragraph(best.command, indent: 2) + lines(shown)
            + omitted([(shown.rows.count, table.rows.count, "layouts")]) + paragraph(advice.assumption, indent: 2)
    }

    private var sweep: [String] {
        guard let sweep = report.sweep else { return [] }
        let caption = "Sweep over \(sweep.parameter) (\(sweep.meaning)). Faster file system in one cold pass"
        let fits = sweep.matrix(withTimes: false)?.width ?? 0 <= Self.tableWidth
        return matrix(caption, rowsAre: "rows", columnsAre: "points", extraColumns: 1) { sweep.matrix(withTimes: $0, withRoundTrips: fits) }
    }

    /// A sweep needs the screen for its regions, and its table includes the first point.
    private var showsWorkloads: Bool { report.sweep == nil || rows == .max }

    private var migration: [String] { report.migrationAlert.map { paragraph($0, linesMax: rows == 1 ? 2 : 3) } ?? [] }

    private var program: [String] {
        guard let answer = report.programAnswer, let command = overview.programCommand else { return [] }
        let all = overview.programRegions
        let regions = Self.spread(all.count, rows).map { all[$0] }
        let head = paragraph(answer) + paragraph(command, indent: 2, linesMax: rows == .max ? .max : min(rows, 2))
        guard !all.isEmpty else { return head }
        return head + lines(overview.programTable(regions)) + paragraph(ComparisonOverview.programCaption, indent: 2)
            + omitted([(regions.count, all.count, "regions")])
    }

    private var workloads: [String] {
        guard showsWorkloads, let headline = overview.headline else { return [] }
        var table = matrix(ComparisonOverview.matrixCaption, rowsAre: "workloads", columnsAre: "regions", overview.matrix)
        // With a row for each region, the times of a few workloads may still fit.
        if let wide = overview.matrix(withTimes: true), wide.width > Self.tableWidth {
            let tall = wide.transposed(corner: "client region")
            if tall.width <= Self.tableWidth, tall.rows.count <= rows {
                table = paragraph(ComparisonOverview.matrixCaption + " (NFS / volume):") + lines(tall)
            }
        }
        if rows > 1, let legend = Verdict.unclearLegend(report.verdict.workloadPasses.filter { $0.cache == "cold" }) {
            table += paragraph(legend, indent: 2)
        }
        return paragraph(headline) + (table.isEmpty ? [] : [""] + table)
    }

    /// Loses rows before the other tables do.
    private var latencies: [String] {
        let latencies = TerminalLatencies(report)
        var table = latencies.table
        let count = table.rows.count
        guard showsWorkloads, rows > 2, count > 0 else { return [] }
        table.rows = Array(table.rows.prefix(rows - 2))
        return paragraph(latencies.caption) + lines(table) + omitted([(table.rows.count, count, "workloads")])
    }

    private var replication: [String] {
        let all = report.regionsByDistance
        let regions = Self.spread(all.count, 5).map { all[$0] }
        guard showsWorkloads, rows > 1, let table = overview.replicationTable(regions) else { return [] }
        return paragraph(overview.replicationCaption + ":") + lines(table) + omitted([(regions.count, all.count, "regions")])
    }

    private var outcome: [String] {
        guard overview.headline != nil || report.faults?.verdictSentence != nil else { return [] }
        return paragraph(overview.primaryLoss) + (report.prediction?.headline.map { paragraph("Simulator: \($0)") } ?? [])
    }

    private var warnings: [String] {
        let all = overview.warnings
        let shown = all.prefix(rows == .max ? .max : min(rows, 3))
        return shown.flatMap { paragraph("Warning: \($0)") } + omitted([(shown.count, all.count, "warnings")])
    }

    /// A table with both times in each cell if that fits; otherwise with the factor only, and as many columns as fit.
    /// The last `extraColumns` do not count as `columnsAre`.
    private func matrix(
        _ caption: String, rowsAre: String, columnsAre: String, extraColumns: Int = 0, _ make: (_ withTimes: Bool) -> TextTable?
    ) -> [String] {
        guard let detailed = make(true), let brief = make(false) else { return [] }
        let hasTimes = detailed.width <= Self.tableWidth
        let table = hasTimes ? detailed : brief
        let columns = table.header.count - 1
        let kept = Self.spread(table.rows.count, rows)
        func part(_ count: Int) -> TextTable { table.selecting(rows: kept, columns: [0] + Self.spread(columns, count).map { $0 + 1 }) }
        var count = min(columns, 2)
        while count < columns, part(count + 1).width <= Self.tableWidth { count += 1 }
        return paragraph(caption + (hasTimes ? " (NFS / volume):" : ":")) + lines(part(count))
            + omitted([(kept.count, table.rows.count, rowsAre), (count - extraColumns, columns - extraColumns, columnsAre)])
    }

    /// At most `limit` evenly spaced indices below `count`. They include the last and, if there are several, the first.
    private static func spread(_ count: Int, _ limit: Int) -> [Int] {
        guard count > limit else { return Array(0..<count) }
        return limit == 1 ? [count - 1] : (0..<limit).map { $0 * (count - 1) / (limit - 1) }
    }

    private func omitted(_ counts: [(shown: Int, all: Int, noun: String)]) -> [String] {
        let parts = counts.filter { $0.shown < $0.all }.map { "\($0.shown) of \($0.all) \($0.noun)" }
        return parts.isEmpty ? [] : ["  Showing \(Figure.joined(parts)); the report has all."]
    }

    private func lines(_ table: TextTable) -> [String] { table.lines(indent: 2) }

    /// Paragraphs shrink along with tables, but later.
    private func paragraph(_ text: String, indent: Int = 0, linesMax: Int? = nil) -> [String] {
        let limit = linesMax ?? (rows == .max ? .max : min(2 * rows - 1, 5))
        let columns = TerminalReport.width - indent
        var lines = PlainText.wrapped(text, to: columns)
        if lines.count > limit {
            lines = lines.prefix(limit - 1) + [PlainText.clipped(lines[limit - 1] + " " + lines[limit], to: columns)]
        }
        return lines.map { String(repeating: " ", count: indent) + $0 }
    }
}
