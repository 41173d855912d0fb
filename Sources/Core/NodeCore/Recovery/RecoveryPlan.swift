package import Consensus
package import Primitives

/// Which groups cannot elect a leader from the surviving nodes, and from which replica each is rebuilt.
package struct RecoveryPlan: Sendable {
    package struct Item: Sendable {
        package let group: GroupID
        package let order: GroupRebuild
        /// Changes after this time may be missing.
        package let lastChange: WallTime?
    }

    package private(set) var items: [Item] = []
    /// Groups without a majority that cannot be rebuilt, because the replica on that node is not running and may be ahead of the others.
    package private(set) var blocked: [(group: GroupID, node: NodeID)] = []
    /// The groups of which a survivor has any entry.
    package private(set) var surviving: Set<GroupID> = []

    /// `reports` must come from all surviving nodes.
    package init(_ reports: [RecoveryReport]) {
        var groups = OrderedTable<GroupID, [(node: NodeID, replica: RecoveryReport.Replica)]>()
        for report in reports {
            for replica in report.replicas { groups[replica.group] = (groups[replica.group] ?? []) + [(report.node, replica)] }
        }
        for (group, replicas) in groups {
            if replicas.contains(where: { $0.replica.position?.last.index != 0 }) { surviving.insert(group) }
            let running = replicas.compactMap { node, replica in replica.position.map { (node: node, position: $0) } }
            let order = GroupRebuild(replicas: running, survivors: reports.map(\.node))
            if let stopped = replicas.first(where: { $0.replica.position == nil }) {
                if order != nil || running.allSatisfy({ $0.position.last.index == 0 }) { blocked.append((group, stopped.node)) }
            } else if let order {
                items.append(Item(group: group, order: order, lastChange: replicas.first { $0.node == order.source }?.replica.lastChange))
            }
        }
    }
}
