internal import Workloads

/// Finds the regions and the round trips in a table: a matrix, a triangle, or one row for each pair.
struct RoundTripLayout {
    typealias Row = DelimitedText.Row

    struct Place {
        let row: Row
        let column: Int
        var cell: RoundTripCell { RoundTripCell(row[column]) }
    }

    struct Entry {
        let from: String
        let to: String
        let place: Place
        /// Milliseconds per unit of a number that has none.
        let unit: Double
    }

    /// The header is among this many rows.
    private static let headRows = 50
    private static let sourceWords = ["from", "source", "src", "origin"]

    let table: DelimitedText
    /// Every mention of a region; the first is the default primary.
    private(set) var names: [Place] = []
    private(set) var entries: [Entry] = []

    /// Nil if the table has none of the layouts.
    init?(_ table: DelimitedText) throws(SettingsError) {
        self.table = table
        if let (header, from, to) = labelledPairs() {
            try readPairs(after: header, from: from, to: to)
        } else if let (header, labels) = matrix() {
            try readMatrix(header: header, labels: labels)
        } else if let (first, from, to) = unlabelledPairs() {
            try readPairs(after: first - 1, from: from, to: to)
        } else if let (header, labels) = rectangle() {
            try readMatrix(header: header, labels: labels)
        } else {
            return nil
        }
    }

    private var head: Range<Int> { 0..<min(table.rows.count, Self.headRows) }
    private func cells(_ index: Int) -> [RoundTripCell] { table.rows[index].cells.map(RoundTripCell.init) }
    private func hasNumber(_ row: Row) -> Bool { row.cells.contains { RoundTripCell($0).number != nil } }

    private func titleUnit(above header: Int) -> Double? {
        table.rows.prefix(max(0, header)).reversed().flatMap(\.cells).compactMap { RoundTripCell($0).namedUnit }.first
    }

    // MARK: One row for each pair

    private func labelledPairs() -> (header: Int, from: Int, to: Int)? {
        for index in head {
            let words = cells(index).map(\.words)
            let froms = words.map { $0.contains(where: Self.sourceWords.contains) }
            let tos = words.map { $0.contains(where: ["to", "destination", "dest", "dst", "target"].contains) }
            guard let from = words.indices.first(where: { froms[$0] && !tos[$0] }),
                let to = words.indices.first(where: { tos[$0] && !froms[$0] }),
                let data = table.rows[(index + 1)...].first(where: hasNumber), RoundTripCell(data[to]).isName
            else { continue }
            return (index, from, to)
        }
        return nil
    }

    private func unlabelledPairs() -> (first: Int, from: Int, to: Int)? {
        for index in head where hasNumber(table.rows[index]) {
            let cells = cells(index)
            let names = cells.indices.filter { cells[$0].isName && !cells[$0].isBlank }
            if names.count >= 2 { return (index, names[0], names[1]) }
        }
        return nil
    }

    /// `header` is -1 if the first row is data.
    private mutating func readPairs(after header: Int, from: Int, to: Int) throws(SettingsError) {
        let data = table.rows[(header + 1)...].filter { !RoundTripCell($0[from]).isSummary }
        let headings = header >= 0 && !table.rows[header][to].isEmpty ? cells(header) : []
        let column = try valueColumn(data, headings: headings, besides: [from, to])
        var unit = (column < headings.count ? headings[column].namedUnit : nil) ?? titleUnit(above: headings.isEmpty ? header + 1 : header)
        for row in data {
            let ends = [Place(row: row, column: from), Place(row: row, column: to)]
            let value = Place(row: row, column: column)
            if let unnamed = ends.first(where: { $0.cell.key.isEmpty }) {
                guard value.cell.number == nil else { throw table.error(row, unnamed.column, "missing region name") }
                unit = value.cell.namedUnit ?? unit
                continue
            }
            if !headings.isEmpty { try refuseNumbers(in: row, from: (headings.lastIndex { !$0.text.isEmpty } ?? 0) + 1, besides: column) }
            names += ends
            entries.append(Entry(from: ends[0].cell.key, to: ends[1].cell.key, place: value, unit: unit ?? 1))
        }
    }

    /// The only column of numbers, or the one whose heading best describes a typical round trip.
    private func valueColumn(_ data: [Row], headings: [RoundTripCell], besides: [Int]) throws(SettingsError) -> Int {
        let sample = data.prefix(Self.headRows)
        let numeric = (0..<(sample.map(\.cells.count).max() ?? 0)).filter { column in
            !besides.contains(column) && sample.contains { RoundTripCell($0[column]).number != nil }
        }
        func rank(_ column: Int) -> Int {
            let words = column < headings.count ? headings[column].words : []
            func has(_ wanted: String...) -> Bool { words.contains(where: wanted.contains) }
            if has("min", "max", "jitter", "stddev", "mdev", "loss", "p90", "p95", "p99", "gbps", "mbps", "bandwidth", "km") { return 0 }
            if has("median", "p50") { return 5 }
            if has("avg", "average", "mean") { return 4 }
            if has("rtt", "latency", "ping", "round", "roundtrip") { return 3 }
            return column < headings.count && headings[column].namedUnit != nil ? 2 : 1
        }
        let top = numeric.map(rank).max()
        let best = numeric.filter { rank($0) == top }
        if best.count == 1 { return best[0] }
        throw table.error(
            data.first ?? table.rows[0], best.last ?? 0,
            best.isEmpty ? "no column of round trips" : "several columns could hold the round trip",
            hint: "add the header from,to,rtt_ms, and quote numbers that have a decimal comma")
    }

