import Primitives
internal import Workloads

// The prediction for a terminal and for Markdown, and the table of costs.
extension TerminalReport {
    /// Predicted, measured and error for each operation, two regions side by side.
    package func prediction() -> String {
        guard let prediction = report.prediction, !report.workloads.isEmpty else { return "" }
        var out = "Predicted and measured medians in ms (predicted under the region's name). An error above 10 % has its likely cause.\n"
        out += wrap(ComparisonOverview.stagedLegend, indent: 2)
        let regions = report.regionsByDistance
        for workload in report.workloads {
            for start in stride(from: 0, to: regions.count, by: 2) {
                let shown = Array(regions[start..<min(start + 2, regions.count)])
                var columns: [(String, TextTable.Alignment)] = [(workload.name, .left), ("cache", .left), ("kind", .left)]
                for region in shown { columns += [(String(region.id.prefix(16)), .right), ("measured", .right), ("error", .right)] }
                var table = TextTable(columns)
                for operation in report.operations(of: workload.name) {
                    for cache in ["cold", "warm"] {
                        for kind in ["nfs", "volume"] {
                            let rows = shown.map { region in
                                prediction.rows.first {
                                    $0.workload == workload.name && $0.operation == operation && $0.cache == cache && $0.kind == kind
                                        && $0.region == region.id
                                }
                            }
                            guard rows.contains(where: { $0 != nil }) else { continue }
                            table.add(row: [operation, cache, report.markedKind(kind, operation)] + rows.flatMap(Self.cells))
                        }
                    }
                }
                if !table.rows.isEmpty { out += table.text(indent: 2) + "\n" }
            }
        }
        return out + list(prediction.sentences) + "\n"
    }

    private static func cells(_ row: Prediction.Row?) -> [String] {
        guard let row else { return ["–", "", ""] }
        return [
            Figure.milliseconds(row.predictedMs), Figure.milliseconds(row.measuredMs),
            Figure.percent(row.error) + (row.cause.map { " \($0.rawValue)" } ?? ""),
        ]
    }
}

extension MarkdownReport {
    func prediction() -> String {
        guard let prediction = report.prediction, !report.workloads.isEmpty else { return "" }
        let out = heading("Predicted and measured") + list(prediction.sentences)
        var table = TextTable(
            "workload", "operation", "kind", "region", "cache", ">trips", ">predicted ms", ">measured ms", ">error",
            ">MiB/s, predicted : measured", "cause")
        for row in prediction.rows { table.add(row: row.cells(in: report)) }
        return out + "\n" + table.markdown() + paragraph(ComparisonOverview.stagedLegend)
    }

    func costs() -> String {
        guard let costs = report.costs, !costs.entries.isEmpty else { return "" }
        var table = TextTable("kind", "call", ">µs", ">ns per unit", "unit")
        for row in costs.cells { table.add(row: row) }
        return heading("Simulated cost of local calls") + paragraph(costs.origin) + "\n" + table.markdown()
    }
}

extension HTMLReport {
    func prediction() -> String {
        guard let prediction = report.prediction, !report.workloads.isEmpty else { return "" }
        let columns = [
            ("workload", true), ("operation", true), ("kind", true), ("client region", true), ("cache", true), ("trips", false),
            ("predicted ms", false), ("measured ms", false), ("error", false), ("MiB/s, predicted : measured", false), ("cause", true),
        ]
        return """
            <section id="prediction"><h2>Predicted and measured</h2>
            <p>The same workloads on the same map in the simulator, beside the measured medians.</p>
            <ul class="numbers">\(prediction.sentences.map { "<li>\(escape($0))</li>\n" }.joined())</ul>
            <details><summary>All \(prediction.rows.count) medians</summary>
            \(table(columns, prediction.rows.map { $0.cells(in: report) }))<p>\(escape(ComparisonOverview.stagedLegend))</p></details></section>

            """
    }

    func costs() -> String {
        guard let costs = report.costs, !costs.entries.isEmpty else { return "" }
        return """
            <section id="costs"><h2>Simulated cost of local calls</h2><p>\(escape(costs.origin))</p>
            <details><summary>\(costs.entries.count) kinds of calls</summary>
            \(table([("kind", true), ("call", true), ("µs", false), ("ns per unit", false), ("unit", true)], costs.cells))</details></section>

            """
    }
}

extension Prediction.Row {
    func cells(in report: ComparisonReport) -> [String] {
        let trips =
            predictedTrips == measuredTrips
            ? Figure.count(measuredTrips) : "\(Figure.count(predictedTrips)) : \(Figure.count(measuredTrips))"
        return [
            workload, operation, report.markedKind(kind, operation), region, cache, trips, Figure.milliseconds(predictedMs),
            Figure.milliseconds(measuredMs),
            Figure.percent(error), measuredMibPerS.map { "\(Figure.milliseconds(predictedMibPerS)) : \(Figure.milliseconds($0))" } ?? "",
            cause?.rawValue ?? "",
        ]
    }
}

extension WorkloadCosts {
    var cells: [[String]] {
        entries.map { entry in
            let slope = entry.nanosecondsPerUnit
            return [
                entry.kind, entry.call.rawValue, Figure.fixed(entry.microseconds, 1), slope == 0 ? "" : Figure.fixed(slope, 3),
                slope == 0 ? "" : entry.call.unit,
            ]
        }
    }
}
