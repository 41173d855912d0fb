import Primitives
import Reports
import Simulation

/// Places a scenario's faults on a run's timeline to find the regions that failed.
struct ScenarioRegionFailures {
    private typealias Timed = (at: Double, change: SimulationRegionFailures.Change)

    let scenario: Scenario
    let timeline: RunTimeline

    func find(end: Double) -> [SimulationSummary.RegionFailure] {
        guard !scenario.gossipOnly, let load = start(of: "load") else { return [] }
        let nodes = scenario.options.machines.flatMap { Array(repeating: $0.region.name, count: $0.count) }
        let heal = start(of: "heal") ?? end
        // The simulator ignores faults after the load phase.
        var all = scenario.faults.filter { $0.at <= scenario.duration }.flatMap { changes($0, load: load) }
        all.append((heal, .heal))
        if let minority = scenario.minority {
            let rest = nodes.indices.filter { !minority.machines.contains($0) }
            for node in minority.machines { all.append((heal, minority.state == .cutOff ? .cut(from: [node], to: rest) : .stop(node))) }
        }
        for fault in scenario.faults { if case .replaceDisk(let node) = fault.fault { all.append((heal, .stop(node))) } }
        return SimulationRegionFailures.find(nodes: nodes, late: scenario.options.late, changes: all, end: end)
    }

    private func start(of phase: String) -> Double? { timeline.phases.first { $0.text == phase }.map { Double($0.at) / 1e9 } }

    /// Faults of the current leader are omitted: the scenario does not name their node.
    private func changes(_ timed: Scenario.TimedFault, load: Double) -> [Timed] {
        let time = load + timed.at.seconds
        return switch timed.fault {
        case .crash(let node, _), .leave(let node), .replaceDisk(let node): [(time, .stop(node))]
        case .restart(let node), .upgrade(let node, _, _, _): [(time, .start(node))]
        case .pause(let node, let span): [(time, .pause(node)), (time + Double(span) / 1e9, .resume(node))]
        case .cut(let from, let to): [(time, .cut(from: from, to: to))]
        case .uncut(let from, let to): [(time, .uncut(from: from, to: to))]
        case .healAll: [(time, .heal)]
        default: []
        }
    }
}
