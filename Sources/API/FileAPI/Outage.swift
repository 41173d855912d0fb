package import Primitives

/// A Raft group that cannot commit, as one node sees it.
package struct Outage: Hashable, Sendable {
    /// From the least to the most severe. The raw values appear in JSON and in metrics.
    package enum State: String, CaseIterable, Sendable {
        /// A volume's change of regions cannot complete. It can be read, but commits may fail for lack of copies in the new regions.
        case moving
        /// A majority of the voters is up, and has no leader.
        case election
        /// Too few voters are up. It ends when they return with their data.
        case waiting
        /// The node has no catalog yet: the cluster is not founded, or has not admitted the node.
        case founding
        /// Too many voters were removed for a majority ever to form.
        case lost

        package var severity: Int { Self.allCases.firstIndex(of: self) ?? 0 }
    }

    /// A node reports at most this many, the most severe first.
    package static let limit = 1_000

    package let group: GroupID
    /// Nil for the catalog.
    package let filesystem: FilesystemID?
    /// Such as `volume 'data'`.
    package let subject: String
    package let state: State
    /// The names of the nodes that are missing or, if the group is lost, removed.
    package let nodes: [String]

    package init(group: GroupID, filesystem: FilesystemID?, subject: String, state: State, nodes: [String]) {
        self.group = group
        self.filesystem = filesystem
        self.subject = subject
        self.state = state
        self.nodes = nodes
    }

    /// Completes "SUBJECT is …".
    package var condition: String {
        let (names, plural) = (nodes.joined(separator: ", "), nodes.count == 1 ? "" : "s")
        return switch state {
        case .moving: "stuck in a change of regions, waiting for " + (nodes.isEmpty ? "nodes in its new regions" : "node\(plural) \(names)")
        case .election: "waiting for an election"
        case .waiting: nodes.isEmpty ? "waiting for a voter that has its data" : "waiting for node\(plural) \(names)"
        case .founding: nodes.isEmpty ? "waiting for a node to join the cluster" : "waiting for founder\(plural) \(names)"
        case .lost: "lost with the removed node\(plural) \(names)"
        }
    }

    package var advice: String {
        switch state {
        case .moving: "start or add those nodes, or change the regions back with `atoll volume regions`; until then commits may fail"
        case .election: "if this lasts, check the nodes' logs"
        case .waiting:
            "start or reconnect the missing nodes, or check their disks; if their data is gone for good, see `atoll node recover`"
        case .founding: "start the missing nodes, and check that their peer ports are reachable"
        case .lost: "rebuild it from a surviving replica with `atoll node recover`, or delete it and restore it from a backup"
        }
    }
}
