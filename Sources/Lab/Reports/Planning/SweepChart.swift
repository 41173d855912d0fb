internal import Foundation

/// NFS time ÷ volume time over a sweep, on a logarithmic axis, with one line for each client region. Horizontal positions are
/// percentages, so the chart fits any width and its text keeps its size.
struct SweepChart {
    static let style = """
        .sweeps { --r0: #1b1e23; --r1: #2563eb; --r2: #b0368a; --r3: #8a6d00; --r4: #c2410c; --r5: #6f7782; display: grid; gap: 12px;
          grid-template-columns: repeat(auto-fit, minmax(min(440px, 100%), 1fr)); margin-bottom: 14px; }
        @media (prefers-color-scheme: dark) { .sweeps { --r0: #e6e8eb; --r1: #6ea8fe; --r2: #f08fd0; --r3: #e8d44d; --r4: #fb923c;
          --r5: #9aa3ae; } }
        .sweeps figure { margin: 0; padding: 14px; min-width: 0; max-width: 860px; border: 1px solid var(--line); border-radius: 12px;
          background: var(--card); }
        .sweeps .frame { padding: 10px 4px 6px 40px; } .sweeps .equal { stroke: var(--soft); stroke-dasharray: 5 4; }
        .sweeps ul { list-style: none; padding: 0; margin: 0; font-size: 14px; line-height: 1.35; }
        .sweeps li { display: flex; gap: 8px; margin: 4px 0 0; overflow-wrap: anywhere; } .sweeps li svg { flex: none; }
        """

    private let sweep: Sweep
    private let curves: [Sweep.RegionCurve]
    /// Every region of the sweep, so that each has the same colour in all charts.
    private let regions: [String]
    /// Natural logarithms of the ratios at the bottom and the top.
    private let range: (low: Double, high: Double)
    private let values: [Double]
    private static let height = 240.0

    init(_ sweep: Sweep, _ curves: [Sweep.RegionCurve]) {
        self.sweep = sweep
        self.curves = curves
        var regions: [String] = []
        for curve in sweep.regionCurves ?? [] where !regions.contains(curve.region) { regions.append(curve.region) }
        self.regions = regions
        let ratios = curves.flatMap { curve in sweep.points.indices.compactMap { curve.pass($0).map(Self.logRatio) } }
        let (low, high) = (min(ratios.min() ?? 0, -0.2), max(ratios.max() ?? 0, 0.2))
        // The margins hold the names of the two halves.
        range = (low - (high - low) * 0.15, high + (high - low) * 0.15)
        values = sweep.points.compactMap(\.value)
    }

    private static func logRatio(_ pass: Verdict.Pass) -> Double { log(pass.nfsMs / pass.volumeMs) }

    private var isLogarithmic: Bool { values.min().map { $0 > 0 && values.max() ?? 0 >= 10 * $0 } ?? false }

    private func x(_ index: Int) -> Double {
        guard let value = sweep.points[index].value, let low = values.min(), let high = values.max(), high > low else {
            return (Double(index) + 0.5) / Double(sweep.points.count)
        }
        return 0.06 + 0.88 * (isLogarithmic ? log(value / low) / log(high / low) : (value - low) / (high - low))
    }

    private func y(_ logRatio: Double) -> Double { (range.high - logRatio) / (range.high - range.low) * Self.height }

    func html(title: String) -> String {
        let legend = curves.map { curve in
            let sample = "<path d=\"M0 9H30\" \(stroke(curve))/>" + mark(curve, x: "15", y: 9)
            return "<li><svg width=\"30\" height=\"18\" aria-hidden=\"true\">\(sample)</svg>"
                + "<span>\(HTMLReport.escape(sweep.label(curve))): <b>\(HTMLReport.escape(sweep.outcome(curve)))</b></span></li>\n"
        }
        let drawing = SVG.fluid(
            ratioAxis() + valueAxis() + curves.map(line).joined(), height: Self.height + 50,
            label: "\(title): NFS time divided by volume time over \(sweep.parameter), by client region")
        return "<figure><figcaption><b>\(HTMLReport.escape(title))</b></figcaption>\n<div class=\"frame\">\(drawing)</div>\n"
            + "<ul>\n\(legend.joined())</ul></figure>\n"
    }

