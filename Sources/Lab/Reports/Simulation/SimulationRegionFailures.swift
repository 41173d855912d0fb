/// Derives from faults of nodes and links when whole regions had failed. A region has failed while none of its nodes is both
/// running and connected to a majority of the regions.
/// Its clients count as inside for the whole run. Faults that target `leader:NAME` do not count as region failures.
package struct SimulationRegionFailures {
    /// Nodes are numbered from 0.
    package enum Change: Sendable {
        case stop(Int)
        case start(Int)
        case pause(Int)
        case resume(Int)
        case cut(from: [Int], to: [Int])
        case uncut(from: [Int], to: [Int])
        /// Starts every node and restores every link. Pauses continue.
        case heal
    }

    private let regions: [(name: String, nodes: [Int])]
    /// Nodes that have not joined yet. A region without members has not failed.
    private var absent: Set<Int>
    private var stopped: Set<Int> = []
    private var pauses: [Int: Int] = [:]
    /// The number of faults that cut each one-way link, by `[from, to]`.
    private var cuts: [[Int]: Int] = [:]

    /// `nodes` holds the region of each node. Simultaneous changes apply in the order given. Times are in seconds.
    package static func find(
        nodes: [String], late: [Int] = [], changes: [(at: Double, change: Change)], end: Double
    ) -> [SimulationSummary.RegionFailure] {
        let regions = Set(nodes).sorted().map { name in (name: name, nodes: nodes.indices.filter { nodes[$0] == name }) }
        var cluster = Self(regions: regions, absent: Set(late))
        let ordered = changes.filter { $0.at < end }.enumerated().sorted { ($0.element.at, $0.offset) < ($1.element.at, $1.offset) }
        var failures: [SimulationSummary.RegionFailure] = []
        var ongoing: [String: Int] = [:]
        for (index, (at, change)) in ordered.map(\.element).enumerated() {
            cluster.apply(change)
            if index + 1 < ordered.count, ordered[index + 1].element.at == at { continue }
            for region in regions {
                let cause = cluster.cause(region.nodes)
                guard cause != ongoing[region.name].map({ failures[$0].cause }) else { continue }
                if let previous = ongoing.removeValue(forKey: region.name) { failures[previous].ended = at }
                guard let cause else { continue }
                ongoing[region.name] = failures.count
                failures.append(.init(region: region.name, cause: cause, began: at, ended: end))
            }
        }
        return failures
    }

    private init(regions: [(name: String, nodes: [Int])], absent: Set<Int>) {
        self.regions = regions
        self.absent = absent
    }

    private mutating func apply(_ change: Change) {
        switch change {
        case .stop(let node): stopped.insert(node)
        case .start(let node):
            stopped.remove(node)
            absent.remove(node)
        case .pause(let node): pauses[node, default: 0] += 1
        case .resume(let node): pauses[node, default: 0] -= 1
        case .cut(let from, let to): for a in from { for b in to where a != b { cuts[[a, b], default: 0] += 1 } }
        case .uncut(let from, let to): for a in from { for b in to { cuts[[a, b]] = max(0, cuts[[a, b], default: 0] - 1) } }
        case .heal: (stopped, absent, cuts) = ([], [], [:])
        }
    }

    private func cause(_ nodes: [Int]) -> SimulationSummary.RegionFailure.Cause? {
        let members = nodes.filter { !absent.contains($0) }
        guard !members.isEmpty else { return nil }
        let running = members.filter { !stopped.contains($0) && pauses[$0, default: 0] == 0 }
        guard !running.isEmpty else { return .down }
        return running.contains(where: reachesMajority) ? nil : .partitioned
    }

    private func reachesMajority(_ node: Int) -> Bool {
        func isLinked(_ peer: Int) -> Bool { cuts[[node, peer], default: 0] == 0 && cuts[[peer, node], default: 0] == 0 }
        return regions.count { $0.nodes.contains(where: isLinked) } * 2 > regions.count
    }
}
