/// A node of a settings file (a region map, a workload, a scenario) as a plain tree with the line
/// that each node came from. The pure targets read this; whoever reads the file (YAML, by a
/// library, outside the pure targets) makes it.
package struct SettingsNode: Hashable, Sendable {
    package indirect enum Value: Hashable, Sendable {
        case scalar(String)
        case list([SettingsNode])
        case table([Entry])
    }

    package struct Entry: Hashable, Sendable {
        package var key: String
        package var value: SettingsNode
        package init(key: String, value: SettingsNode) {
            self.key = key
            self.value = value
        }
    }

    package var value: Value
    package var file: String
    /// From 1.
    package var line: Int
    /// Where in the tree, such as `links[3].rtt_ms`; empty for the whole file.
    package var path: String

    package init(_ value: Value, file: String, line: Int, path: String) {
        self.value = value
        self.file = file
        self.line = line
        self.path = path
    }

    package func error(_ reason: String, hint: String = "") -> SettingsError {
        SettingsError(file: file, line: line, key: path, reason: reason, hint: hint)
    }

    /// The value of a key; nil if the key is absent or this is not a table.
    package func child(_ key: String) -> SettingsNode? {
        guard case .table(let entries) = value else { return nil }
        return entries.first { $0.key == key }?.value
    }

    /// The items of the list, or the values of the table, under a key.
    package func listed(under key: String) -> [SettingsNode] {
        switch child(key)?.value {
        case .list(let items): items
        case .table(let entries): entries.map(\.value)
        case .scalar, nil: []
        }
    }

    private var shape: String {
        switch value {
        case .scalar: "a single value"
        case .list: "a list"
        case .table: "a table"
        }
    }
}

/// What is wrong with a settings file: file, line and key, the reason, and what would be right.
package struct SettingsError: Error, Hashable, Sendable, CustomStringConvertible {
    package var file: String
    package var line: Int
    package var key: String
    package var reason: String
    package var hint: String
    package init(file: String, line: Int, key: String, reason: String, hint: String = "") {
        self.file = file
        self.line = line
        self.key = key
        self.reason = reason
        self.hint = hint
    }
    package var isMissingKey: Bool { reason == MissingKeys.reason }

    /// Always one line: control characters from the file are escaped as `\xNN`.
    package var description: String {
        let text = "\(file):\(line): " + (key.isEmpty ? "" : "\(key): ") + reason + (hint.isEmpty ? "" : "; \(hint)")
        var out = ""
        for scalar in text.unicodeScalars {
            if scalar.value < 0x20 || (0x7F..<0xA0).contains(scalar.value) {
                out += (scalar.value < 0x10 ? "\\x0" : "\\x") + String(scalar.value, radix: 16)
            } else {
                out.unicodeScalars.append(scalar)
            }
        }
        return out
    }
}

// Reading single values.
extension SettingsNode {
    package func text(limit: Int = 4_096) throws(SettingsError) -> String {
        guard case .scalar(let text) = value else { throw error("expected text, found \(shape)") }
        guard text.utf8.count <= limit else { throw error("is \(text.utf8.count) bytes long; the limit is \(limit)") }
        return text
    }

    package func integer(in range: ClosedRange<Int>) throws(SettingsError) -> Int {
        let text = try text(limit: 64)
        guard let number = Int(text) else {
            throw error("expected an integer, found '\(text)'", hint: "\(range.lowerBound) to \(range.upperBound)")
        }
        guard range.contains(number) else {
            throw error("\(number) is out of range", hint: "\(range.lowerBound) to \(range.upperBound)")
        }
        return number
    }

    package func unsigned() throws(SettingsError) -> UInt64 {
        let text = try text(limit: 64)
        guard let number = UInt64(text) else { throw error("expected a non-negative integer, found '\(text)'") }
        return number
    }

    /// A finite number of at least `minimum` and at most `maximum` (whole, for the message's sake).
    package func number(from minimum: Int, to maximum: Int) throws(SettingsError) -> Double {
        let text = try text(limit: 64)
        guard let number = Double(text), number.isFinite else { throw error("expected a number, found '\(text)'") }
        guard number >= Double(minimum), number <= Double(maximum) else {
            throw error("\(text) is out of range", hint: "\(minimum) to \(maximum)")
        }
        return number
    }

    package func milliseconds(to maximum: Int) throws(SettingsError) -> Duration {
        .nanoseconds(Int64((try number(from: 0, to: maximum) * 1_000_000).rounded()))
    }

    package func flag() throws(SettingsError) -> Bool {
        switch try text(limit: 16) {
        case "true", "yes", "on": return true
        case "false", "no", "off": return false
        case let other: throw error("expected true or false, found '\(other)'")
        }
    }

    /// A number of bytes: a size as `ByteSize` parses it.
    package func bytes(in range: ClosedRange<UInt64>) throws(SettingsError) -> UInt64 {
        let text = try text(limit: 64)
        guard let bytes = ByteSize.parse(text) else {
            throw error("expected a size, found '\(text)'", hint: "use a form such as \(ByteSize.examples)")
        }
        guard range.contains(bytes) else {
            throw error("\(text) is out of range", hint: "\(range.lowerBound) to \(range.upperBound) bytes")
        }
        return bytes
    }

    package func list(limit: Int = 100_000) throws(SettingsError) -> [SettingsNode] {
        guard case .list(let nodes) = value else { throw error("expected a list, found \(shape)") }
        guard nodes.count <= limit else { throw error("has \(nodes.count) items; the limit is \(limit)") }
        return nodes
    }

    package func entries(limit: Int = 10_000) throws(SettingsError) -> [Entry] {
        guard case .table(let entries) = value else { throw error("expected a table of keys, found \(shape)") }
        guard entries.count <= limit else { throw error("has \(entries.count) keys; the limit is \(limit)") }
        return entries
    }

    /// A table whose keys are all known: an unknown or repeated key is an error that names it.
    package func table(_ known: [String]) throws(SettingsError) -> SettingsTable {
        let entries = try entries()
        for (index, entry) in entries.enumerated() {
            guard known.contains(entry.key) else {
                throw entry.value.error("unknown key", hint: Suggestion.sentence(for: entry.key, among: known))
            }
            guard !entries[..<index].contains(where: { $0.key == entry.key }) else { throw entry.value.error("duplicate key") }
        }
        return SettingsTable(node: self, entries: entries)
    }
}

/// A table of known keys.
package struct SettingsTable: Sendable {
    package let node: SettingsNode
    let entries: [SettingsNode.Entry]

    package subscript(key: String) -> SettingsNode? { entries.first { $0.key == key }?.value }

    package func required(_ key: String) throws(SettingsError) -> SettingsNode {
        guard let found = self[key] else {
            let path = node.path.isEmpty ? key : "\(node.path).\(key)"
            throw SettingsError(file: node.file, line: node.line, key: path, reason: MissingKeys.reason)
        }
        return found
    }
}
