internal import Foundation

/// The text of one cell in a table of round trips.
struct RoundTripCell {
    /// A number as it was written, without spaces.
    struct Number {
        let digits: String
        /// Milliseconds per unit, if the cell has a unit.
        let unit: Double?

        /// The decimal mark, if the number alone determines it. `1,205` and `1.205` do not.
        func decimalMark(unit: Double) -> Character? {
            let marks = digits.filter { $0 == "." || $0 == "," }
            guard let last = marks.last else { return nil }
            if marks.count > 1 { return marks.first != last ? last : last == "." ? "," : "." }
            let parts = digits.split(separator: last, omittingEmptySubsequences: false)
            guard (1...3).contains(parts[0].count), parts[0].first != "0", parts[1].count == 3,
                let grouped = Double(String(parts[0] + parts[1])), grouped * unit < 10_000
            else { return last }
            return nil
        }

        func value(decimalMark: Character) -> Double? {
            let group: Character = decimalMark == "." ? "," : "."
            let whole = digits.prefix { $0 != decimalMark }.split(separator: group, omittingEmptySubsequences: false)
            guard whole.dropFirst().allSatisfy({ $0.count == 3 }) else { return nil }
            return Double(String(digits.filter { $0 != group }.map { $0 == decimalMark ? "." : $0 }))
        }
    }

    private static let units: [String: Double] = [
        "ms": 1, "msec": 1, "millis": 1, "milliseconds": 1, "s": 1_000, "sec": 1_000, "secs": 1_000, "seconds": 1_000, "us": 0.001,
        "\u{3BC}s": 0.001, "usec": 0.001, "microseconds": 0.001, "ns": 0.000_001, "nanoseconds": 0.000_001,
    ]
    /// Words after which `us`, `s` or `ns` is a unit, unlike in "measured by us".
    private static let beforeUnit: Set = [
        "in", "unit", "units", "rtt", "rtts", "latency", "latencies", "ping", "pings", "time", "times", "trip", "trips", "delay", "median",
        "p50", "avg", "average", "mean",
    ]
    private static let blanks: Set = ["", "-", "--", "–", "—", "x", "n/a", "#n/a", "na", "nan", "null", "none"]
    private static let summaries: Set = ["total", "sum", "average", "avg", "mean", "median", "min", "max", "grand-total"]

    let text: String

    /// Full-width digits and letters and no-break spaces become ASCII.
    init(_ text: String) { self.text = text.allSatisfy(\.isASCII) ? text : text.precomposedStringWithCompatibilityMapping }

    var isBlank: Bool { Self.blanks.contains(text.lowercased()) }
    /// The label of a row or column that a spreadsheet computed from the others.
    var isSummary: Bool { Self.summaries.contains(key) }
    /// A unit alone, with or without brackets.
    var isUnit: Bool { Self.units[text.lowercased().trimmingCharacters(in: CharacterSet(charactersIn: "()[]"))] != nil }
    var isName: Bool { number == nil && !key.isEmpty }

    var number: Number? {
        let packed = text.lowercased().filter { !$0.isWhitespace }
        let digits = packed.prefix { $0.isASCII && ($0.isNumber || ".,+-e".contains($0)) }
        let suffix = String(packed.dropFirst(digits.count))
        guard Double(String(digits.filter { $0 != "." && $0 != "," })) != nil, suffix.isEmpty || Self.units[suffix] != nil else {
            return nil
        }
        return Number(digits: String(digits), unit: Self.units[suffix])
    }

    /// The name without a unit in brackets: `fra (ms)` is `fra`.
    var title: String {
        guard let open = text.lastIndex(where: { $0 == "(" || $0 == "[" }), Self.units[String(text[open...].dropFirst().dropLast())] != nil
        else { return text }
        return text[..<open].trimmingCharacters(in: .whitespaces)
    }

    /// Equal for two spellings of one name: lower case, without accents, with `-` between words.
    var key: String {
        let title = title
        let plain = title.allSatisfy(\.isASCII) ? title : title.decomposedStringWithCanonicalMapping
        let letters = String(String.UnicodeScalarView(plain.unicodeScalars.filter { !(0x300...0x36F).contains($0.value) }))
        return letters.lowercased().split { !$0.isLetter && !$0.isNumber && $0 != "_" }.joined(separator: "-")
    }

    var words: [String] { key.split { $0 == "-" || $0 == "_" }.map(String.init) }

    /// Milliseconds per unit that a heading names: `rtt_s`, `RTT (µs)`, `Round trips in seconds`; but not `us-east-1`, `US` or `60 s`.
    var namedUnit: Double? {
        let words = text.replacingOccurrences(of: "egion(s)", with: "").split { !$0.isLetter && !$0.isNumber && !"-'’".contains($0) }
        var found: [Double] = []
        for (index, word) in words.enumerated() where index == 0 || !words[index - 1].allSatisfy(\.isNumber) {
            // The short ones are also ordinary words and initials.
            if ["us", "s", "ns"].contains(word.lowercased()) {
                let isBracketed = text.contains("(\(word))") || text.contains("[\(word)]")
                let endsHeading = index == words.count - 1 && (index == 0 || Self.beforeUnit.contains(words[index - 1].lowercased()))
                guard text.hasSuffix("_\(word)") || (word == word.lowercased() && (isBracketed || endsHeading)) else { continue }
            }
            if let unit = Self.units[word.lowercased()] { found.append(unit) }
        }
        return found.contains(1) ? 1 : found.last
    }
}
