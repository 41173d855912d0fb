/// Columns aligned by their content, for a terminal; the same cells as Markdown.
package struct TextTable: Sendable {
    package enum Alignment: Sendable { case left, right }

    package var header: [String]
    package var alignments: [Alignment]
    package var rows: [[String]] = []

    /// Least width of each column; none by default.
    package var widthsMin: [Int] = []

    package init(_ columns: [(String, Alignment)]) {
        header = columns.map(\.0)
        alignments = columns.map(\.1)
    }

    package mutating func add(_ cells: [String]) {
        precondition(cells.count == header.count, "a row of \(cells.count) cells in a table of \(header.count)")
        rows.append(cells)
    }

    /// Terminal columns that each column takes.
    package var widths: [Int] {
        header.indices.map { column in
            let widest = ([header] + rows).map { PlainText.width(PlainText.line($0[column])) }.max() ?? 0
            return max(widest, column < widthsMin.count ? widthsMin[column] : 0)
        }
    }

    /// Terminal columns of the whole table, without indentation.
    var width: Int { widths.reduce(-2) { $0 + $1 + 2 } }

    func selecting(rows kept: [Int], columns: [Int]) -> TextTable {
        var table = TextTable(columns.map { (header[$0], alignments[$0]) })
        for row in kept { table.add(columns.map { rows[row][$0] }) }
        return table
    }

    /// `corner` heads the new first column.
    func transposed(corner: String) -> TextTable {
        var table = TextTable([(corner, .left)] + rows.map { ($0[0], .left) })
        for column in header.indices.dropFirst() { table.add([header[column]] + rows.map { $0[column] }) }
        return table
    }

    package func text(indent: Int = 0) -> String { lines(indent: indent).joined(separator: "\n") + "\n" }

    /// The header and the rows. If the table is wider than the terminal, its widest columns are clipped.
    func lines(indent: Int) -> [String] {
        var widths = widths.map { min($0, TerminalReport.width) }
        while widths.reduce(indent - 2, { $0 + $1 + 2 }) > TerminalReport.width,
            let widest = widths.indices.max(by: { widths[$0] < widths[$1] }), widths[widest] > 1
        {
            widths[widest] -= 1
        }
        return ([header] + rows).map { cells in
            var out = String(repeating: " ", count: indent)
            for (column, raw) in cells.enumerated() {
                let cell = PlainText.clipped(PlainText.line(raw), to: widths[column])
                let gap = String(repeating: " ", count: widths[column] - PlainText.width(cell))
                if column > 0 { out += "  " }
                out += alignments[column] == .left ? cell + gap : gap + cell
            }
            while out.hasSuffix(" ") { out.removeLast() }
            return out
        }
    }

    package func markdown() -> String {
        func line(_ cells: [String]) -> String { "| " + cells.map(PlainText.markdown).joined(separator: " | ") + " |\n" }
        var out = line(header)
        out += "|" + alignments.map { $0 == .left ? "---|" : "---:|" }.joined() + "\n"
        for row in rows { out += line(row) }
        return out
    }
}
