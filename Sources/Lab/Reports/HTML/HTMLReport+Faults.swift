// Faults: a strip of time for each client, with the spans in which nothing succeeded; and the same as a table.
extension HTMLReport {
    func faults() -> String {
        guard let faults = report.faults, !(faults.records.isEmpty && faults.leftOut == nil) else { return "" }
        var out = "<section id=\"faults\"><h2>Downtime by client</h2>\n"
        if !faults.records.isEmpty { out += "<p>\(escape(faults.explanation(faults.mainRecords.first)))</p>\n" }
        out += "<ul class=\"numbers\">\(faults.sentences.map { "<li>\(escape($0))</li>\n" }.joined())</ul>\n"
        let regions = report.regionsByDistance.map(\.id)
        for record in faults.mainRecords {
            let rows = faults.table(record, regions)
            let lines: String = record.timetable.map { "<li>\(escape($0))</li>" }.joined()
            let timetable = lines.isEmpty ? "" : "<ol>\(lines)</ol>"
            out += """
                <div class="panel"><h3>\(escape(record.title.prefix(1).uppercased() + record.title.dropFirst()))</h3>\(timetable)
                <p class="key"><span class="nfs"><svg class="mark" viewBox="-8 -8 16 16">\(Self.nfsMark())</svg> NFS</span>
                <span class="volume"><svg class="mark" viewBox="-8 -8 16 16">\(Self.volumeMark())</svg> volume</span>
                <span>Line: available. Bar: unavailable. Shaded: fault active.</span></p>
                <div class="plot strips">
                \(strips(record, regions))\(strip(axis: record))</div>
                <details><summary>Table</summary>
                \(table(rows, isStacked: true))</details></div>

                """
        }
        return out + "</section>\n\n"
    }

    private func strips(_ record: FaultsSection.Record, _ regions: [String]) -> String {
        var out = ""
        for region in regions {
            var isFirst = true
            for kind in ["nfs", "volume"] {
                for operation in ["read", "write"] {
                    guard let client = record.client(kind, region, operation) else { continue }
                    let first = isFirst ? " first" : ""
                    let name = isFirst ? "<div class=\"op\">\(escape(region))</div>" : "<div class=\"wide-only\"></div>"
                    isFirst = false
                    out += """
                        \(name)<div class="where\(first)">\(kind == "nfs" ? "NFS" : "volume") \(operation)s</div>\
                        <div class="track wide-only\(first)">\(track(record, client))</div>\
                        <div class="read\(first)"><span class="\(kind)">\(escape(record.cell(client)))</span></div>\
                        <div class="track narrow-only">\(track(record, client))</div>

                        """
                }
            }
        }
        return out
    }

    private func x(_ record: FaultsSection.Record, _ seconds: Double) -> Double {
        min(1, max(0, seconds / max(record.endedS, 0.001)))
    }

    private func track(_ record: FaultsSection.Record, _ client: FaultsSection.Client) -> String {
        var out = ""
        for span in record.activeSpans {
            let from = x(record, span.from)
            let width = max(x(record, span.to) - from, 0.003)
            out += "<rect class=\"held\" x=\"\(percent(from))\" width=\"\(percent(width))\" y=\"0\" height=\"100%\"/>"
        }
        out += "<line class=\"line-\(client.kind)\" stroke-width=\"2\" x1=\"0\" x2=\"100%\" y1=\"14\" y2=\"14\"/>"
        for outage in client.outages {
            let start = x(record, outage.fromS)
            let end = max(x(record, outage.toS), start + 0.003)
            let title = "\(FaultsSection.length((outage.toS - outage.fromS) * 1_000)): \(outage.cause)"
            out +=
                "<rect class=\"fill-\(client.kind)\" x=\"\(percent(start))\" width=\"\(percent(end - start))\" y=\"7\" height=\"14\">"
                + "<title>\(escape(title))</title></rect>"
        }
        let label = "\(client.kind) \(client.operation)s from \(client.region): \(record.cell(client))"
        return "<svg role=\"img\" aria-label=\"\(escape(label))\">\(out)</svg>"
    }

    /// The time axis below the strips.
    private func strip(axis record: FaultsSection.Record) -> String {
        var marks = ""
        for (tick, label) in record.ticks {
            let position = x(record, tick)
            let anchor = position < 0.02 ? "start" : position > 0.97 ? "end" : "middle"
            marks += "<text class=\"soft\" x=\"\(percent(position))\" y=\"13\" text-anchor=\"\(anchor)\">\(label)</text>"
        }
        return
            "<div class=\"axis-gap\"></div><div class=\"axis-gap\"></div><div class=\"track axis\"><svg aria-hidden=\"true\">\(marks)</svg>"
            + "</div><div class=\"axis-gap\"></div>\n"
    }
}
