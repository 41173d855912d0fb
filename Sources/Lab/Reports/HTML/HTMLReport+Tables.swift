import Primitives

// The tables below the charts.
extension HTMLReport {
    func table(_ source: TextTable, isStacked: Bool = false) -> String {
        table(zip(source.header, source.alignments).map { ($0, $1 == .left) }, source.rows, isStacked: isStacked)
    }

    /// On a phone, a wide table scrolls sideways in its box. With `isStacked`, each row becomes a block of labelled cells instead.
    func table(_ columns: [(name: String, isLeft: Bool)], _ rows: [[String]], isStacked: Bool = false) -> String {
        let head = columns.map { "<th scope=\"col\"\($0.isLeft ? " class=\"left\"" : "")>\(escape($0.name))</th>" }.joined()
        let tags = columns.map { column -> String in
            let label = isStacked ? " data-label=\"\(escape(column.name))\"" : ""
            return "<td\(column.isLeft ? " class=\"left\"" : "")\(label)>"
        }
        let body = rows.map { cells -> String in
            let row = zip(tags, cells).map { "\($0)\(escape($1))</td>" }
            return "<tr>\(row.joined())</tr>\n"
        }
        let style = isStacked ? " class=\"stacked\"" : ""
        return "<div class=\"scroll\"><table\(style)><thead><tr>\(head)</tr></thead><tbody>\n\(body.joined())</tbody></table></div>\n"
    }

    func checks() -> String {
        guard let far = report.roundTripChecks.first else { return "" }
        let agreeing = report.roundTripChecks.count(where: \.agrees)
        let rows = report.roundTripChecks.map { check in
            [
                check.workload, check.operation, check.cache, Figure.count(check.roundTrips), Figure.milliseconds(check.localMs),
                Figure.milliseconds(check.predictedMs), Figure.milliseconds(check.measuredMs), Figure.percent(check.error),
                check.agrees ? "yes" : "no",
            ]
        }
        return """
            <section id="checks"><h2>Round-trip model check</h2>
            <p>NFS client in \(escape(far.region)), with a round-trip time (RTT) of \(Figure.milliseconds(far.rttMs)) ms. The prediction \
            is the median number of round trips × RTT + the median latency in the primary region. \(agreeing) of \
            \(report.roundTripChecks.count) medians agree within 10 % or 5 ms.</p>
            \(table([("workload", true), ("operation", true), ("cache", true), ("round trips", false), ("local ms", false), ("predicted ms", false), ("measured ms", false), ("error", false), ("agrees", false)], rows))</section>

            """
    }

    func traffic() -> String {
        let moved = report.traffic.filter { $0.bytes > 0 }
        guard !moved.isEmpty else { return "" }
        let rows = moved.map { row in
            [row.workload, row.kind, row.phase, "\(row.from) → \(row.to)", Figure.bytes(row.bytes), Figure.dollars(row.usd)]
        }
        return """
            <section id="traffic"><h2>Cross-region traffic and cost</h2>
            <p>All bytes that crossed each link, including replication and Raft, at the region map’s prices. One run costs little, \
            so compare the ratio between NFS and the volume.</p>
            \(linkTotals())\(dedupTable())
            <details><summary>By workload, phase and direction</summary>
            \(table([("workload", true), ("kind", true), ("phase", true), ("link", true), ("bytes", false), ("cost", false)], rows))</details></section>

            """
    }

    /// Each direction of each link, by kind.
    private func linkTotals() -> String {
        var rows: [[String]] = []
        for link in report.map.links {
            func total(_ kind: String) -> (UInt64, Double) {
                report.traffic.filter { $0.kind == kind && $0.from == link.from && $0.to == link.to }
                    .reduce((0, 0)) { ($0.0 + $1.bytes, $0.1 + $1.usd) }
            }
            let nfs = total("nfs")
            let volume = total("volume")
            guard nfs.0 + volume.0 > 0 else { continue }
            rows.append([
                "\(link.from) → \(link.to)", "$\(link.usdPerGb)", Figure.bytes(nfs.0), Figure.dollars(nfs.1), Figure.bytes(volume.0),
                Figure.dollars(volume.1),
            ])
        }
        return table(
            [
                ("link", true), ("$/GB", false), ("NFS bytes", false), ("NFS cost", false), ("volume bytes", false),
                ("volume cost", false),
            ], rows)
    }

    private func dedupTable() -> String {
        guard !report.dedup.isEmpty else { return "" }
        let rows = report.dedup.map { row in
            let saved = row.saved.map { Figure.percent($0) } ?? "–"
            return [
                row.region, row.kind, Figure.bytes(row.logicalBytes), "\(row.destinations)", Figure.bytes(row.wanBytes), saved,
            ]
        }
        return """
            <br><h3>Deduplication of revised files</h3>
            \(table([("client region", true), ("kind", true), ("file size", false), ("destination regions", false), ("cross-region bytes", false), ("saved", false)], rows))<br>

            """
    }

    func everything() -> String {
        guard !report.workloads.isEmpty else { return "" }
        var out = "<section id=\"everything\"><h2>All results</h2>\n"
        out +=
            "<p>The p50 range spans the medians of the repetitions. Round trips are the mean per operation. Bytes and cost are totals "
            + "over all samples. “Staged only” marks a volume write without its commit.</p>\n"
        for workload in report.workloads {
            let rows = report.ordered(workload.name).map { row in
                [
                    row.operation, row.region, kind(row), row.cache, "\(row.samples)", Figure.milliseconds(row.p50Ms),
                    Figure.milliseconds(row.p90Ms), Figure.milliseconds(row.p99Ms),
                    "\(Figure.milliseconds(row.spread.p50MinMs))–\(Figure.milliseconds(row.spread.p50MaxMs))",
                    row.mibPerS.map { Figure.milliseconds($0) } ?? "", Figure.count(row.wanRoundTrips), Figure.bytes(row.wanBytes),
                    Figure.dollars(row.costUsd), row.errorCodes.joined(separator: ", "),
                    row.unavailableMs == 0 ? "" : Figure.duration(row.unavailableMs),
                ]
            }
            out += "<details><summary>\(escape(workload.name))</summary>\n"
            out += table(
                [
                    ("operation", true), ("client region", true), ("kind", true), ("cache", true), ("samples", false), ("p50 ms", false),
                    ("p90", false),
                    ("p99", false), ("p50 range", false), ("MiB/s", false), ("round trips", false), ("bytes", false), ("cost", false),
                    ("errors", false), ("unavailable", false),
                ], rows)
            out += "</details>\n"
        }
        return out + "</section>\n"
    }
}
