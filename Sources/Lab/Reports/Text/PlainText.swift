/// Keeps titles, names, commands and notes from acting as terminal controls or as Markdown.
enum PlainText {
    /// The text on one line. Tabs and line breaks become spaces; other control and bidi characters are spelled out, as `\u{1b}`.
    static func line(_ text: String) -> String {
        if text.utf8.allSatisfy({ $0 >= 0x20 && $0 < 0x7F }) { return text }
        var out = ""
        for scalar in text.unicodeScalars {
            let properties = scalar.properties
            if properties.isWhitespace {
                out += " "
            } else if properties.generalCategory == .control || properties.isBidiControl {
                out += "\\u{\(String(scalar.value, radix: 16))}"
            } else {
                out.unicodeScalars.append(scalar)
            }
        }
        return out
    }

    /// Terminal columns: two for East Asian wide characters and emoji, none for combining marks.
    static func width(_ text: some StringProtocol) -> Int {
        text.unicodeScalars.reduce(0) { sum, scalar in
            switch scalar.value {
            case ..<0x300: sum + 1
            case 0x1100...0x115F, 0x2E80...0xA4CF, 0xAC00...0xD7A3, 0xF900...0xFAFF, 0xFE30...0xFE6F, 0xFF00...0xFF60, 0xFFE0...0xFFE6,
                0x20000...0x3FFFD:
                sum + 2
            case 0xFE0F: sum + 1  // Widens the character before it to an emoji.
            default: sum + (scalar.properties.isEmojiPresentation ? 2 : scalar.properties.generalCategory == .nonspacingMark ? 0 : 1)
            }
        }
    }

    /// The text in at most `columns` columns, ending in an ellipsis if it was longer.
    static func clipped(_ text: String, to columns: Int) -> String {
        guard width(text) > columns else { return text }
        var left = columns - 1
        let start = text.prefix {
            left -= width(String($0))
            return left >= 0
        }
        return start + "…"
    }

    /// Lines of at most `columns` columns, broken at spaces. A word that is longer than a line is split.
    static func wrapped(_ text: String, to columns: Int) -> [String] {
        var lines = [""]
        var used = 0
        for word in line(text).split(separator: " ") {
            let size = width(word)
            if used > 0 {
                let isBreak = used + 1 + size > columns && (size <= columns || used + 1 >= columns)
                if isBreak { lines.append("") } else { lines[lines.count - 1] += " " }
                used = isBreak ? 0 : used + 1
            }
            for scalar in word.unicodeScalars {
                let step = width(String(scalar))
                if used + step > columns {
                    lines.append("")
                    used = 0
                }
                lines[lines.count - 1].unicodeScalars.append(scalar)
                used += step
            }
        }
        return lines
    }

    /// The text for a Markdown heading or table cell.
    static func markdown(_ text: String) -> String {
        let scalars = Array(line(text).unicodeScalars)
        var out = ""
        for (index, scalar) in scalars.enumerated() {
            switch scalar {
            case "<": out += "&lt;"
            case ">": out += "&gt;"
            case "&": out += "&amp;"
            case "\\", "`", "*", "_", "[", "]", "|", "~", "#": out += "\\\(scalar)"
            // A price stays readable; any other dollar sign could delimit a formula.
            case "$": out += index + 1 < scalars.count && ("0"..."9").contains(scalars[index + 1]) ? "$" : "\\$"
            default: out.unicodeScalars.append(scalar)
            }
        }
        return out
    }

    /// The text for a Markdown paragraph or list item, whose first characters could start a list, a rule or a code block.
    /// With `keepingCode`, well-formed spans between backticks remain code.
    static func markdownBlock(_ text: String, keepingCode: Bool = false) -> String {
        let parts = line(text).unicodeScalars.split(separator: "`", omittingEmptySubsequences: false).map { String($0) }
        let hasCode = keepingCode && parts.count % 2 == 1 && !parts.dropFirst().dropLast().contains("")
        let escaped = hasCode ? parts.enumerated().map { $0 % 2 == 1 ? "`\($1)`" : markdown($1) }.joined() : markdown(text)
        let trimmed = escaped.drop { $0 == " " }
        let digits = trimmed.prefix { $0.isASCII && $0.isNumber }
        let rest = trimmed.dropFirst(digits.count)
        let markers = digits.isEmpty ? ["-", "+", "="] : [". ", ") "]
        return digits + (markers.contains { rest.hasPrefix($0) } ? "\\" : "") + rest
    }
}
