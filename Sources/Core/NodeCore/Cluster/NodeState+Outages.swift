import Catalog
import Consensus
package import FileAPI
import Membership
import Primitives

// Which groups cannot commit, and why. Status, metrics, the dashboard and errors all report this.

extension NodeState {
    /// Covers the groups without a replica here too. Takes time in proportion to the number of file systems, and sends nothing.
    package var outages: [Outage] {
        guard knowsCluster else { return [outageWithoutCatalog] }
        let filesystems: [Outage] = catalog.filesystems.values.compactMap { outage(of: $0) }
        let all = [outage(of: .catalog, planned: [], isSettled: false, nil) { "the catalog" }].compactMap { $0 } + filesystems
        let ordered = Outage.State.allCases.reversed().flatMap { state in all.filter { $0.state == state } }
        return Array(ordered.prefix(Outage.limit))
    }

    func outage(of record: FilesystemRecord) -> Outage? {
        guard record.isActive else { return nil }
        // A plan that has never been reached is the first one, which the group began with.
        let isSettled = record.isSettled || record.settledPlan == 0
        return outage(of: record.group, planned: record.plan.voters.map(\.node), isSettled: isSettled, record.id) { subject(of: record) }
    }

    func subject(of record: FilesystemRecord) -> String {
        label(record.id) + (record.environment == .main ? "" : " in \(record.environment)")
    }

    /// The replica's own configuration counts only during a move: at other times the plan is at least as recent.
    private func outage(of group: GroupID, planned: [NodeID], isSettled: Bool, _ filesystem: FilesystemID?, subject: () -> String)
        -> Outage?
    {
        func outage(_ state: Outage.State, _ nodes: [NodeID]) -> Outage {
            Outage(group: group, filesystem: filesystem, subject: subject(), state: state, nodes: nodes.map { nodeName($0) })
        }
        let replica: (voters: [NodeID], leader: NodeID?)? = groups.with(group) { ($0.configuration.voters, $0.leader) }
        let configured = replica?.voters ?? []
        let voters = isSettled || configured.isEmpty ? planned : configured
        let down = voters.filter { !swim.isPresent($0) }
        let removed = down.filter { directory[$0]?.state == .removed }
        // During a move the planned voters are not yet those that count.
        if !removed.isEmpty, 2 * removed.count >= voters.count, isSettled || !configured.isEmpty { return outage(.lost, removed) }
        if !down.isEmpty, 2 * down.count >= voters.count { return outage(.waiting, down.filter { !removed.contains($0) }) }
        guard let replica, replica.leader.map({ swim.isPresent($0) }) != true else { return nil }
        return outage(configured.isEmpty ? .waiting : .election, [])
    }

    /// A node that has applied no entry of the catalog.
    private var outageWithoutCatalog: Outage {
        let founders = cluster.founders.isEmpty ? [] : catalogPlan().voters.map(\.node).filter { $0 != settings.id }
        let missing = founders.filter { admission.isJoining ? admission.store(ofNewFounder: $0) == nil : !swim.isPresent($0) }
        let state: Outage.State = missing.isEmpty && !admission.isJoining ? .election : .founding
        return Outage(group: .catalog, filesystem: nil, subject: "the catalog", state: state, nodes: missing.map { nodeName($0) })
    }

    func nodeName(_ node: NodeID) -> String {
        if let record = directory[node] { return record.name }
        let position = Int(clamping: node.rawValue) - 1
        return cluster.founders.indices.contains(position) ? cluster.founders[position].name : node.description
    }
}
