internal import Workloads

/// Bars for NFS and the volume in each client region, with one column for a read and one for a write. It shows only operations that
/// do equal work on both kinds, so never a write that the volume merely stages.
struct RegionChart {
    enum Measure {
        case latency, throughput

        /// Candidates for each column, best first.
        fileprivate var columns: [[(operation: WorkloadOperation, title: String)]] {
            switch self {
            case .latency:
                [
                    [
                        (.readLatest, "Read the latest file"), (.openReadClose, "Read a small file"), (.readRandom, "Read 4 KiB"),
                        (.stat, "Stat a file"), (.list, "List a directory"), (.poll, "Poll a directory"), (.open, "Open a file"),
                        (.read, "Read"), (.readSequential, "Read 1 MiB"), (.resume, "Load a checkpoint"),
                    ],
                    [
                        (.publish, "Publish a file"), (.updateRecord, "Update a record"), (.contendedUpdate, "Contended update"),
                        (.saveCheckpoint, "Save a checkpoint"), (.putRevision, "Write a revision"),
                    ],
                ]
            case .throughput:
                [
                    [(.readSequential, "Read a large file"), (.resume, "Load a checkpoint"), (.read, "Read")],
                    [(.saveCheckpoint, "Save a checkpoint"), (.putRevision, "Write a revision")],
                ]
            }
        }

        func text(_ value: Double) -> String { self == .latency ? Figure.duration(value) : Figure.milliseconds(value) + " MiB/s" }
    }

    struct Pair {
        var region: String
        var nfs: Double
        var volume: Double
    }

    struct Column {
        var title: String
        var workload: String
        var operation: WorkloadOperation
        /// Nearest region first; never empty.
        var pairs: [Pair]
    }

    let measure: Measure
    let columns: [Column]
    private let regions: [ComparisonReport.MapSummary.Region]
    private let primary: String

    /// Nil if no suitable operation has results on both kinds.
    init?(_ report: ComparisonReport, _ measure: Measure) {
        let rows = report.mainRows.filter { $0.cache == "cold" }
        func column(_ workload: String, _ operation: WorkloadOperation, _ title: String) -> Column? {
            let own = rows.filter { $0.workload == workload && $0.operation == operation.rawValue }
            let pairs = report.regionsByDistance.compactMap { region -> Pair? in
                func value(_ kind: String) -> Double? {
                    own.first { $0.kind == kind && $0.region == region.id }.flatMap { measure == .latency ? $0.typicalMs : $0.mibPerS }
                }
                guard let nfs = value("nfs"), let volume = value("volume") else { return nil }
                return Pair(region: region.id, nfs: nfs, volume: volume)
            }
            return pairs.isEmpty ? nil : Column(title: title, workload: workload, operation: operation, pairs: pairs)
        }
        // The first candidate among those that cover the most regions. The choice never depends on which kind is faster.
        let columns = measure.columns.compactMap { candidates -> Column? in
            let found = candidates.flatMap { choice in report.workloads.compactMap { column($0.name, choice.operation, choice.title) } }
            let most = found.map(\.pairs.count).max()
            return found.first { $0.pairs.count == most }
        }
        guard !columns.isEmpty else { return nil }
        self.measure = measure
        self.columns = columns
        regions = report.regionsByDistance.filter { region in columns.contains { $0.pairs.contains { $0.region == region.id } } }
        primary = report.map.primary
    }

    /// Horizontal positions are percentages, so the chart fits any width and its text keeps its size.
    func svg() -> String {
        let pitch = min(98, max(42, 294 / Double(regions.count)))
        let bar = min(24, (pitch - 20) / 2)
        let share = 1 / Double(columns.count)
        var out = ""
        for (index, column) in columns.enumerated() {
            out += SVG.label(column.title, share * Double(index), 12, className: "strong")
        }
        for (line, region) in regions.enumerated() {
            let top = 20 + Double(line) * pitch
            let gap = (pitch - 20 - 2 * bar) / 4
            let distance = region.id == primary ? "primary" : "\(Figure.duration(region.rttMs)) RTT"
            out += "<line class=\"grid\" x1=\"0\" x2=\"100%\" y1=\"\(SVG.number(top))\" y2=\"\(SVG.number(top))\"/>"
            out += SVG.label("\(region.id) · \(distance)", 0, top + gap + 13, className: "soft")
            for (index, column) in columns.enumerated() {
                guard let pair = column.pairs.first(where: { $0.region == region.id }) else { continue }
                let most = max(column.pairs.map { max($0.nfs, $0.volume) }.max() ?? 0, 1e-9)
                let left = share * Double(index)
                for (kind, value, y) in [("nfs", pair.nfs, top + 2 * gap + 17), ("volume", pair.volume, top + 2 * gap + 18 + bar)] {
                    let width = max(0.005, value / most * (share - 0.21))
                    let title = "\(column.title) from \(region.id), \(HTMLReport.name(kind)): \(measure.text(value))"
                    out +=
                        "<rect class=\"fill-\(kind)\" x=\"\(SVG.percent(left))\" y=\"\(SVG.number(y))\" width=\"\(SVG.percent(width))\" "
                        + "height=\"\(SVG.number(bar - 1))\" rx=\"2\"><title>\(HTMLReport.escape(title))</title></rect>"
                    let text = measure == .latency ? Figure.duration(value) : Figure.milliseconds(value)
                    out += SVG.label(text, left + width + 0.015, y + bar / 2 + 3.5, className: "ink-\(kind)")
                }
            }
        }
        let summary = columns.flatMap { column in
            column.pairs.map { "\(column.title) from \($0.region): NFS \(measure.text($0.nfs)), volume \(measure.text($0.volume))." }
        }
        return SVG.fluid(out, height: 20 + pitch * Double(regions.count), label: summary.joined(separator: " "))
    }
}
