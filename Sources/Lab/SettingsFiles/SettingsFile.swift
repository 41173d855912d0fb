package import Workloads
internal import Yams

/// Reads YAML into the plain tree that maps and workloads are made from. Tables keep the order of the file.
/// Aliases are expanded, within `YAMLLimits`.
package enum SettingsFile {
    package static let sizeMax = 4 << 20
    /// Every node stores its path, so a long key must not be repeated in all nodes below it.
    private static let pathMax = 200

    package static func parse(_ text: String, name: String) throws(SettingsError) -> SettingsNode {
        guard text.utf8.count <= sizeMax else { throw InputText.tooLarge(name, sizeMax: sizeMax) }
        let text = InputText.normalized(text)
        try YAMLLimits.check(text, name: name)
        let node: Node?
        do {
            node = try Yams.compose(yaml: text)
        } catch {
            throw describe(error, name: name)
        }
        guard let node else { throw SettingsError(file: name, line: 1, key: "", reason: "is empty") }
        return try convert(node, name: name, path: "")
    }

    package static func read(_ path: String) throws(SettingsError) -> SettingsNode {
        try parse(InputText.read(path), name: path)
    }

    private static func convert(_ node: Node, name: String, path: String) throws(SettingsError) -> SettingsNode {
        let line = node.mark?.line ?? 1
        switch node {
        case .scalar(let scalar):
            return SettingsNode(.scalar(scalar.string), file: name, line: line, path: path)
        case .sequence(let sequence):
            var items: [SettingsNode] = []
            for (index, item) in sequence.enumerated() {
                items.append(try convert(item, name: name, path: "\(path)[\(index)]"))
            }
            return SettingsNode(.list(items), file: name, line: line, path: path)
        case .mapping(let mapping):
            var entries: [SettingsNode.Entry] = []
            for (key, value) in mapping {
                guard case .scalar(let scalar) = key else {
                    throw SettingsError(file: name, line: key.mark?.line ?? line, key: path, reason: "keys must be text")
                }
                let inner = String((path.isEmpty ? scalar.string : "\(path).\(scalar.string)").unicodeScalars.prefix(pathMax))
                var converted = try convert(value, name: name, path: inner)
                // An error about a key points at the line of the key.
                converted.line = key.mark?.line ?? converted.line
                entries.append(SettingsNode.Entry(key: scalar.string, value: converted))
            }
            return SettingsNode(.table(entries), file: name, line: line, path: path)
        case .alias:
            throw SettingsError(file: name, line: line, key: path, reason: "unresolved alias", hint: "replace it with its value")
        }
    }

    /// Translates an error of the YAML parser.
    package static func describe(_ error: any Error, name: String) -> SettingsError {
        switch error as? YamlError {
        case .scanner(_, let problem, let mark, _), .parser(_, let problem, let mark, _), .composer(_, let problem, let mark, _):
            SettingsError(
                file: name, line: mark.line, key: "", reason: "invalid YAML: \(problem)",
                hint: "check the indentation, brackets and quotes at or before column \(mark.column)")
        case .duplicatedKeysInMapping(let duplicates, let context):
            SettingsError(
                file: name, line: context.mark.line, key: "\(duplicates.first.map { "\($0)" } ?? "")", reason: "duplicate key")
        default:
            SettingsError(file: name, line: 1, key: "", reason: "invalid YAML: \(error)")
        }
    }
}
