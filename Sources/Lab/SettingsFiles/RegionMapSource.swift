internal import Foundation
package import Workloads

/// The file of a region map: YAML, or a table of round trips.
package struct RegionMapSource {
    private var settings: SettingsNode
    /// The user's YAML, while it describes `settings` whatever the file's name.
    private var original: String?
    /// Values that are accepted, but are probably mistakes.
    package let warnings: [String]

    private static let yamlExtensions = ["yaml", "yml", "json"]
    private static let tableExtensions = ["csv", "tsv", "tab"]

    /// Whether `name` is a path rather than the name of a built-in map.
    package static func isPath(_ name: String) -> Bool {
        name.contains("/")
            || (yamlExtensions + tableExtensions + ["txt", "md", "markdown"]).contains((name as NSString).pathExtension.lowercased())
    }

    package init(path: String) throws(SettingsError) {
        try self.init(try InputText.bytes(path, sizeMax: SettingsFile.sizeMax), path: path)
    }

    /// The extension determines the format; without a known one, the content does.
    package init(_ bytes: [UInt8], path: String) throws(SettingsError) {
        let suffix = (path as NSString).pathExtension.lowercased()
        let isTable = Self.tableExtensions.contains(suffix)
        let text = try Self.decode(bytes, path: path, isTable: isTable)
        let hasKeys = ["schema:", "links:", "\"links\""].contains { text.contains($0) }
        let isYAML = !isTable && (Self.yamlExtensions.contains(suffix) || hasKeys)
        if isYAML {
            (settings, warnings) = (try SettingsFile.parse(text, name: path), [])
        } else {
            let table = try RoundTripTable(text, file: path)
            (settings, warnings) = (table.settings, table.warnings)
        }
        if settings.child("name") == nil {
            settings["name"] = .scalar(RegionMap.defaultName(file: path))
        } else if isYAML {
            original = text
        }
    }

    private static func decode(_ bytes: [UInt8], path: String, isTable: Bool) throws(SettingsError) -> String {
        do throws(SettingsError) {
            return try InputText.decode(bytes, name: path)
        } catch {
            // Excel on Windows saves plain CSV in the system's code page.
            guard isTable, !bytes.contains(0), let text = String(data: Data(bytes), encoding: .windowsCP1252) else { throw error }
            return text
        }
    }

    package func map() throws(SettingsError) -> RegionMap { try RegionMap(settings: settings) }

    /// The map as YAML, for a cluster's directory.
    package var yaml: String { original ?? settings.yaml + "\n" }

    /// Sets the round-trip time of a link, or adds the link. Name and source record the edit, so that no report credits the original.
    package mutating func setRoundTrip(between ends: [String], milliseconds: Double) throws(SettingsError) {
        var links = settings.listed(under: "links")
        let wanted = ends.map(SettingsNode.Value.scalar)
        let index = links.firstIndex { Set($0.listed(under: "between").map(\.value)) == Set(wanted) } ?? links.count
        if index == links.count {
            links.append(settings.node(.table([])))
            links[index]["between"] = .list(wanted.map(settings.node))
        }
        links[index]["rtt_ms"] = .scalar("\(milliseconds)")
        settings["links"] = .list(links)
        original = nil
        guard var name = try settings.child("name")?.text(), !name.hasSuffix("-edited") else { return }
        let source = try settings.child("source")?.text()
        settings["source"] = .scalar("edited round-trip times" + (source.map { "; otherwise \($0.prefix(400))" } ?? ""))
        settings["title"] = nil
        while name.utf8.count > 57 { name.removeLast() }
        settings["name"] = .scalar(name + "-edited")
    }
}

extension SettingsNode {
    fileprivate func node(_ value: Value) -> SettingsNode { SettingsNode(value, file: file, line: line, path: path) }

    /// The value of a table's key. Setting it has no effect on a list or a scalar.
    fileprivate subscript(key: String) -> Value? {
        get { child(key)?.value }
        set {
            guard case .table(var entries) = value else { return }
            let index = entries.firstIndex { $0.key == key }
            entries[index.map { $0..<$0 + 1 } ?? 0..<0] = ArraySlice(newValue.map { [Entry(key: key, value: node($0))] } ?? [])
            value = .table(entries)
        }
    }

    /// The tree in YAML's flow style.
    fileprivate var yaml: String {
        func quoted(_ text: String) -> String {
            let letters = text.unicodeScalars.map { letter in
                (32..<127).contains(letter.value) && letter != "\"" && letter != "\\"
                    ? String(letter) : String(format: "\\U%08X", letter.value)
            }
            return "\"\(letters.joined())\""
        }
        return switch value {
        case .scalar(let text): quoted(text)
        case .list(let items): "[" + items.map(\.yaml).joined(separator: items.count > 2 ? ",\n  " : ", ") + "]"
        case .table(let entries): "{" + entries.map { "\(quoted($0.key)): \($0.value.yaml)" }.joined(separator: ", ") + "}"
        }
    }
}