    private func ratioAxis() -> String {
        let equal = SVG.number(y(0))
        var out =
            "<rect width=\"100%\" height=\"\(equal)\" fill=\"var(--volume-wash)\" opacity=\".55\"/>"
            + "<rect y=\"\(equal)\" width=\"100%\" height=\"\(SVG.number(Self.height - y(0)))\" fill=\"var(--nfs-wash)\" opacity=\".55\"/>"
        let span = range.high - range.low
        let factors: [Double] =
            span < 1.5 ? [1.25, 1.5, 2, 3] : span < 5 ? [2, 5, 10, 20, 50, 100] : [10, 100, 1_000, 10_000, 100_000]
        for factor in [1] + factors {
            for tick in factor == 1 ? [0] : [log(factor), -log(factor)] where tick > range.low && tick < range.high {
                let level = SVG.number(y(tick))
                out += "<line class=\"\(factor == 1 ? "equal" : "grid")\" x1=\"0\" x2=\"100%\" y1=\"\(level)\" y2=\"\(level)\"/>"
                let text = factor == 1 ? "even" : (factor < 2 ? "\(factor)" : Figure.grouped(factor)) + "×"
                out += SVG.text(text, -6, y(tick) + 4, anchor: "end", size: 12, className: "soft")
            }
        }
        return out + SVG.text("↑ volume faster", 6, 15, anchor: "start", size: 12, weight: 600, className: "ink-volume")
            + SVG.text("↓ NFS faster", 6, Self.height - 7, anchor: "start", size: 12, weight: 600, className: "ink-nfs")
    }

    /// A label that would touch its neighbour on a phone moves to a second row, or else is left out.
    private func valueAxis() -> String {
        var out = ""
        var ends = [-1.0, -1.0]
        for index in sweep.order {
            let (text, place) = (sweep.label(index), SVG.percent(x(index)))
            out += "<line class=\"grid\" x1=\"\(place)\" x2=\"\(place)\" y1=\"0\" y2=\"\(SVG.number(Self.height + 4))\"/>"
            let half = Double(text.count) * 3.6 / 270
            guard let row = ends.firstIndex(where: { $0 < x(index) - half }) else { continue }
            ends[row] = x(index) + half
            out += SVG.label(text, x(index), Self.height + 16 + 13 * Double(row), anchor: "middle", className: "soft")
        }
        let name = sweep.unit == .milliseconds ? "RTT of the farthest region" : sweep.parameter
        return out + SVG.label(name + (isLogarithmic ? " (log scale)" : ""), 0.5, Self.height + 44, anchor: "middle", className: "soft")
    }

    private func line(_ curve: Sweep.RegionCurve) -> String {
        let known = sweep.order.compactMap { index in curve.pass(index).map { (index: index, pass: $0) } }
        let corners = known.map { "\(SVG.number(x($0.index) * 1_000)),\(SVG.number(y(Self.logRatio($0.pass))))" }
        let height = SVG.number(Self.height)
        var out =
            "<svg width=\"100%\" height=\"\(height)\" viewBox=\"0 0 1000 \(height)\" preserveAspectRatio=\"none\"><polyline fill=\"none\" "
            + "vector-effect=\"non-scaling-stroke\" \(stroke(curve)) points=\"\(corners.joined(separator: " "))\"/></svg>"
        for (index, pass) in known {
            let title = "\(curve.region) at \(sweep.label(index)): \(ComparisonOverview.cell(pass, withTimes: true))"
            out += "<g><title>\(HTMLReport.escape(title))</title>\(mark(curve, x: SVG.percent(x(index)), y: y(Self.logRatio(pass))))</g>"
        }
        return out
    }

    // Six colours, five shapes and three dash patterns, so that colour is never the only difference between neighbours.
    private func number(_ curve: Sweep.RegionCurve) -> Int { regions.firstIndex(of: curve.region) ?? 0 }

    private func stroke(_ curve: Sweep.RegionCurve) -> String {
        "stroke=\"var(--r\(number(curve) % 6))\" stroke-width=\"2\" stroke-dasharray=\"\(["none", "7 3", "2 3"][number(curve) / 6 % 3])\""
    }

    private func mark(_ curve: Sweep.RegionCurve, x: String, y: Double) -> String {
        let shapes = [
            "M-4.5 0a4.5 4.5 0 1 0 9 0a4.5 4.5 0 1 0-9 0", "M-4-4H4V4H-4Z", "M0-5.5 5.5 4H-5.5Z", "M0-6 6 0 0 6-6 0Z", "M0 5.5 5.5-4H-5.5Z",
        ]
        return "<svg x=\"\(x)\" y=\"\(SVG.number(y))\" overflow=\"visible\"><path d=\"\(shapes[number(curve) % 5])\" "
            + "fill=\"var(--r\(number(curve) % 6))\"/></svg>"
    }
}

extension HTMLReport {
    func sweep() -> String {
        guard let sweep = report.sweep, !sweep.points.isEmpty else { return "" }
        let workloads = sweep.workloads.filter { !$0.curves.isEmpty }
        let tables = workloads.map { name, curves in
            let rows = sweep.table(curves)
            return "<h3>\(escape(name))</h3>\n" + table(rows)
        }
        return """
            <section id="sweep"><h2>Sweep over \(escape(sweep.parameter))</h2>
            <p>\(escape(sweep.introduction))</p>
            <div class="sweeps">
            \(workloads.map { SweepChart(sweep, $0.curves).html(title: $0.name) }.joined())</div>
            <details><summary>Times at each point</summary>
            \(tables.joined())</details></section>

            """
    }
}
