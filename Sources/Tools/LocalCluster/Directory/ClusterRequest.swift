import Console
import Foundation
import SettingsFiles

/// The layout requested for a local cluster. An unset value keeps that of the existing cluster, or takes the default for a new one.
package struct ClusterRequest: Sendable {
    package enum NetworkKind: String, Sendable, CaseIterable { case loopback, namespaces }

    /// Comma-separated names.
    private let regions: String?
    private let nodesPerRegion: Int?
    /// A name, a path, or `none`.
    private let map: String?
    private let network: NetworkKind?
    package var objectStores = ObjectStoreRequest()
    /// Called once an existing cluster has the requested map.
    package var onMapChange: @Sendable (MapChange) -> Void = { _ in }

    package init(regions: String?, nodesPerRegion: Int?, map: String?, network: NetworkKind?) {
        self.regions = regions
        self.nodesPerRegion = nodesPerRegion
        self.map = map
        self.network = network
    }

    /// Checks the machine and, for a new cluster, the request. Creates the directory last, so that a refusal leaves nothing behind.
    func prepare(_ directory: ClusterDirectory) throws {
        if try network == .namespaces || ClusterFile.read(directory, "up")?.network.name == "namespaces" { try LiveNetwork.check("up") }
        guard !LocalFiles.exists(directory.clusterFile) else { return }
        try maker(directory).check()
        try objectStores.check(regions: maker(directory).regions)
        try refuseForeign(directory)
        try LocalFiles.makeDirectory(directory.path, mode: 0o700)
    }

    /// Creates the cluster's files, or brings an existing cluster in line with the request. The caller holds the directory's lock.
    func apply(to directory: ClusterDirectory) async throws -> ClusterFile {
        let file = if let known = try existing(directory) { try await change(known, directory) } else { try create(directory) }
        if let map, RegionMapSource.isPath(map) { _ = try? SettingsLibrary.map(map, warn: RegionMapFile.warn) }
        try objectStores.apply(to: file, in: directory)
        return file
    }

    private func create(_ directory: ClusterDirectory) throws -> ClusterFile {
        let file = try maker(directory).make()
        guard regions == nil, map.map(RegionMapSource.isPath) == true else { return file }
        if let map = try RegionMapFile.current(file, directory), map.regions.count > file.regions.count {
            Terminal.error(
                "note: \(map.hasGaps ? "the map has gaps; " : "")using \(file.regions.count) of its \(map.regions.count) regions "
                    + "(\(file.regions.joined(separator: ", "))); choose with --regions")
        }
        return file
    }

    /// Validates the whole request, then changes the map and adds the missing nodes.
    private func change(_ known: ClusterFile, _ directory: ClusterDirectory) async throws -> ClusterFile {
        let grower = try growth(of: known, directory)
        let regions = grower?.regions ?? known.regions
        try objectStores.check(known, regions: regions, in: directory)
        var file = known
        if let map {
            let change = try MapChange(to: map == "none" ? nil : RegionMapFile.text(map, "up"), regions: regions, known, directory, "up")
            file = try await change.apply()
            onMapChange(change)
        } else if grower != nil, let current = try RegionMapFile.current(known, directory) {
            try ClusterMaker.check(current, regions)
        }
        guard var grower else { return file }
        grower.file = file
        let grown = try grower.make()
        // Running nodes need the link rules of new regions.
        try await LinkFaults.set(try LinkFaults.read(directory), grown, directory, "up")
        return grown
    }

    /// The cluster that is there; what was asked for must be what it is.
    private func existing(_ directory: ClusterDirectory) throws -> ClusterFile? {
        guard let file = try ClusterFile.read(directory, "up") else { return nil }
        let hint = "use another --data-dir, or omit the option"
        if let network, network.rawValue != file.network.name {
            throw CommandFailure.usage("up", directory.path, "the cluster here has the network \(file.network.name)", hint: hint)
        }
        return file
    }

    /// The nodes that are asked for and not there; nil where there are none. Fewer are refused.
    private func growth(of file: ClusterFile, _ directory: ClusterDirectory) throws -> ClusterGrower? {
        let hint = "remove nodes one at a time: `atoll node drain NAME --wait 600`, then `atoll node remove NAME`"
        let wanted = try regions.map(Self.names) ?? file.regions
        let missing = file.regions.filter { !wanted.contains($0) }
        guard missing.isEmpty else {
            throw CommandFailure.usage(
                "up", "--regions", "the cluster here has the regions \(file.regions.joined(separator: ",")), and up cannot remove any",
                hint: hint)
        }
        func count(_ region: String) -> Int { file.nodes.count { $0.region == region } }
        let largest = file.regions.map(count).max() ?? 1
        if let nodesPerRegion {
            guard (1...9).contains(nodesPerRegion) else {
                throw CommandFailure.usage("up", "--nodes-per-region \(nodesPerRegion)", "must be 1 to 9")
            }
            guard nodesPerRegion >= largest else {
                throw CommandFailure.usage(
                    "up", "--nodes-per-region \(nodesPerRegion)",
                    "the cluster here has \(largest) nodes per region, and up cannot remove any",
                    hint: hint)
            }
        }
        let grower = ClusterGrower(
            directory: directory, file: file,
            added: wanted.map { region in
                let present = count(region)
                // Without a number, regions that are there stay as they are.
                return (region, max(0, (nodesPerRegion ?? (present == 0 ? largest : present)) - present))
            })
        return grower.added.contains { $0.count > 0 } ? grower : nil
    }

    /// A directory with other things in it is somebody's; what a start that broke off left is ours.
    private func refuseForeign(_ directory: ClusterDirectory) throws {
        guard LocalFiles.exists(directory.path) else { return }
        guard FileStatus(directory.path)?.isDirectory == true else {
            throw CommandFailure.usage("up", directory.path, "not a directory", hint: "specify an empty or new directory")
        }
        let own: Set = [
            "ca", "admin-token", "gossip-keys", "map.yaml", "links.xdr", "nodes", "lock", "leash", "up.json", "faults.json",
            "sessions.json", "router.json", "router.log", "router.sock",
        ]
        let others = try FileManager.default.contentsOfDirectory(atPath: directory.path).filter { !own.contains($0) }.sorted()
        guard let first = others.first else { return }
        throw CommandFailure.usage(
            "up", directory.path, "the directory contains unrelated files (\(first)\(others.count > 1 ? ", …" : ""))",
            hint: "specify an empty or new directory")
    }

    private func maker(_ directory: ClusterDirectory) throws -> ClusterMaker {
        let count = nodesPerRegion ?? 1
        guard (1...9).contains(count) else { throw CommandFailure.usage("up", "--nodes-per-region \(count)", "must be 1 to 9") }
        let name = map ?? "aws"
        return ClusterMaker(
            directory: directory, regions: try regions.map(Self.names) ?? RegionMapFile.defaultRegions(name, "up"), nodesPerRegion: count,
            mapText: name == "none" ? nil : try RegionMapFile.text(name, "up"),
            network: network == .namespaces ? .namespaces(try LiveNetwork.freeSubnet("up")) : .loopback)
    }

    private static func names(_ text: String) throws -> [String] {
        let names = text.split(separator: ",", omittingEmptySubsequences: false).map { $0.trimmingCharacters(in: .whitespaces) }
        for name in names {
            let isName =
                (1...64).contains(name.utf8.count) && name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_.".contains($0)) }
            guard isName else {
                throw CommandFailure.usage("up", "--regions", "\"\(name)\" is not a valid region name", hint: "use A-Z a-z 0-9 - _ .")
            }
        }
        guard names.count <= 32 else { throw CommandFailure.usage("up", "--regions", "at most 32 regions") }
        guard Set(names).count == names.count else { throw CommandFailure.usage("up", "--regions", "a region is listed twice") }
        return names
    }
}
