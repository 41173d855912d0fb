import Primitives
import Reports
import Simulation

/// The longest period without a success, for one kind of work from one client region in one run.
struct Stall: Sendable {
    let kind: RunTimeline.Kind
    let region: String
    let seconds: Double
    let began: Double
    /// Whether it was longer than the run's outage threshold.
    let isOutage: Bool
    /// The share of the time outside all outages; nil if no time passed.
    let availability: Double?

    static func all(in timeline: RunTimeline?) -> [Stall] {
        guard let timeline else { return [] }
        return timeline.series.map {
            Stall(
                kind: $0.kind, region: $0.region.name, seconds: Double($0.longestGap) / 1e9, began: Double($0.gapBegan) / 1e9,
                isOutage: $0.longestGap > timeline.outage, availability: $0.availability)
        }
    }
}

/// The longest stall and the outages of any number of runs, by client region and kind of work.
struct StallTable: Sendable {
    private struct Cell {
        var longest: Stall
        var seed: UInt64
        var runsWithOutage = 0
    }

    private var cells: [String: [RunTimeline.Kind: Cell]] = [:]
    private var runs = 0
    private var thresholds: Set<Double> = []
    /// The region failures of a single run, which explain the outages of the clients in them.
    var failures: [SimulationSummary.RegionFailure] = []

    mutating func add(_ record: RunRecord) {
        guard !record.stalls.isEmpty, let threshold = record.outageThreshold else { return }
        runs += 1
        thresholds.insert(threshold)
        for stall in record.stalls {
            var cell = cells[stall.region]?[stall.kind] ?? Cell(longest: stall, seed: record.seed)
            // Seeds finish in any order, so a tie goes to the lower one.
            if (stall.seconds, cell.seed) > (cell.longest.seconds, record.seed) { (cell.longest, cell.seed) = (stall, record.seed) }
            if stall.isOutage { cell.runsWithOutage += 1 }
            cells[stall.region, default: [:]][stall.kind] = cell
        }
    }

    /// Empty if the runs had no clients.
    var lines: [String] { runs == 0 ? [] : [caption] + table.text(indent: 2).split(separator: "\n").map(String.init) }
    var markdown: [String] { runs == 0 ? [] : ["", "## Outages", "", caption, "", String(table.markdown().dropLast())] }

    private var caption: String {
        let (low, high) = (Figure.duration(thresholds.min().map { $0 * 1_000 }), Figure.duration(thresholds.max().map { $0 * 1_000 }))
        return "Longest stall (time without a successful operation)\(runs > 1 ? " in \(runs) seeds" : ""); "
            + "a stall above \(low == high ? low : "\(low) to \(high), by map,") is an outage:"
    }

    private var table: TextTable {
        let names: [(RunTimeline.Kind, String)] = [(.nfs, "NFS"), (.volume, "volume reads, staged writes"), (.commit, "volume commits")]
        let kinds = names.filter { kind, _ in cells.values.contains { $0[kind] != nil } }
        var table = TextTable([("client region", .left)] + kinds.map { ($0.1, .left) })
        for region in cells.keys.sorted() {
            let causes = Set(failures.filter { $0.region == region }.map(\.cause.rawValue)).sorted()
            let label = causes.isEmpty ? region : "\(region) (\(causes.joined(separator: ", ")))"
            table.add(row: [label] + kinds.map { kind, _ in cells[region]?[kind].map(text) ?? "–" })
        }
        return table
    }

    private func text(_ cell: Cell) -> String {
        let time = Figure.duration(cell.longest.seconds * 1_000)
        guard runs == 1 else {
            return "\(time) (seed \(cell.seed))" + (cell.runsWithOutage > 0 ? ", outage in \(cell.runsWithOutage)" : "")
        }
        guard cell.longest.isOutage else { return time }
        return "\(time) outage" + (cell.longest.availability.map { ", \(Figure.rounded($0 * 100, 1)) % available" } ?? "")
    }
}
