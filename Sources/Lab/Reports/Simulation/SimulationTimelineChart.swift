/// Completed operations and outages over time: one lane for each kind of work and client region.
struct SimulationTimelineChart {
    private let availability: SimulationAvailability
    private let width: Double
    private let lane: Double
    private var run: SimulationSummary { availability.run }
    /// A narrow chart has the labels above each lane, not beside it.
    private var isNarrow: Bool { width < 500 }
    private var left: Double { isNarrow ? 4 : 270 }
    private var right: Double { width - (isNarrow ? 14 : 120) }
    private var end: Double { max(1, run.simulated) }
    private static let top = 20.0
    private static let heading = 26.0

    init(_ availability: SimulationAvailability, width: Double) {
        self.availability = availability
        self.width = width
        lane = width < 500 ? 42 : min(40, max(14, 260 / Double(max(1, availability.run.series.count))))
    }

    private func x(_ time: Double) -> Double { left + min(time, end) / end * (right - left) }

    func svg() -> String {
        let bottom = Self.top + Self.heading * Double(availability.groups.count) + lane * Double(run.series.count)
        var out = failureBands(bottom) + faultTicks(bottom)
        var y = Self.top
        for group in availability.groups {
            out += "<g class=\"\(group.isInside ? "clients-inside" : "clients-outside")\">"
            out += SVG.text("Clients \(group.place)", 0, y + 20, anchor: "start", size: 14, weight: 650, isHalo: true)
            y += Self.heading
            for series in group.series {
                y += lane
                out += bars(series, base: y - 4) + labels(series, base: y - 4)
            }
            out += "</g>"
        }
        return "<svg viewBox=\"0 0 \(SVG.number(width)) \(SVG.number(bottom + 24))\" role=\"img\" "
            + "aria-label=\"Completed operations and outages over time\">\(out)\(Self.axis(x, end: end, y: bottom + 20))</svg>"
    }

    private func failureBands(_ bottom: Double) -> String {
        var out = ""
        var free = 0.0
        for failure in run.regionFailures {
            let (from, to) = (x(failure.began), x(failure.ended))
            out += rectangle(from, 0, max(1, to - from), bottom, "region-failed")
            // A label is omitted where it would overlap the previous one or leave the chart.
            let label = "\(failure.region) \(failure.cause.rawValue)"
            let (middle, half) = ((from + to) / 2, Double(label.count) * 4)
            guard middle - half >= free, middle + half <= width else { continue }
            out += SVG.text(label, middle, 15, anchor: "middle", size: 13, weight: 650)
            free = middle + half
        }
        return out
    }

    private func faultTicks(_ bottom: Double) -> String {
        run.faults.map { SVG.line(x($0.at), bottom, x($0.at), bottom + 7, className: "fault-tick") }.joined()
    }

    private func bars(_ series: SimulationSummary.Series, base: Double) -> String {
        let height = isNarrow ? 22 : lane - 7
        let peak = Double(max(1, series.slices.map(\.done).max() ?? 1))
        let bar = max(0.6, run.sliceSeconds / end * (right - left) - 0.6)
        var out = SVG.line(left, base, right, base, className: "grid")
        if availability.isOutage(series.longestGap) {
            let from = x(series.gapBegan)
            out += rectangle(from, base - height, x(series.gapBegan + series.longestGap) - from, height, "outage")
        }
        for (index, slice) in series.slices.enumerated() {
            let at = x(Double(index) * run.sliceSeconds)
            let tall = max(1.5, Double(slice.done) / peak * height)
            if slice.done > 0 { out += rectangle(at, base - tall, bar, tall, "fill-\(series.kind)") }
            if slice.failed > 0 { out += rectangle(at, base + 0.5, bar, 2, "fill-failed") }
        }
        return out
    }

    private func labels(_ series: SimulationSummary.Series, base: Double) -> String {
        let y = base - (isNarrow ? 26 : 2)
        let size = isNarrow || lane < 18 ? 12 : 13
        let kind = (isNarrow ? SimulationPage.shortKinds[series.kind] : SimulationPage.laneKinds[series.kind]) ?? series.kind
        let isOutage = availability.isOutage(series.longestGap)
        return SVG.text("\(kind) · \(series.region)", isNarrow ? left : 12, y, anchor: "start", size: size)
            + SVG.text(
                isOutage ? "\(Figure.duration(series.longestGap * 1_000)) outage" : "no outage", width, y, anchor: "end", size: size,
                weight: isOutage ? 650 : 400, className: isOutage ? "outage-label" : "soft")
    }

    static func axis(_ x: (Double) -> Double, end: Double, y: Double) -> String {
        let most = x(end) - x(0) < 500 ? 4.0 : 8
        let step = [1.0, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1_800, 3_600, 7_200, 36_000, 86_400].first { end / $0 <= most } ?? end
        return stride(from: 0, through: end, by: step).map { time in
            SVG.text("\(Figure.grouped(time)) s", x(time), y, anchor: time == 0 ? "start" : "middle", size: 12, className: "soft")
        }.joined()
    }

    private func rectangle(_ x: Double, _ y: Double, _ width: Double, _ height: Double, _ className: String) -> String {
        "<rect class=\"\(className)\" x=\"\(SVG.number(x))\" y=\"\(SVG.number(y))\" width=\"\(SVG.number(width))\" height=\"\(SVG.number(height))\"/>"
    }
}
