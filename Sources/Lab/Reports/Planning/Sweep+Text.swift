import Primitives

// Sweeps as tables and phrases, for the terminal and Markdown.
extension Sweep {
    /// The first point as `rtt=20ms`, which the report's other sections describe. Nil if they describe the unchanged workloads.
    var firstSetting: String? { parameter == Self.readsPerWrite || points.isEmpty ? nil : "\(parameter)=\(label(0))" }

    var workloads: [(name: String, curves: [RegionCurve])] {
        curves.map { mean in (mean.workload, (regionCurves ?? []).filter { $0.workload == mean.workload }) }
    }

    var introduction: String {
        let counting = parameter == Self.readsPerWrite ? " Each operation of the mix counts once; commits and reloads are not scaled." : ""
        return "\(meaning.prefix(1).uppercased() + meaning.dropFirst()).\(counting) Times are for one pass with a cold cache. "
            + "RTT is a client region’s round-trip time to the primary region."
    }

    func label(_ index: Int) -> String { points[index].label + (unit == .factor ? "×" : "") }

    /// The region with the round-trip times at which it ran: `eu-west-1 (9.10–45.5 ms RTT)`.
    func label(_ curve: RegionCurve) -> String {
        let times = curve.rttMs.compactMap { $0 }
        guard let low = times.min(), let high = times.max() else { return curve.region }
        guard high > 0 else { return "\(curve.region) (primary)" }
        let range = low == high ? "" : (low == 0 ? "0" : Figure.milliseconds(low)) + "–"
        return "\(curve.region) (\(range)\(Figure.milliseconds(high)) ms RTT)"
    }

    /// `volume above 31.0 ms`, or the faster kind if there is no crossover.
    func outcome(_ curve: RegionCurve) -> String {
        guard curve.crossovers.isEmpty else {
            return curve.crossovers.map { crossing in
                let isOwn = crossing.rttMs == 0 || (unit == .milliseconds && abs(crossing.rttMs - crossing.at) < 0.01)
                let own = parameter == "rtt" && !isOwn ? " (own RTT \(Figure.duration(crossing.rttMs)))" : ""
                return "\(HTMLReport.name(crossing.faster)) above \(words(crossing.at))\(own)"
            }.joined(separator: ", ")
        }
        let winners = points.indices.compactMap { curve.pass($0)?.faster }
        let counts = [Verdict.Pass.Faster.volume, .nfs, .even].map { kind in (kind, winners.count { $0 == kind }) }.filter { $0.1 > 0 }
        return counts.map { kind, count in
            let name = kind == .even ? "no clear difference" : HTMLReport.name(kind.rawValue)
            return count == points.count ? "\(name) at every point" : "\(name) at \(count) \(count == 1 ? "point" : "points")"
        }.joined(separator: ", ")
    }

    private func words(_ value: Double) -> String {
        switch unit {
        case .milliseconds: Figure.duration(value)
        case .factor: Figure.factor(value) + "×"
        case .megabitsPerSecond: Figure.count(value) + " Mbit/s"
        case .bytes: Figure.bytes(UInt64(max(0, min(value, 1e15))))
        case nil: Figure.factor(value)
        }
    }

    /// A row for each workload and client region: the faster kind at each point, then the crossover.
    func matrix(withTimes: Bool, withRoundTrips: Bool = true) -> TextTable? {
        guard let all = regionCurves, !all.isEmpty else { return nil }
        let isOne = curves.count == 1
        let first = isOne ? "\(all[0].workload), from" : "workload, from"
        var table = TextTable([(first, .left)] + order.map { (label($0), .left) } + [("faster", .left)])
        for curve in all {
            let cells = order.map { ComparisonOverview.cell(curve.pass($0), withTimes: withTimes) }
            let region = withRoundTrips || curve.rttMs.allSatisfy { $0 == 0 } ? label(curve) : curve.region
            table.add(row: [(isOne ? "" : "\(curve.workload), ") + region] + cells + [outcome(curve)])
        }
        return table
    }

    func table(_ curves: [RegionCurve]) -> TextTable {
        var table = TextTable([
            ("client region", .left), (parameter, .right), ("RTT ms", .right), ("NFS ms", .right), ("volume ms", .right), ("faster", .left),
        ])
        for curve in curves {
            for index in order {
                guard let pass = curve.pass(index) else { continue }
                table.add(row: [
                    curve.region, label(index), pass.rttMs == 0 ? "primary" : Figure.milliseconds(pass.rttMs),
                    Figure.milliseconds(pass.nfsMs), Figure.milliseconds(pass.volumeMs), ComparisonOverview.winner(pass),
                ])
            }
        }
        return table
    }
}

extension TerminalReport {
    package func sweep() -> String {
        guard let sweep = report.sweep else { return "" }
        var out = "Sweep in detail\n" + wrap(sweep.introduction, indent: 2)
        for (name, curves) in sweep.workloads { out += wrap(name, indent: 2) + sweep.table(curves).text(indent: 4) }
        return out + "\n"
    }
}

extension MarkdownReport {
    func sweep() -> String {
        guard let sweep = report.sweep else { return "" }
        var out = heading("Sweep over \(sweep.parameter)") + paragraph(sweep.introduction)
        if let matrix = sweep.matrix(withTimes: false) { out += "\n" + matrix.markdown() }
        for (name, curves) in sweep.workloads { out += heading(name, level: 3) + "\n" + sweep.table(curves).markdown() }
        return out
    }
}
