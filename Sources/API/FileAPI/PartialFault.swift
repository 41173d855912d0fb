/// A fault that leaves a node alive for gossip, as one node sees it.
package struct PartialFault: Hashable, Sendable {
    /// The raw values appear in JSON and in metrics.
    package enum Kind: String, CaseIterable, Sendable {
        case stalledDisk = "stalled_disk"
        case slowDisk = "slow_disk"
        case lowDisk = "low_disk"
        case cutLink = "cut_link"
        case flappingLink = "flapping_link"
        case wrongClock = "wrong_clock"
    }

    package let kind: Kind
    /// The name of the node that has the disk, or that cannot connect.
    package let node: String
    /// For a link: the node at its other end, and the one through which messages go instead.
    package let peer: String?
    package let relay: String?
    /// How far a wrong clock is ahead; negative if it is behind.
    package var skewSeconds: Int64?

    package init(kind: Kind, node: String, peer: String? = nil, relay: String? = nil) {
        (self.kind, self.node, self.peer, self.relay) = (kind, node, peer, relay)
    }

    /// Whether some requests may wait until the fault ends.
    package var isCritical: Bool { kind == .stalledDisk || kind == .cutLink && relay == nil }

    package var condition: String {
        switch kind {
        case .stalledDisk: "the disk of \(node) is stalled"
        case .slowDisk: "the disk of \(node) is much slower than those of other nodes"
        case .lowDisk: "the disk of \(node) is too full for its share of the content, which holds up moves, drains and repairs"
        case .wrongClock:
            "the clock of \(node) is \(skewSeconds?.magnitude ?? 0) s \(skewSeconds ?? 0 < 0 ? "behind" : "ahead of") those of other nodes"
        case .cutLink: "\(node) cannot connect to \(peer ?? "a peer")" + (relay.map { ", and relays through \($0)" } ?? "")
        case .flappingLink:
            "\(node) keeps losing its connection to \(peer ?? "a peer")" + (relay.map { ", and relays through \($0)" } ?? "")
        }
    }

    package var advice: String {
        switch kind {
        case .stalledDisk: "check that disk; the node resumes when it recovers"
        case .slowDisk: "check or replace that disk; writes avoid the node where they can"
        case .lowDisk: "enlarge that disk, or drain the node"
        case .wrongClock: "synchronize the clocks with NTP; nothing expires early, but certificates may be refused"
        case .cutLink: "check the network between them, the peer port's firewall rules, and both nodes' logs"
        case .flappingLink: "check the network between them, and whether either machine pauses"
        }
    }
}
