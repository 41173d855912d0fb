/// A fault that leaves a node alive for gossip, as one node sees it.
package struct PartialFault: Hashable, Sendable {
    /// The raw values appear in JSON and in metrics.
    package enum Kind: String, Sendable {
        case stalledDisk = "stalled_disk"
        case cutLink = "cut_link"
    }

    package let kind: Kind
    /// The name of the node that has the disk, or that cannot connect.
    package let node: String
    /// For a link: the node at its other end, and the one through which messages go instead.
    package let peer: String?
    package let relay: String?

    package init(kind: Kind, node: String, peer: String? = nil, relay: String? = nil) {
        (self.kind, self.node, self.peer, self.relay) = (kind, node, peer, relay)
    }

    package var condition: String {
        switch kind {
        case .stalledDisk: "the disk of \(node) is stalled"
        case .cutLink: "\(node) cannot connect to \(peer ?? "a peer")" + (relay.map { ", and relays through \($0)" } ?? "")
        }
    }

    package var advice: String {
        switch kind {
        case .stalledDisk: "check that disk; the node resumes when it recovers"
        case .cutLink: "check the network between them, the peer port's firewall rules, and both nodes' logs"
        }
    }
}
