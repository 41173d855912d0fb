// The run over time: outages, latency and faults.
extension SimulationPage {
    func timeline() -> String {
        guard !run.series.isEmpty else { return "" }
        let clients = SimulationAvailability(run)
        func swatch(_ className: String, _ text: String) -> String {
            "<span><svg class=\"mark\" viewBox=\"0 0 13 13\"><rect class=\"\(className)\" width=\"13\" height=\"13\"/></svg> \(text)</span>"
        }
        var key = ["<span>Bars: operations completed per \(slice)</span>"]
        key.append(swatch("outage", "longest outage (over \(Figure.duration(run.outageSeconds * 1_000)) without success)"))
        key.append(swatch("fill-failed", "errors"))
        if !run.regionFailures.isEmpty { key.append(swatch("region-failed", "region failure")) }
        if !run.faults.isEmpty { key.append("<span>Axis ticks: faults and recoveries</span>") }
        return """
            <section id="timeline">
            <div class="figure-box wide-only">\(SimulationTimelineChart(clients, width: 1_024).svg())</div>
            <div class="figure-box narrow-only">\(SimulationTimelineChart(clients, width: 360).svg())</div>
            <p class="key">\(key.joined(separator: "\n"))</p></section>
            \(gaps(clients))
            """
    }

    /// The headline figures: one row for each group of clients.
    private func gaps(_ clients: SimulationAvailability) -> String {
        let heads = usedKinds.map { "<th scope=\"col\">\($0.1)</th>" }
        let rows = clients.groups.map { group in
            let cells = usedKinds.map { kind, _ in
                guard let gap = group.longestGap(kind) else { return "<td>–</td>" }
                return "<td\(clients.isOutage(gap) ? " class=\"bad\"" : "")>\(Figure.duration(gap * 1_000))</td>"
            }
            return "<tr><th scope=\"row\">Clients \(group.place)</th>\(cells.joined())</tr>\n"
        }
        return """
            <div class="scroll gaps" id="gaps"><table><thead><tr><th>Longest time without success</th>\(heads.joined())</tr></thead>
            <tbody>\(rows.joined())</tbody></table></div>

            """
    }

    func latency() -> String {
        guard !run.series.isEmpty else { return "" }
        let body = """
            <p>Median latency of the operations completed in each \(slice). Numbers on the curves identify regions. Numbers above the \
            chart refer to the list of faults.</p>\(key())
            <div class="figure-box wide-only">\(latency(width: 1_000, height: 380))</div>
            <div class="figure-box narrow-only">\(latency(width: 360, height: 300))</div>
            """
        return fold("latency", "Latency over time", body)
    }

    func faultList() -> String {
        guard !run.faults.isEmpty else { return "" }
        let items = run.faults.map { "<li>\(moment($0.at)): \(escape($0.text))</li>\n" }
        let more = run.moreFaults > 0 ? "<p>\(Figure.grouped(Double(run.moreFaults))) more faults are not listed.</p>" : ""
        return fold("faults", "Injected faults", "<ol>\(items.joined())</ol>\(more)")
    }

    var slice: String { run.sliceSeconds == 1 ? "second" : "\(Figure.count(run.sliceSeconds)) s" }
    private var end: Double { max(1, run.simulated) }
    private var usedKinds: [(String, String)] { Self.kinds.filter { kind, _ in run.series.contains { $0.kind == kind } } }
    func moment(_ seconds: Double) -> String { "\(Figure.rounded(seconds, seconds < 100 ? 2 : 1)) s" }

    private func latency(width: Double, height: Double) -> String {
        let scale = LogScale(holding: run.series.flatMap { $0.slices.compactMap(\.medianMs) })
        let left = 60.0
        let right = width - 12
        let (top, bottom) = (16.0, height - 26)
        func x(_ time: Double) -> Double { left + time / end * (right - left) }
        func y(_ ms: Double) -> Double { bottom - scale.position(ms) * (bottom - top) }
        var out = faultLines(x, top, bottom)
        for tick in scale.ticks {
            out += SVG.line(left, y(tick), right, y(tick), className: "grid")
            out += SVG.text(LogScale.label(tick), left - 8, y(tick) + 4, anchor: "end", size: 12, className: "soft")
        }
        for (number, series) in run.series.enumerated() {
            // A gap in time is a gap in the line.
            var piece: [String] = []
            func flush() {
                if piece.count > 1 {
                    out +=
                        "<polyline fill=\"none\" class=\"line-\(series.kind)\" stroke-width=\"1.6\" stroke-dasharray=\"\(dash(series.region))\" "
                        + "points=\"\(piece.joined(separator: " "))\"/>"
                }
                piece = []
            }
            for (place, slice) in series.slices.enumerated() {
                guard let median = slice.medianMs else {
                    flush()
                    continue
                }
                piece.append("\(SVG.number(x((Double(place) + 0.5) * run.sliceSeconds))),\(SVG.number(y(median)))")
            }
            flush()
            // Dashes alone do not tell many regions apart; each figure stands at another time.
            let drawn = series.slices.indices.filter { series.slices[$0].medianMs != nil }
            guard regions.count > 1, !drawn.isEmpty else { continue }
            let place = drawn[drawn.count * (number + 1) / (run.series.count + 1)]
            guard let median = series.slices[place].medianMs, let region = regions.firstIndex(of: series.region) else { continue }
            out += SVG.text(
                "\(region + 1)", x((Double(place) + 0.5) * run.sliceSeconds), y(median) + 4, anchor: "middle", size: 12, isHalo: true)
        }
        return "<svg viewBox=\"0 0 \(SVG.number(width)) \(SVG.number(height))\" role=\"img\" aria-label=\"Latency over time\">\(out)"
            + SimulationTimelineChart.axis(x, end: end, y: height - 6) + "</svg>"
    }

    private func faultLines(_ x: (Double) -> Double, _ top: Double, _ bottom: Double) -> String {
        var out = run.faults.map {
            SVG.line(x($0.at), top, x($0.at), bottom, className: "between", more: " stroke-dasharray=\"2 3\"")
        }.joined()
        // A figure at each, as far as they do not overlap.
        var free = -Double.infinity
        for (number, mark) in run.faults.enumerated() {
            let at = x(mark.at)
            guard at >= free else { continue }
            out += SVG.text("\(number + 1)", at, top - 4, anchor: "middle", size: 11, className: "soft")
            free = at + (number < 9 ? 14 : 20)
        }
        return out
    }

    private var regions: [String] {
        var names: [String] = []
        for series in run.series where !names.contains(series.region) { names.append(series.region) }
        return names
    }

    private func dash(_ region: String) -> String {
        ["none", "7 3", "2 3", "9 3 2 3", "12 4", "4 4", "1 4", "9 3 2 3 2 3"][(regions.firstIndex(of: region) ?? 0) % 8]
    }

    func words(_ kind: String) -> String { Self.kinds.first { $0.0 == kind }?.1 ?? kind }

    private func key() -> String {
        let kinds = usedKinds.map { kind, words in
            "<span><svg class=\"mark\" viewBox=\"0 0 13 13\"><rect class=\"fill-\(kind)\" width=\"13\" height=\"13\" rx=\"2\"/></svg> \(words)</span>"
        }
        let lines = regions.enumerated().map { number, region in
            "<span><svg class=\"mark\" style=\"width:30px\" viewBox=\"0 0 30 13\"><line x1=\"0\" x2=\"30\" y1=\"7\" y2=\"7\" stroke=\"currentColor\" "
                + "stroke-width=\"2\" stroke-dasharray=\"\(dash(region))\"/></svg> \(regions.count > 1 ? "\(number + 1) " : "")\(escape(region))</span>"
        }
        return "<p class=\"key\">\((kinds + lines).joined(separator: "\n"))</p>\n"
    }
}
