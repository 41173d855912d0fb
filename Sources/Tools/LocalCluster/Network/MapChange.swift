import Console
import Foundation
import Primitives
import SettingsFiles
import Workloads

/// The replacement of an existing local cluster's region map. Running nodes get the new links at once, and link faults stay in effect.
/// With network namespaces, open connections may keep their old flow window.
package struct MapChange: Sendable {
    private let file: ClusterFile
    private let directory: ClusterDirectory
    private let operation: String
    /// Nil for `none`, as are the maps.
    private let text: String?
    private let new: RegionMap?
    /// Also nil if the cluster's copy is damaged; the new map then repairs it.
    private let old: RegionMap?

    /// Validates `text`, the new map as YAML, for `regions`: those of the cluster and any that are about to be added.
    init(to text: String?, regions: [String], _ file: ClusterFile, _ directory: ClusterDirectory, _ operation: String) throws {
        self.file = file
        self.directory = directory
        self.operation = operation
        self.text = text
        new = try text.map { try RegionMapFile.parse($0, name: "map") }
        old = try? RegionMapFile.current(file, directory)
        do {
            _ = try new?.restricted(to: regions)
        } catch {
            throw CommandFailure.usage(operation, "", "the cluster has \(regions.joined(separator: ", ")), but \(error.description)")
        }
    }

    private var name: String { new?.name ?? "none" }
    private var isUnchanged: Bool { old == new && file.map == name }

    /// Writes the map and sends the link rules. The caller holds the directory's lock.
    func apply() async throws -> ClusterFile {
        let faults = try LinkFaults.read(directory)
        if file.network == .loopback, let paused = file.nodes.first(where: { directory.state(of: $0) == .paused }) {
            if isUnchanged { return file }
            throw CommandFailure(
                operation, paused.name, "a paused node cannot receive the new map", hint: "run `atoll fault resume \(paused.name)` first")
        }
        var changed = file
        changed.map = name
        if !isUnchanged {
            try await LinkFaults.requireToken(file, directory, operation)
            if let text { try LocalFiles.write(text, to: directory.map) }
            try changed.write(to: directory.clusterFile)
            if text == nil { unlink(directory.map) }
        }
        // Also for an unchanged map: an earlier attempt may have missed a node.
        try await LinkFaults.set(faults, changed, directory, operation)
        return changed
    }

    // MARK: Description

    /// A heading and a line for each changed link. Empty if the map is unchanged.
    package var summary: [String] {
        guard !isUnchanged else { return [] }
        let heading = file.map == name ? "Updated the map \(name)" : "Changed the map from \(file.map) to \(name)"
        guard old != nil || file.map == "none" else { return [heading + "."] }
        let links = changedLinks
        guard !links.isEmpty else { return [heading + "; the cluster's links are the same."] }
        return [heading + ":"] + links.map { "  " + $0 } + ["`atoll regions` and the voters of volumes follow within about two minutes."]
    }

    /// Such as `a - b: round trip 20 ms -> 200 ms`.
    package var changedLinks: [String] {
        let between = file.regionPairs.compactMap { a, b in difference(a, b).map { "\(a) - \(b): \($0)" } }
        guard let crowded = file.regions.first(where: { region in file.nodes.count { $0.region == region } > 1 }),
            file.network == .loopback, let within = difference(crowded, crowded)
        else { return between }
        return between + ["within a region: \(within)"]
    }

    private func difference(_ a: String, _ b: String) -> String? {
        let before = Self.properties(old, RegionID(a), RegionID(b))
        let after = Self.properties(new, RegionID(a), RegionID(b))
        // Without a map, a link has only the first property.
        let changes = zip(before, after).filter { $0.value != $1.value }.map { "\($0.name) \($0.value) -> \($1.value)" }
        return changes.isEmpty ? nil : changes.joined(separator: ", ")
    }

    private static func properties(_ map: RegionMap?, _ a: RegionID, _ b: RegionID) -> [(name: String, value: String)] {
        guard let there = map?.link(from: a, to: b), let back = map?.link(from: b, to: a) else { return [("round trip", "0 ms")] }
        func both(_ unit: String, _ value: (RegionMap.Link) -> Double) -> String {
            let texts = [there, back].map { String(format: "%g", value($0)) }
            return "\(texts[0] == texts[1] ? texts[0] : texts.joined(separator: "/")) \(unit)"
        }
        return [
            ("round trip", both("ms") { $0.roundTrip.inMilliseconds }), ("jitter", both("ms") { $0.jitter.inMilliseconds }),
            ("bandwidth", both("Gbit/s") { Double($0.bytesPerSecond) / 125e6 }), ("loss", both("%") { $0.loss * 100 }),
            ("flow window", both("KiB") { Double($0.flowWindow) / 1_024 }), ("price", both("$/GB") { $0.dollarsPerGigabyte }),
        ]
    }
}

// The changes that the HTTP API offers.
extension MapChange {
    private static let edit = "change map"

    /// Replaces the map with the content of a map file.
    package static func replace(with table: String, in directory: ClusterDirectory) async throws -> MapChange {
        try await change(directory) { _ in try RegionMapSource(Array(table.utf8), path: "pasted") }
    }

    /// Sets the round-trip times of some links, and keeps the rest of the map.
    package static func set(_ links: [(ends: [String], milliseconds: Double)], in directory: ClusterDirectory) async throws -> MapChange {
        try await change(directory) { file in
            if let unknown = links.flatMap(\.ends).first(where: { !file.regions.contains($0) }) {
                throw CommandFailure.usage(edit, unknown, "unknown region", hint: "the cluster has \(file.regions.joined(separator: ", "))")
            }
            var source =
                try file.map == "none" ? RegionMapSource(Array("links: []".utf8), path: "map.yaml") : RegionMapSource(path: directory.map)
            let current = try RegionMapFile.current(file, directory)
            for (ends, milliseconds) in links
            where current?.roundTrip(RegionID(ends[0]), RegionID(ends[1]))?.inMilliseconds != milliseconds {
                try source.setRoundTrip(between: ends, milliseconds: milliseconds)
            }
            return source
        }
    }

    private static func change(_ directory: ClusterDirectory, to make: (ClusterFile) throws -> RegionMapSource) async throws -> MapChange {
        try await directory.locked(edit) {
            let file = try ClusterFile.require(directory, edit)
            let source: RegionMapSource
            do {
                source = try make(file)
                _ = try source.map()
            } catch let error as SettingsError {
                throw CommandFailure.usage(
                    edit, "", [error.key, error.reason].filter { !$0.isEmpty }.joined(separator: ": "), hint: error.hint)
            }
            let change = try MapChange(to: source.yaml, regions: file.regions, file, directory, edit)
            _ = try await change.apply()
            return change
        }
    }
}
