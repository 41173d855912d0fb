internal import Foundation
package import Workloads

/// Maps, workloads and scenarios by name (those that the program carries) or by file.
package enum SettingsLibrary {
    /// A map: a built-in name, or the path of a YAML file or a table of round trips.
    package static func map(_ name: String, warn: (String) -> Void = { _ in }) throws -> RegionMap {
        if RegionMapSource.isPath(name) {
            let source = try RegionMapSource(path: name)
            for warning in source.warnings.prefix(5) { warn("\(name): \(warning)") }
            if source.warnings.count > 5 { warn("\(name): \(source.warnings.count - 5) more pairs differ by direction") }
            return try source.map()
        }
        var map = try RegionMap(settings: node(name, among: BuiltinFile.maps, what: "map", folder: "regions"))
        map.fileOrder = nil
        return map
    }

    /// The map that another file names at `place`. A path is one from that file's folder, so that the two can be run from anywhere,
    /// or else from the working directory.
    package static func map(at place: SettingsNode) throws -> RegionMap {
        let name = try place.text(limit: 256)
        guard RegionMapSource.isPath(name) else {
            do {
                return try map(name)
            } catch let error as UnknownSetting {
                throw place.error("unknown map '\(name)'", hint: error.advice)
            }
        }
        let folder = URL(fileURLWithPath: place.file).absoluteURL.deletingLastPathComponent()
        let paths = [folder.appendingPathComponent(name).path, name]
        guard let path = paths.first(where: { FileManager.default.fileExists(atPath: $0) }) else {
            throw place.error("file \(name) not found", hint: "give a path relative to \(folder.path) or to the working directory")
        }
        return try map(path)
    }

    /// The settings of a scenario; `besides` are names that an error lists too.
    package static func scenario(_ name: String, besides: [String] = []) throws -> SettingsNode {
        try node(name, among: BuiltinFile.scenarios, what: "scenario", folder: "scenarios", besides: besides)
    }

    package static func workload(_ name: String) throws -> Workload {
        try Workload(settings: node(name, among: BuiltinFile.workloads, what: "workload", folder: "workloads"))
    }

    /// The workloads of a comparison that names none.
    package static func workloads(_ names: [String] = []) throws -> [Workload] {
        var out: [Workload] = []
        for name in names.isEmpty ? BuiltinFile.workloads.map(\.name) : names {
            let workload = try workload(name)
            if !out.contains(where: { $0.name == workload.name }) { out.append(workload) }
        }
        return out
    }

    private static func node(_ name: String, among files: [BuiltinFile], what: String, folder: String, besides: [String] = []) throws
        -> SettingsNode
    {
        if let file = files.first(where: { $0.name == name }) {
            return try SettingsFile.parse(file.text, name: "\(file.name).yaml (built in)")
        }
        if isPath(name) { return try SettingsFile.read(name) }
        // Beside the sources there may be more than the program carries.
        let path = "simulations/\(folder)/\(name).yaml"
        if FileManager.default.fileExists(atPath: path) { return try SettingsFile.read(path) }
        throw UnknownSetting(what: what, name: name, known: besides + files.map(\.name))
    }

    private static func isPath(_ name: String) -> Bool { name.contains("/") || name.hasSuffix(".yaml") || name.hasSuffix(".yml") }
}

/// A map, workload or scenario that is neither built in nor a file.
package struct UnknownSetting: Error, Sendable, CustomStringConvertible {
    package let what: String
    package let name: String
    package let known: [String]

    package init(what: String, name: String, known: [String]) {
        self.what = what
        self.name = name
        self.known = known
    }

    package var description: String { "unknown \(what) '\(name)'; \(advice)" }
    var advice: String { "\(Suggestion.sentence(for: name, among: known)); or give the path of a file" }
}
