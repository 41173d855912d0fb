package import Primitives

/// The table of a report: for a terminal of 120 columns, or as Markdown.
extension TextTable {
    /// Terminal columns that each column takes.
    var widths: [Int] { widths { PlainText.width(PlainText.line($0)) } }

    /// Terminal columns of the whole table, without indentation.
    var width: Int { widths.reduce(-2) { $0 + $1 + 2 } }

    func selecting(rows kept: [Int], columns: [Int]) -> TextTable {
        var table = TextTable(columns.map { (header[$0], alignments[$0]) })
        for row in kept { table.add(row: columns.map { rows[row][$0] }) }
        return table
    }

    /// `corner` heads the new first column.
    func transposed(corner: String) -> TextTable {
        var table = TextTable([(corner, .left)] + rows.map { ($0[0], .left) })
        for column in header.indices.dropFirst() { table.add(row: [header[column]] + rows.map { $0[column] }) }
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
            let clipped = zip(cells, widths).map { PlainText.clipped(PlainText.line($0), to: $1) }
            return aligned(clipped, to: widths, by: PlainText.width, indent: indent)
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
