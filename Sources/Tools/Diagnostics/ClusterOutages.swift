import APISchema
package import FileAPI
import Primitives

/// Combines the outages that the nodes report.
package enum ClusterOutages {
    /// The most severe report for each group. A group has no outage if its leader reports none: the other nodes are cut off or behind.
    package static func merged(_ rows: [StatusRows.Row]) -> [Outage] {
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

    /// The file systems that lack copies, as their leaders last found them.
    package static func content(_ rows: [StatusRows.Row]) -> [ContentHealth] {
        Dictionary(grouping: rows.flatMap(\.content), by: \.filesystem).values
            .compactMap { $0.max { $0.state < $1.state } }
            .sorted { $0.filesystem < $1.filesystem }
    }
}
