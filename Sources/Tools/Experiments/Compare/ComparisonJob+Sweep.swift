import Comparison
import Console
import Primitives
import Workloads

extension ComparisonJob {
    /// Checks `--sweep` against the other options. With `--regions`, the sweep may use only the regions of `base`.
    func sweep(_ text: String, of base: SimulatedComparison, map whole: RegionMap, hasRegions: Bool) throws -> SweepRun {
        func refuse(_ reason: String, _ hint: String) -> CommandFailure { .usage("compare", "--sweep \(text)", reason, hint: hint) }
        do {
            let map = hasRegions ? base.world.map : whole
            let plan = try SweepPlan(text, map: whole)
            switch plan {
            case .home where primary != nil: throw refuse("sets the primary region of each point", "remove --primary")
            case .home(let homes):
                if let outside = homes.first(where: { !map.contains($0) }) {
                    throw refuse("\(outside) is not among --regions", "add it there, or remove --regions")
                }
            case .regions(let counts) where counts.contains { $0 > map.regions.count }:
                throw refuse("--regions names only \(map.regions.count)", "add regions there, or remove --regions")
            case .fileSize where input != nil: throw refuse("the files of --input have their own sizes", "remove --input")
            default: break
            }
            let isDefault = workloads.trace == nil && workloads.names.allSatisfy { $0 == "all" }
            let run = try SweepRun(base, map: map, plan: plan, mayOmitWorkloads: isDefault)
            for line in [SweepPlan.notice(for: text)].compactMap({ $0 }) + run.omissions { Terminal.error(line) }
            return run
        } catch let error as SweepPlan.Mistake {
            throw CommandFailure.usage("compare", "--sweep", error.description)
        }
    }
}
