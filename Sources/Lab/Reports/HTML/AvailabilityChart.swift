/// The share of clients whose operations succeed, over time, while the primary region is lost. Clients inside that region are
/// excluded: they lose their own nodes, whichever kind they use.
struct AvailabilityChart {
    let record: FaultsSection.Record
    private let clients: [FaultsSection.Client]

    /// Nil unless the primary region was lost while clients of both kinds ran elsewhere.
    init?(_ report: ComparisonReport) {
        guard let record = report.faults?.mainRecords.first(where: { $0.fault == "primary-lost" }) else { return nil }
        let outside = record.clients.filter { $0.region != record.region }
        guard outside.contains(where: { $0.kind == "nfs" }), outside.contains(where: { $0.kind == "volume" }) else { return nil }
        self.record = record
        clients = outside
    }

    var faultMs: Double { (record.mendingS - record.brokenS) * 1_000 }

    /// The downtime of the worst client, for one operation or for both.
    func downtimeMs(_ kind: String, _ operation: String? = nil) -> Double {
        own(kind, operation).map { client in spans(client).reduce(0) { $0 + ($1.to - $1.from) * 1_000 } }.max() ?? 0
    }

    /// `no failed requests`, `down for 12.3 s` or `did not recover`.
    func outcome(_ kind: String, _ operation: String? = nil) -> String {
        guard own(kind, operation).allSatisfy(\.hasEnded) else { return "did not recover" }
        let ms = downtimeMs(kind, operation)
        return ms > 0 ? "down for \(Figure.duration(ms))" : "no failed requests"
    }

    func own(_ kind: String, _ operation: String? = nil) -> [FaultsSection.Client] {
        clients.filter { $0.kind == kind && (operation == nil || $0.operation == operation) }
    }

    private func spans(_ client: FaultsSection.Client) -> [(from: Double, to: Double)] {
        if client.wasBlocked { return [(record.brokenS, record.mendingS)] }
        return client.outages.map { ($0.fromS, $0.toS) }
    }

    private func x(_ seconds: Double) -> Double { min(1, max(0, seconds / max(record.endedS, 0.001))) }

    func svg() -> String {
        let lanes = ["read", "write"].flatMap { operation in ["nfs", "volume"].map { (kind: $0, operation: operation) } }
            .filter { !own($0.kind, $0.operation).isEmpty }
        let bottom = 22 + 68 * Double(lanes.count)
        let (from, to) = (x(record.brokenS), x(record.mendingS))
        var out =
            "<rect class=\"held\" x=\"\(SVG.percent(from))\" width=\"\(SVG.percent(max(0, to - from)))\" y=\"0\" "
            + "height=\"\(SVG.number(bottom))\" rx=\"4\"/>"
        out += SVG.label("Primary region down", max(0.25, (from + to) / 2), 15, anchor: "middle", className: "strong")
        var summary: [String] = []
        for (index, lane) in lanes.enumerated() {
            let top = 22 + 68 * Double(index)
            let text = "\(lane.kind == "nfs" ? "NFS" : "Volume") \(lane.operation)s: \(outcome(lane.kind, lane.operation))"
            let clients = own(lane.kind, lane.operation)
            summary.append(text + clients.stallSuffix)
            out += SVG.label(text, 0, top + 14, className: "ink-\(lane.kind)")
            if let stall = clients.longestStall { out += SVG.label("longest stall \(stall)", 0, top + 28, className: "soft") }
            out +=
                "<svg y=\"\(SVG.number(top + 33))\" width=\"100%\" height=\"27\" viewBox=\"0 0 1000 100\" preserveAspectRatio=\"none\">"
                + "<polygon class=\"fill-\(lane.kind)\" points=\"\(steps(clients))\"/></svg>"
            let base = SVG.number(top + 60)
            out += "<line class=\"line-\(lane.kind)\" x1=\"0\" x2=\"100%\" y1=\"\(base)\" y2=\"\(base)\"/>"
        }
        let step = [1.0, 2, 5, 10, 20, 30, 60].first { record.endedS / $0 <= 5 } ?? (record.endedS / 5).rounded(.up)
        for tick in stride(from: 0, through: record.endedS, by: step) {
            let anchor = x(tick) < 0.02 ? "start" : x(tick) > 0.95 ? "end" : "middle"
            out += SVG.label("\(Figure.count(tick)) s", x(tick), bottom + 15, anchor: anchor, className: "soft")
        }
        return SVG.fluid(out, height: bottom + 20, label: summary.joined(separator: ". "))
    }

    /// The outline of a step curve in a box of 1000 × 100: full height while all clients succeed.
    private func steps(_ clients: [FaultsSection.Client]) -> String {
        let down = clients.map(spans)
        let edges = ([0, record.endedS] + down.joined().flatMap { [$0.from, $0.to] }).sorted()
        var points = ["0,100"]
        for (from, to) in zip(edges, edges.dropFirst()) where to > from {
            let failing = down.count { spans in spans.contains { $0.from <= from && to <= $0.to } }
            let y = SVG.number(100 * Double(failing) / Double(clients.count))
            points += [from, to].map { "\(SVG.number(x($0) * 1_000)),\(y)" }
        }
        return (points + ["1000,100"]).joined(separator: " ")
    }
}
