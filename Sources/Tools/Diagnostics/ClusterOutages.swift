import APISchema
package import FileAPI
import LocalCluster
import Primitives

/// Combines the outages that the nodes report.
package enum ClusterOutages {
    /// The most severe report for each group. A group has no outage if its leader reports none: the other nodes are cut off or behind.
    package static func merged(_ rows: [StatusRows.Row]) -> [Outage] {
        // During a cold upgrade, the nodes of the old release report the upgraded ones as missing.
        guard rows.allSatisfy({ $0.pendingUpgrade == nil }) else { return [] }
        var served: Set<GroupID> = []
        for row in rows {
            let failing = Set(row.outages.map(\.group))
            served.formUnion(row.groups.filter { $0.role == "leader" && !failing.contains($0.id) }.map(\.id))
        }
        let reports = rows.flatMap(\.outages).filter { !served.contains($0.group) }
        return Dictionary(grouping: reports, by: \.group).values
            .compactMap { $0.max { $0.state.severity < $1.state.severity } }
            .sorted { $0.group.rawValue < $1.group.rawValue }
    }

    package static func partialFaults(_ rows: [StatusRows.Row]) -> [PartialFault] {
        Set(rows.flatMap(\.partialFaults)).sorted { $0.condition < $1.condition }
    }

    /// One sentence for each disk, and one for all links from one region to another that have the same fault.
    static func describePartialFaults(_ rows: [StatusRows.Row]) -> [(first: PartialFault, text: String)] {
        func region(_ name: String?) -> String { rows.first { $0.node.name == name }?.node.region ?? name ?? "" }
        let alike = Dictionary(grouping: partialFaults(rows)) { fault -> [String] in
            fault.peer != nil
                ? [fault.kind.rawValue, region(fault.node), region(fault.peer), "\(fault.relay == nil)"]
                : [fault.kind.rawValue, fault.node]
        }
        return alike.values.sorted { $0[0].condition < $1[0].condition }.map { faults in
            let first = faults[0]
            let state = first.kind == .cutLink ? "cut" : "flapping"
            let count = faults.count > 1 ? " (\(faults.count) links from \(region(first.node)) to \(region(first.peer)) are \(state))" : ""
            return (first, "\(first.condition)\(count); \(first.advice)")
        }
    }

    package static func timeline(_ rows: [StatusRows.Row]) -> [TimelineEntry] { [TimelineEntry](merging: rows.map(\.timeline)) }

    /// The file systems that lack copies, as their leaders last found them.
    package static func content(_ rows: [StatusRows.Row]) -> [ContentHealth] {
        Dictionary(grouping: rows.flatMap(\.content), by: \.filesystem).values
            .compactMap { $0.max { $0.state < $1.state } }
            .sorted { $0.filesystem < $1.filesystem }
    }
}
