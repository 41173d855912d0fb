import ArgumentParser
import Comparison
import Foundation
import Primitives
import Reports
import Workloads

/// What only a simulated comparison takes.
struct PlanningOptions: ParsableArguments {
    @Option(help: "Comma-separated regions of the map (default us-east-1,eu-west-1,ap-northeast-1, or a map file's first three).")
    var regions: String?
    @Option(name: .customLong("nodes-per-region"), help: "Nodes per region, 1 to 9 (default 1).")
    var nodesPerRegion: Int?
    @Option(parsing: .unconditional, help: "Random seed, 0 to 2^63-1 (default 1).", transform: Seed.parse)
    var seed: UInt64? = nil
    @Option(help: "Use the local call costs measured in this report.json from --both instead of the built-in table.")
    var costs: String?

    @Option(help: "Run once for each value: home=REGION,…, regions=3,5,7, rtt=0.5,1,2 (factors) or file-size=64KiB,1MiB,16MiB.")
    var sweep: String?
    @Flag(
        help: """
            Recommend a volume layout for the clients: home region, voters, leader placement, replication topology and price per GB. The \
            best layouts are simulated with all clients active.
            """)
    var advise = false
    @Option(help: "With --advise: clients per region as REGION=COUNT,… (default: one in each region).")
    var clients: String?
    @Option(name: .customLong("write-size"), help: "With --advise: size of each commit, 1 byte to 16MiB (default 4KiB).")
    var writeSize: String?

    /// The first option that was given.
    var named: String? {
        if regions != nil { return "--regions" }
        if nodesPerRegion != nil { return "--nodes-per-region" }
        if seed != nil { return "--seed" }
        if costs != nil { return "--costs" }
        if sweep != nil { return "--sweep" }
        if advise { return "--advise" }
        if clients != nil { return "--clients" }
        if writeSize != nil { return "--write-size" }
        return nil
    }

    func check() throws {
        if sweep != nil, advise { throw ValidationError("--sweep and --advise exclude each other") }
        if clients != nil, !advise { throw ValidationError("--clients needs --advise") }
        if writeSize != nil, !advise { throw ValidationError("--write-size needs --advise") }
        if let nodesPerRegion, !(1...9).contains(nodesPerRegion) {
            throw ValidationError("--nodes-per-region \(nodesPerRegion): give 1 to 9")
        }
    }

    /// The regions that are simulated, of a map.
    func names(in map: RegionMap, default usual: [String]) throws -> [String] {
        guard let regions else { return usual }
        let names = regions.split(separator: ",", omittingEmptySubsequences: false).map { $0.trimmingCharacters(in: .whitespaces) }
        guard names.count <= 32 else { throw CommandFailure.usage("compare", "--regions", "at most 32 regions") }
        guard Set(names).count == names.count else { throw CommandFailure.usage("compare", "--regions", "duplicate region") }
        for name in names { try Self.require(name, in: map, "--regions") }
        return names
    }

    @discardableResult
    static func require(_ name: String, in map: RegionMap, _ option: String) throws -> RegionID {
        do {
            return try map.region(named: name)
        } catch {
            throw CommandFailure.usage("compare", option, error.description)
        }
    }

    /// Who is where; all of them among the simulated regions.
    func mix(in map: RegionMap, of whole: RegionMap) throws -> ClientMix {
        let bytes = try writeBytes()
        guard let clients else { return ClientMix(map.regions.map { .init(region: $0.id, count: 1) }, writeBytes: bytes) }
        var entries: [ClientMix.Entry] = []
        for word in clients.split(separator: ",", omittingEmptySubsequences: false) {
            let halves = word.split(separator: "=", omittingEmptySubsequences: false).map { $0.trimmingCharacters(in: .whitespaces) }
            guard halves.count == 2, let count = Int(halves[1]), (1...1_000_000).contains(count) else {
                throw CommandFailure.usage(
                    "compare", "--clients \(word)", "expected REGION=COUNT", hint: "for example us-east-1=20,eu-west-1=5")
            }
            let region = try Self.require(halves[0], in: whole, "--clients")
            guard map.contains(region) else {
                throw CommandFailure.usage(
                    "compare", "--clients \(word)",
                    "is not among the simulated regions \(map.regions.map(\.id.name).joined(separator: ", "))",
                    hint: "name it in --regions")
            }
            guard !entries.contains(where: { $0.region == region }) else {
                throw CommandFailure.usage("compare", "--clients \(word)", "duplicate region")
            }
            entries.append(.init(region: region, count: count))
        }
        return ClientMix(entries, writeBytes: bytes)
    }

    private func writeBytes() throws -> UInt64 {
        let text = writeSize ?? "4KiB"
        do {
            return try SettingsNode(.scalar(text), file: "--write-size", line: 1, path: "").bytes(in: ClientMix.writeBytesRange)
        } catch {
            throw CommandFailure.usage("compare", "--write-size \(text)", "give 1 to 16MiB, such as 4KiB or 1MiB")
        }
    }

    func table() throws -> WorkloadCosts {
        guard let path = costs else { return .standard }
        let data: Data
        do {
            data = try Data(InputText.read(path, sizeMax: 256 << 20).utf8)
        } catch {
            throw CommandFailure.usage("compare", "--costs \(path)", error.reason, hint: error.hint)
        }
        guard let report = try? ComparisonReport(json: data), let costs = report.costs, costs.isSound, !costs.entries.isEmpty else {
            throw CommandFailure.usage(
                "compare", "--costs \(path)", "not a report with measured call costs",
                hint: "give the report.json of `atoll compare --both`")
        }
        return costs
    }
}
