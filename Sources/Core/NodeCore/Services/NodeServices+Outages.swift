import Catalog
import Consensus
import FileAPI
import Membership
import Primitives

// Which groups cannot commit, and why. Status, metrics, the dashboard and errors all report this.
extension NodeServices {
    func outage(of record: FilesystemRecord) -> Outage? {
        guard record.isActive else { return nil }
        // A plan that has never been reached is the first one, which the group began with.
        let isSettled = record.isSettled || record.settledPlan == 0
        let planned = record.plan.voters.map(\.node)
        let found = outage(of: record.group, planned: planned, isSettled: isSettled, record.id) { subject(of: record) }
        guard record.isRegionChangeStuck(isUp: { swim.isPresent($0) }) else { return found }
        // Without a replica, this node does not know which voters count during a move.
        if let found, isSettled || groups.contains(record.group) { return found }
        let down = planned.filter { !swim.isPresent($0) }.map { nodeName($0) }
        return Outage(group: record.group, filesystem: record.id, subject: subject(of: record), state: .moving, nodes: down)
    }

    /// Whether clients may open sessions on this node.
    func serves(_ record: FilesystemRecord) -> Bool { record.serves(settings.region, isUp: { swim.isPresent($0) }) }

    func subject(of record: FilesystemRecord) -> String {
        label(record.id) + (record.environment == .main ? "" : " in \(record.environment)")
    }

    /// The replica's own configuration counts only during a move: at other times the plan is at least as recent.
    func outage(of group: GroupID, planned: [NodeID], isSettled: Bool, _ filesystem: FilesystemID?, subject: () -> String) -> Outage? {
        func outage(_ state: Outage.State, _ nodes: [NodeID]) -> Outage {
            Outage(group: group, filesystem: filesystem, subject: subject(), state: state, nodes: nodes.map { nodeName($0) })
        }
        let replica: (voters: [NodeID], leader: NodeID?)? = groups.with(group) { ($0.configuration.voters, $0.leader) }
        let configured = replica?.voters ?? []
        let voters = isSettled || configured.isEmpty ? planned : configured
        let down = voters.filter { !swim.isPresent($0) || disks.stalled.contains($0) }
        let removed = down.filter { directory[$0]?.state == .removed }
        // During a move the planned voters are not yet those that count.
        if !removed.isEmpty, 2 * removed.count >= voters.count, isSettled || !configured.isEmpty { return outage(.lost, removed) }
        if !down.isEmpty, 2 * down.count >= voters.count { return outage(.waiting, down.filter { !removed.contains($0) }) }
        guard let replica, replica.leader.map({ swim.isPresent($0) }) != true else { return nil }
        return outage(configured.isEmpty ? .waiting : .election, [])
    }

    func nodeName(_ node: NodeID) -> String { directory[node]?.name ?? founder(node)?.name ?? node.description }

    /// For example `volume 'data'`. It uses the id if no name is known.
    func label(_ filesystem: FilesystemID) -> String {
        guard let name = catalogRecord(filesystem)?.name else { return "\(filesystem.kind.noun) \(filesystem)" }
        return "\(filesystem.kind.noun) '\(name)'"
    }

    /// The error for using a clone that does not have its content yet.
    func refuseUnfinished(_ record: FilesystemRecord) -> FileFailure {
        FileFailure(
            .busy, operation: "use", object: "'\(record.label)'",
            cause: "it is still being cloned from \(record.options.origin?.description ?? "its source")",
            hint: "try again; if this persists, delete it and clone again", reason: .beingCloned)
    }
}