    private func refuseNumbers(in row: Row, from first: Int, besides: Int) throws(SettingsError) {
        for column in row.cells.indices.dropFirst(first) where column != besides && RoundTripCell(row[column]).number != nil {
            throw table.error(row, column, "number in a column without a heading", hint: "quote numbers that have a decimal comma")
        }
    }

    // MARK: Matrix and triangle

    /// The row and the column that share the most names.
    private func matrix() -> (header: Int, labels: Int)? {
        let keys = table.rows.prefix(Self.headRows + RegionMap.regionsMax).map { row in
            row.cells.map(RoundTripCell.init).map { $0.isName ? $0.key : "" }
        }
        var best: (header: Int, labels: Int)?
        var most = 0
        for index in head where !hasNumber(table.rows[index]) {
            let across = Set(keys[index]).subtracting([""])
            for column in keys[index].indices {
                let down = keys[(index + 1)...].compactMap { column < $0.count ? $0[column] : nil }
                let shared = across.intersection(down).subtracting([keys[index][column]]).count
                if shared > most { (best, most) = ((index, column), shared) }
            }
        }
        return best
    }

    /// A matrix whose rows and columns share no name. Only its corner, blank or labelled as the source, sets it apart from other tables.
    private func rectangle() -> (header: Int, labels: Int)? {
        guard let first = head.first(where: { hasNumber(table.rows[$0]) }), let labels = cells(first).firstIndex(where: \.isName),
            let header = (0..<first).last(where: { cells($0).dropFirst(labels + 1).count(where: \.isName) >= 2 })
        else { return nil }
        let corner = RoundTripCell(table.rows[header][labels]).words
        return corner.isEmpty || corner.contains(where: Self.sourceWords.contains) ? (header, labels) : nil
    }

    private mutating func readMatrix(header index: Int, labels: Int) throws(SettingsError) {
        let header = table.rows[index]
        let data = table.rows[(index + 1)...].filter { !RoundTripCell($0[labels]).isSummary }
        let down = Set(data.map { RoundTripCell($0[labels]).key }).subtracting([""])
        let corner = RoundTripCell(header[labels])
        // R and some scripts write no corner cell.
        let shift = labels == 0 && down.contains(corner.key) ? 1 : 0
        var unit = (shift == 0 ? corner.namedUnit : nil) ?? titleUnit(above: index)
        var columns: [(column: Int, key: String, unit: Double?)] = []
        var across: [Place] = []
        for column in 0..<(data.map(\.cells.count) + [header.cells.count + shift]).reduce(0, max) where column != labels {
            let name = Place(row: header, column: column - shift)
            let key = name.cell.key
            let filled = data.first { RoundTripCell($0[column]).number != nil }
            if key.isEmpty, let filled, column > labels { try refuseNumbers(in: filled, from: column, besides: labels) }
            guard !key.isEmpty, !name.cell.isSummary, filled != nil || down.contains(key) else { continue }
            guard !columns.contains(where: { $0.key == key }) else { throw table.error(header, name.column, "duplicate region '\(key)'") }
            columns.append((column, key, name.cell.title == name.cell.text ? nil : name.cell.namedUnit))
            across.append(name)
        }
        var seen = Set<String>()
        for row in data {
            let name = Place(row: row, column: labels)
            let key = name.cell.key
            guard hasNumber(row) || columns.contains(where: { $0.key == key }) else {
                if key.isEmpty { unit = row.cells.compactMap { RoundTripCell($0).namedUnit }.first ?? unit }
                continue
            }
            guard !key.isEmpty else { throw table.error(row, labels, "missing region name") }
            guard seen.insert(key).inserted else { throw table.error(row, labels, "duplicate region '\(key)'") }
            guard seen.count <= RegionMap.regionsMax else { throw table.error(row, labels, "more than \(RegionMap.regionsMax) regions") }
            names.append(name)
            entries += columns.map { Entry(from: key, to: $0.key, place: Place(row: row, column: $0.column), unit: $0.unit ?? unit ?? 1) }
        }
        try refuseMisspelling(across: across)
        // An upper triangle without a diagonal has no column for its first region.
        let first = names.first?.cell.key
        names = columns.contains { $0.key == first } ? across + names : names + across
    }

    /// Rows and columns may name different regions. But a row and a column at the same position that mirror each other, and cross at a
    /// lower value, are one region spelled in two ways.
    private func refuseMisspelling(across: [Place]) throws(SettingsError) {
        let (rows, columns) = (Set(names.map(\.cell.key)), Set(across.map(\.cell.key)))
        let positions = 0..<min(names.count, across.count)
        func value(_ row: Int, _ column: Int) -> Double {
            let number = entries[row * across.count + column].place.cell.number
            return number.flatMap { $0.value(decimalMark: $0.decimalMark(unit: 1) ?? ".") } ?? 0
        }
        for index in positions where !columns.contains(names[index].cell.key) && !rows.contains(across[index].cell.key) {
            let mirrored = positions.filter { $0 != index }.map { (value(index, $0), value($0, index)) }.filter { $0 > 0 && $1 > 0 }
            guard !mirrored.isEmpty, mirrored.allSatisfy({ abs($0 - $1) <= max($0, $1) / 10 && value(index, index) < $0 }) else { continue }
            let name = names[index]
            throw table.error(
                name.row, name.column, "region '\(name.cell.key)' has no column, and '\(across[index].cell.key)' has no row",
                hint: "use the same names for rows and columns")
        }
    }
}
