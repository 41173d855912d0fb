internal import Workloads

/// A table whose columns are separated by spaces. Such a table marks an empty cell only by the positions of the others.
struct AlignedText {
    private struct Cell {
        var text: String
        /// Character positions in the line.
        var span: Range<Int>
        var isValue: Bool { RoundTripCell(text).number != nil || RoundTripCell(text).isBlank }
        var isName: Bool { !isValue && RoundTripCell(text).isName }
    }

    private struct Line {
        enum Role { case header, data, other }

        let number: Int
        var cells: [Cell]
        var role = Role.other
        var hasData: Bool { cells.contains(where: \.isValue) && cells.contains(where: \.isName) }
    }

    private let file: String
    private var lines: [Line] = []

    init(_ text: String, file: String) throws(SettingsError) {
        self.file = file
        for (index, line) in text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).enumerated() {
            let words = Self.words(line)
            guard let first = words.first, !first.text.hasPrefix("#") else { continue }
            guard lines.count < DelimitedText.rowsMax, words.count <= DelimitedText.columnsMax else {
                throw SettingsError(file: file, line: index + 1, key: "", reason: "too many rows or columns")
            }
            lines.append(Line(number: index + 1, cells: words))
        }
        if !Self.hasNarrowColumns(lines) {
            for index in lines.indices { lines[index].cells = Self.phrases(lines[index].cells) }
        }
        guard let first = lines.firstIndex(where: \.hasData) else { return }
        if let header = lines[..<first].lastIndex(where: { $0.cells.count(where: \.isName) >= 2 }) { lines[header].role = .header }
        // A full row without a number is data too, so that its cells are reported as invalid.
        let width = lines[first].cells.count
        for index in first..<lines.count where lines[index].hasData || lines[index].cells.count(where: \.isName) == width {
            lines[index].role = .data
        }
    }

    // MARK: Cells

    /// A unit stays with the number or the heading before it.
    private static func words(_ line: Substring) -> [Cell] {
        var words: [Cell] = []
        var position = 0
        for letter in line {
            defer { position += letter == "\t" ? 8 - position % 8 : 1 }
            guard !letter.isWhitespace else { continue }
            if words.last?.span.upperBound != position { words.append(Cell(text: "", span: position..<position)) }
            words[words.count - 1].text.append(letter)
            words[words.count - 1].span = words[words.count - 1].span.lowerBound..<position + 1
        }
        return joined(words) { RoundTripCell($1.text).isUnit && ($0.isValue || $1.text.first?.isLetter == false) }
    }

    /// Joins neighbours that are one space apart and meet the condition.
    private static func joined(_ words: [Cell], where condition: (Cell, Cell) -> Bool) -> [Cell] {
        words.reduce(into: []) { cells, word in
            guard let last = cells.last, word.span.lowerBound == last.span.upperBound + 1, condition(last, word) else {
                return cells.append(word)
            }
            cells[cells.count - 1] = Cell(text: "\(last.text) \(word.text)", span: last.span.lowerBound..<word.span.upperBound)
        }
    }

    private static func phrases(_ words: [Cell]) -> [Cell] { joined(words) { _, _ in true } }

    /// Whether a single space can separate two columns. If not, it is part of a name, as in `East US 2`.
    private static func hasNarrowColumns(_ lines: [Line]) -> Bool {
        let wide = lines.map { Line(number: $0.number, cells: phrases($0.cells)) }
        let names = Set(wide.filter(\.hasData).flatMap(\.cells).filter(\.isName).map(\.text))
        return names.isEmpty
            || zip(lines, wide).contains { line, wide in
                // A title may contain numbers.
                guard wide.cells.count > 1 || names.contains(line.cells[0].text) else { return false }
                return zip(line.cells, line.cells.dropFirst()).contains { before, word in
                    let isSuffix = before.isName && word.text.count == 1 && word.text != "0"
                    return word.span.lowerBound == before.span.upperBound + 1 && word.isValue && !isSuffix
                }
            }
    }

    // MARK: Columns

    /// Nil if the text holds no table of round trips.
    func layout() throws(SettingsError) -> RoundTripLayout? {
        let data = lines.filter { $0.role == .data }
        guard let first = data.first else { return nil }
        let counts = data.map(\.cells.count)
        let inOrder = table { line in
            let hasBlankCorner = line.role == .header && line.cells[0].span.lowerBound >= first.cells[0].span.upperBound
            return (hasBlankCorner ? [""] : []) + line.cells.map(\.text)
        }
        if Set(counts).count == 1, let full = try? RoundTripLayout(inOrder), full.entries.allSatisfy({ !$0.place.cell.text.isEmpty }) {
            return full
        }
        if let aligned = byPosition() { return try RoundTripLayout(aligned) }
        guard let layout = try RoundTripLayout(inOrder) else { return nil }
        let isLowerTriangle = counts.count > 1 && zip(counts, counts.dropFirst()).allSatisfy { $0 + 1 == $1 }
        guard !isLowerTriangle else { return layout }
        let short = data.min { $0.cells.count < $1.cells.count } ?? first
        throw SettingsError(
            file: file, line: short.number, key: "row \(short.number)", reason: "values are missing, and the columns are not aligned",
            hint: "write - for each missing value")
    }

    /// Cells that overlap are in one column. Nil if that puts two cells of a row, or a heading and its own row's name, in one column.
    private func byPosition() -> DelimitedText? {
        let rows = lines.filter { $0.role != .other }
        var ends: [Int] = []
        for span in rows.flatMap(\.cells).map(\.span).sorted(by: { $0.lowerBound < $1.lowerBound }) {
            if let end = ends.last, span.lowerBound < end {
                ends[ends.count - 1] = max(end, span.upperBound)
            } else {
                ends.append(span.upperBound)
            }
        }
        func column(_ cell: Cell) -> Int { ends.count { $0 < cell.span.upperBound } }
        guard ends.count <= DelimitedText.columnsMax, rows.allSatisfy({ Set($0.cells.map(column)).count == $0.cells.count }) else {
            return nil
        }
        let corner = rows[0].cells[0]
        if rows[0].role == .header, column(corner) == 0, rows.dropFirst().contains(where: { $0.cells[0].text == corner.text }) {
            return nil
        }
        return table { line in
            var cells = [String](repeating: "", count: ends.count)
            for cell in line.cells { cells[column(cell)] = cell.text }
            return cells
        }
    }

    /// Titles and notes become rows of one cell.
    private func table(_ cells: (Line) -> [String]) -> DelimitedText {
        let rows = lines.flatMap { line in
            let words = line.cells.map(\.text)
            let title = [words.joined(separator: " ")]
            // What looks like a header may be a title such as "Round trips in seconds".
            let namesUnit = line.role == .header && words.contains { $0.count > 2 && RoundTripCell($0).isUnit }
            let rows = line.role == .other ? [title] : (namesUnit ? [title] : []) + [cells(line)]
            return rows.map { DelimitedText.Row(number: line.number, line: line.number, cells: $0) }
        }
        return DelimitedText(rows: rows, file: file)
    }
}
