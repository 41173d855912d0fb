import Comparison
import Console
import Foundation
import Primitives
import Reports
import Workloads

/// `atoll compare --both`: the costs of local calls are measured, then the running cluster, then the same
/// is simulated with those costs.
struct BothWorlds: Sendable {
    let comparison: LiveComparison
    /// The region of each node.
    let nodes: [String]

    private var live: LiveCluster { comparison.cluster }
    private var options: ComparisonOptions { comparison.options }
    private var progress: CompareProgress { comparison.progress }

    static let seed: UInt64 = 1
    /// Of a small message between two processes of one namespace (docs/internals/simulation.md#emulated-links-in-a-local-cluster).
    static let loopbackRoundTrip = Duration.microseconds(50)

    func run() async throws -> ComparisonReport {
        var options = options
        let finder = InputFinder(folder: options.inputFolder)
        options.inputs = try options.workloads.map { try finder.inputs(for: $0) }
        let (measured, costs) = try await measure(options)
        progress.show("simulated: running the same \(options.workloads.isEmpty ? "faults" : "workloads")")
        var world = world(costs)
        world.wirePercent = LiveFigures.wirePercent(measured)
        options.inputs = zip(options.workloads, options.inputs ?? []).map { LiveFigures.inputs(measured, of: $0.name, among: $1) }
        // What could not be measured is not predicted.
        if measured.faults?.records.isEmpty != false { options.faults = nil }
        let simulation = SimulatedComparison(options: options, world: world)
        let simulated = try await simulation.run { progress.show("simulated: \($0)") }
        return measured.predicted(by: simulated)
    }

    /// Downtimes hardly depend on the cost of local calls, so a run of only faults takes the built-in table.
    private func measure(_ options: ComparisonOptions) async throws -> (ComparisonReport, WorkloadCosts) {
        if options.workloads.isEmpty {
            let measured = try await comparison.measure(options)
            return (measured, WorkloadCosts.standard)
        }
        var times = try await calibration(1)
        let measured = try await comparison.measure(options)
        times.add(try await calibration(2))
        let table = try await costs(times)
        return (measured, table)
    }

    /// The map's part that the cluster covers. Links that the nodes shape have their windows open from the start.
    private func world(_ costs: WorkloadCosts) -> SimulatedWorld.Options {
        let names = options.map.regions.map(\.id.name).filter(nodes.contains)
        var map = (try? options.map.restricted(to: names)) ?? options.map
        // The router delays what leaves a region; within one there is the kernel's loopback.
        if live.isKernelTCP, comparison.local != nil { map.betweenZones = Self.loopbackRoundTrip }
        // No two nodes of a local cluster share a zone.
        map.sameZone = map.betweenZones
        var world = SimulatedWorld.Options(map: map, seed: Self.seed, costs: costs, version: Release.number)
        for name in nodes { world.nodesPerRegion[RegionID(name), default: 0] += 1 }
        world.slowStart = live.isKernelTCP
        world.modelsMounts = options.modelsMounts
        return world
    }

    /// Before the comparison and after it: what other work the machine has differs.
    private func calibration(_ round: UInt64) async throws -> Calibration.Times {
        progress.show("measuring the cost of local calls in \(options.primary)")
        let nonce = options.nonce &+ round
        return try await Calibration(client: live, clock: MachineClock(), primary: options.primary, nonce: nonce, mounts: options.mounts)
            .run(options.kinds)
    }

    private func costs(_ times: Calibration.Times) async throws -> WorkloadCosts {
        let model = SimulatedWorld(world(.none))
        let modelled = try await Calibration(client: model, clock: model, primary: options.primary, nonce: 1).run(options.kinds)
        return Calibration.costs(
            live: times, simulated: modelled,
            origin:
                "medians of 2 × \(Calibration.roundsText) from a client in \(options.primary), minus the simulated time; "
                + "\(options.created.prefix(10)), \(Self.build) build, \(options.machine)")
    }

    private static var build: String {
        #if DEBUG
            "debug"
        #else
            "release"
        #endif
    }
}
