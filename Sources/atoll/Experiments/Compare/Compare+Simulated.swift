import Comparison
import Foundation
import Primitives
import Reports
import Synchronization
import Workloads

// `atoll compare --simulated`.
extension Compare {
    func runSimulated() async throws {
        let (comparison, map) = try await simulation()
        // A sweep checks each of its points instead.
        if planning.sweep == nil, let excess = DataLimits.excess(in: comparison) { throw CommandFailure.usage("compare", "", excess) }
        let work: @Sendable () async throws -> ComparisonReport
        if let text = planning.sweep {
            let run: SweepRun
            do {
                run = try SweepRun(comparison, map: map, plan: SweepPlan(text, map: map))
            } catch {
                throw CommandFailure.usage("compare", "--sweep", error.description)
            }
            work = { try await run.run { progress.show($0) } }
        } else if planning.advise {
            let run = AdviceRun(comparison, clients: try planning.mix(in: comparison.world.map, of: map))
            work = { try await run.run { progress.show($0) } }
        } else {
            work = { try await comparison.run { progress.show($0) } }
        }
        try Self.makeFolder(report)
        let (result, signal) = await Self.interruptible("partial results follow", work)
        try finish(try Self.unwrap(result, signal))
        if let signal { throw StopRequest.exitCode(signal) }
    }

    /// What is to be simulated, all of it checked.
    private func simulation() async throws -> (SimulatedComparison, RegionMap) {
        let (workloads, whole) = try await settings { try SettingsLibrary.map(map ?? "aws") }
        let recorded = workloads.compactMap(\.trace).last
        let traceHome = RegionChoice.home(of: recorded, moves: mapRegion)
        var usual = RegionChoice.regions(of: whole, for: recorded, home: traceHome)
        if let primary, whole.fileOrder != nil, !usual.contains(primary) { usual.append(primary) }
        let names = try planning.names(in: whole, default: usual)
        let home = primary ?? RegionChoice.primary(among: names, home: traceHome)
        try PlanningOptions.require(home, in: whole, "--primary")
        guard names.contains(home) else {
            throw CommandFailure.usage(
                "compare", "--primary \(home)", "is not among the simulated regions \(names.joined(separator: ", "))",
                hint: "name it in --regions")
        }
        if planning.regions == nil, whole.fileOrder != nil, names.count < whole.regions.count {
            Terminal.error(
                "using \(names.count) of the map's \(whole.regions.count) regions (\(names.joined(separator: ", "))); choose with --regions"
            )
        }
        let costs = try planning.table()
        let restricted = try whole.restricted(to: names)
        let seed = planning.seed ?? 1
        let placed = try placed(workloads, in: restricted.regions.map(\.id.name), home: home)
        var options = ComparisonOptions(workloads: placed, map: restricted, primary: RegionID(home), nonce: seed)
        if let input {
            guard LocalFiles.exists(input) else { throw CommandFailure.usage("compare", "--input \(input)", "no such directory") }
            options.inputs = try Self.unwrap(Result { try workloads.map { try InputFinder(folder: input).inputs(for: $0) } })
        }
        options.faults = faultOptions
        describe(&options)
        var world = SimulatedWorld.Options(map: restricted, seed: seed, costs: costs, version: AtollVersion.text)
        for region in restricted.regions { world.nodesPerRegion[region.id] = planning.nodesPerRegion ?? 1 }
        return (SimulatedComparison(options: options, world: world), whole)
    }
}
