internal import Foundation
internal import Workloads

/// CSV, TSV or a Markdown table as rows of trimmed cells (RFC 4180 quoting). Blank rows and `#` comments are dropped; rows keep their numbers.
struct DelimitedText {
    struct Row {
        /// As a spreadsheet counts, from 1.
        let number: Int
        /// Differs from `number` after a quoted line break.
        let line: Int
        let cells: [String]
        subscript(column: Int) -> String { cells.indices.contains(column) ? cells[column] : "" }
    }

    static let rowsMax = 100_000
    static let columnsMax = 1_024

    let file: String
    private(set) var rows: [Row] = []

    init(rows: [Row], file: String) {
        self.file = file
        self.rows = rows
    }

    init(_ text: String, separator: Character, file: String) throws(SettingsError) {
        self.file = file
        let padding = CharacterSet.whitespacesAndNewlines.union(CharacterSet(charactersIn: separator == "|" ? "*`" : ""))
        var cells: [String] = []
        var cell = ""
        var (number, line, firstLine) = (1, 1, 1)
        var (isQuoted, wasQuoted, isComment) = (false, false, false)
        for letter in (text.hasPrefix("\u{FEFF}") ? String(text.unicodeScalars.dropFirst()) : text) + "\n" {
            if letter.isNewline { line += 1 }
            if isComment, !letter.isNewline { continue }
            if letter == "\"", isQuoted || wasQuoted || cell.allSatisfy(\.isWhitespace) {
                if !isQuoted, wasQuoted { cell.append(letter) }
                isQuoted.toggle()
                wasQuoted = true
            } else if isQuoted || (letter != separator && !letter.isNewline) {
                isComment = letter == "#" && !isQuoted && cells.isEmpty && cell.isEmpty
                if !isComment { cell.append(letter) }
            } else {
                let trimmed = cell.trimmingCharacters(in: padding)
                if cells.count < Self.columnsMax {
                    cells.append(trimmed)
                } else if !trimmed.isEmpty {
                    throw SettingsError(file: file, line: firstLine, key: "row \(number)", reason: "more than \(Self.columnsMax) columns")
                }
                (cell, wasQuoted) = ("", false)
                guard letter.isNewline else { continue }
                if cells.contains(where: { !$0.isEmpty }) { rows.append(Row(number: number, line: firstLine, cells: cells)) }
                guard rows.count <= Self.rowsMax else {
                    throw SettingsError(file: file, line: firstLine, key: "", reason: "more than \(Self.rowsMax) rows")
                }
                (cells, number, firstLine, isComment) = ([], number + 1, line, false)
            }
        }
        if isQuoted {
            throw error(Row(number: number, line: firstLine, cells: []), cells.count, "unterminated quote", hint: "add the closing \"")
        }
    }

    /// `column` counts from 0.
    func error(_ row: Row, _ column: Int, _ reason: String, hint: String = "") -> SettingsError {
        SettingsError(file: file, line: row.line, key: "row \(row.number), column \(column + 1)", reason: reason, hint: hint)
    }
}
