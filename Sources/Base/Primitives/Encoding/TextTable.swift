/// Rows of text in aligned columns. `Console` prints them for commands, and `Reports` for reports; each escapes and measures the cells.
package struct TextTable: Sendable {
    package enum Alignment: Sendable { case left, right }

    package let header: [String]
    package let alignments: [Alignment]
    package var rows: [[String]] = []
    /// The least width of each of the first columns.
    package var widthsMin: [Int] = []

    package init(_ columns: [(String, Alignment)]) { (header, alignments) = (columns.map(\.0), columns.map(\.1)) }

    /// For literal titles. Those that begin with `>` are aligned to the right.
    package init(_ titles: String...) { self.init(titles.map { $0.first == ">" ? (String($0.dropFirst()), .right) : ($0, .left) }) }

    package mutating func add(_ cells: String...) { add(row: cells) }

    package mutating func add(row cells: [String]) {
        precondition(cells.count == header.count, "\(cells.count) cells for \(header.count) columns")
        rows.append(cells)
    }

    package func widths(by measure: (String) -> Int) -> [Int] {
        header.indices.map { column in
            ([header] + rows).reduce(column < widthsMin.count ? widthsMin[column] : 0) { max($0, measure($1[column])) }
        }
    }

    /// One line, without trailing spaces. No cell may be wider than its column.
    package func aligned(_ cells: [String], to widths: [Int], by measure: (String) -> Int, indent: Int = 0) -> String {
        let padded = cells.indices.map { column in
            let gap = String(repeating: " ", count: widths[column] - measure(cells[column]))
            return alignments[column] == .left ? cells[column] + gap : gap + cells[column]
        }
        var line = String(repeating: " ", count: indent) + padded.joined(separator: "  ")
        while line.last == " " { line.removeLast() }
        return line
    }
}
