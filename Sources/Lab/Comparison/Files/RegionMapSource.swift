internal import Foundation
package import Workloads

/// The file of a region map: YAML, or a CSV or TSV table of round trips.
package struct RegionMapSource {
    private let path: String
    private let text: String
    private let table: RoundTripTable?

    private static let yamlExtensions = ["yaml", "yml", "json"]
    private static let tableExtensions = ["csv", "tsv", "tab"]

    /// Whether `name` is a path rather than the name of a built-in map.
    package static func isPath(_ name: String) -> Bool {
        name.contains("/") || (yamlExtensions + tableExtensions + ["txt"]).contains((name as NSString).pathExtension.lowercased())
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
        self.path = path
        self.text = text
        table = isYAML ? nil : try RoundTripTable(text, file: path)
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

    package func map() throws(SettingsError) -> RegionMap {
        if let table { return try RegionMap(settings: table.settings) }
        return try RegionMap(settings: try SettingsFile.parse(text, name: path))
    }

    /// The map as YAML, for a cluster's directory.
    package var yaml: String { table?.yaml ?? text }
}
