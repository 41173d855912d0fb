/// Collects the required keys that a file lacks, so that one error can list them all.
package struct MissingKeys {
    package static let reason = "is missing"
    /// The error counts further keys without naming them.
    private static let listedMax = 40

    private var keys: [(path: String, line: Int)] = []

    package init() {}

    package mutating func add(_ path: String, line: Int) { keys.append((path, line)) }

    /// Adds the names that a table lacks. Ignores a node that is not a table.
    package mutating func require(_ names: [String], in node: SettingsNode) {
        guard case .table = node.value else { return }
        for name in names where node.child(name) == nil { add(node.path.isEmpty ? name : "\(node.path).\(name)", line: node.line) }
    }

    /// Extends an error about one missing key to all of them. Returns any other error unchanged.
    package func completing(_ error: SettingsError) -> SettingsError {
        guard error.isMissingKey, keys.count > 1 else { return error }
        let line = keys[0].line
        var names = keys.prefix(Self.listedMax).map { $0.line == line ? $0.path : "\($0.path) (line \($0.line))" }
        if keys.count > Self.listedMax { names.append("and \(keys.count - Self.listedMax) more") }
        return SettingsError(file: error.file, line: line, key: "", reason: "missing keys: \(names.joined(separator: ", "))")
    }
}
