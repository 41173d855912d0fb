internal import Foundation
internal import Workloads

/// A table of round trips (CSV, TSV, Markdown or aligned with spaces), converted to the settings of a region map.
struct RoundTripTable {
    private let file: String
    /// In file order.
    private var regions: [(key: String, title: String)] = []
    /// Milliseconds by the indices of the two regions.
    private var samples: [[Int]: [Double]] = [:]

    init(_ text: String, file: String) throws(SettingsError) {
        self.file = file
        let layout = try Self.layout(text, file: file)
        var indices: [String: Int] = [:]
        for name in layout.names where indices[name.cell.key] == nil {
            guard regions.count < RegionMap.regionsMax else {
                throw layout.table.error(name.row, name.column, "more than \(RegionMap.regionsMax) regions")
            }
            guard name.cell.title.utf8.count <= 100 else {
                throw layout.table.error(name.row, name.column, "region name is longer than 100 bytes")
            }
            indices[name.cell.key] = regions.count
            regions.append((name.cell.key, name.cell.title))
        }
        let marks = Set(
            layout.entries.compactMap { entry in entry.place.cell.number.flatMap { $0.decimalMark(unit: $0.unit ?? entry.unit) } })
        for entry in layout.entries where !entry.place.cell.isBlank {
            let value = try Self.milliseconds(entry, marks: marks, in: layout.table)
            // Zeros fill the diagonal and the unused half of a triangle.
            if value > 0, let from = indices[entry.from], let to = indices[entry.to] { samples[[from, to], default: []].append(value) }
        }
    }

    /// Uses the first separator that gives a table of round trips.
    private static func layout(_ text: String, file: String) throws(SettingsError) -> RoundTripLayout {
        var failure: SettingsError?
        let text = String(text.map { "│┃║".contains($0) ? "|" : $0 })
        for separator in "|\t;," where text.contains(separator) {
            do throws(SettingsError) {
                if let layout = try RoundTripLayout(DelimitedText(text, separator: separator, file: file)) { return layout }
            } catch {
                failure = failure ?? error
            }
        }
        if failure == nil, let layout = try AlignedText(text, file: file).layout() { return layout }
        throw failure
            ?? SettingsError(
                file: file, line: 1, key: "", reason: "no table of round trips found",
                hint: "expected a matrix with region names in its header and first column, or rows of from,to,rtt_ms")
    }

    /// `marks` are the decimal marks of the table's unambiguous numbers.
    private static func milliseconds(_ entry: RoundTripLayout.Entry, marks: Set<Character>, in table: DelimitedText) throws(SettingsError)
        -> Double
    {
        func failure(_ reason: String, _ hint: String) -> SettingsError {
            let shown = String(entry.place.cell.text.prefix(40).map { $0.isNewline ? " " : $0 })
            return table.error(entry.place.row, entry.place.column, "\(reason) '\(shown)'", hint: hint)
        }
        let invalid = "expected a number such as 85.5, 85,5 ms or 0.0855 s"
        guard let number = entry.place.cell.number else { throw failure("invalid round trip", invalid) }
        let unit = number.unit ?? entry.unit
        var mark = number.decimalMark(unit: unit) ?? (marks.count == 1 ? marks.first : nil)
        if mark == nil, !number.digits.contains(","), marks.isEmpty { mark = "." }
        guard let mark else { throw failure("ambiguous number", "remove the thousands separator, or add a fourth decimal") }
        guard let value = number.value(decimalMark: mark).map({ $0 * unit }) else { throw failure("invalid round trip", invalid) }
        let limit = entry.from == entry.to ? 100 : 10_000
        guard value == 0 || (0.000_001...Double(limit)).contains(value) else {
            throw failure("out-of-range round trip", "expected 0 to \(limit) ms\(entry.from == entry.to ? " within a region" : "")")
        }
        return value
    }

    /// A name that has no ASCII spelling becomes `region-N`.
    private var ids: [String] {
        regions.enumerated().map { RegionMap.isRegionName($1.key) ? $1.key : "region-\($0 + 1)" }
    }

    /// Pairs whose two directions differ by more than a quarter and 5 ms, as after a typo or an edit of one cell.
    var warnings: [String] {
        let ids = ids
        return samples.keys.filter { $0[0] < $0[1] }.sorted { $0.lexicographicallyPrecedes($1) }.compactMap { pair in
            let times = [pair, [pair[1], pair[0]]].compactMap { samples[$0] }.map { $0.reduce(0, +) / Double($0.count) }
            guard let low = times.min(), let high = times.max(), high > low * 1.25 + 5 else { return nil }
            let shown = (times + [(low + high) / 2]).map { String(format: "%g", $0) }
            return
                "\(ids[pair[0]]) to \(ids[pair[1]]) is \(shown[0]) ms, but the way back is \(shown[1]) ms; using their mean, \(shown[2]) ms"
        }
    }

    /// The map in the structure of a YAML file. The two directions of a pair are averaged; the diagonal gives `between_zones_ms`.
    var settings: SettingsNode {
        func node(_ value: SettingsNode.Value) -> SettingsNode { SettingsNode(value, file: file, line: 1, path: "") }
        func text(_ text: String) -> SettingsNode { node(.scalar(text)) }
        func table(_ entries: [(String, SettingsNode)]) -> SettingsNode { node(.table(entries.map { .init(key: $0.0, value: $0.1) })) }
        func mean(_ values: [Double]) -> Double? { values.isEmpty ? nil : values.reduce(0, +) / Double(values.count) }
        func mean(of pairs: [[Int]]) -> Double? { mean(pairs.compactMap { mean(samples[$0] ?? []) }) }
        let ids = ids
        var links: [SettingsNode] = []
        for a in ids.indices {
            for b in ids.indices where b > a {
                guard let value = mean(of: [[a, b], [b, a]]) else { continue }
                links.append(table([("between", node(.list([text(ids[a]), text(ids[b])]))), ("rtt_ms", text("\(value)"))]))
            }
        }
        var entries = [("name", text(RegionMap.defaultName(file: file))), ("source", text((file as NSString).lastPathComponent))]
        if let local = mean(of: ids.indices.map { [$0, $0] }) {
            entries.append(("same_region", table([("between_zones_ms", text("\(local)"))])))
        }
        entries.append(("regions", table(zip(ids, regions).map { ($0, table([("title", text($1.title))])) })))
        entries.append(("links", node(.list(links))))
        return table(entries)
    }
}
