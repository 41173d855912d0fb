import Catalog
import Consensus
import Membership
import Primitives

// Reacts to cut links and stalled disks, which gossip does not detect. See docs/internals/cluster.md#partial-failures.
extension NodeState {
    static var stalledLabel: MemberLabel { MemberLabel("disk", "stalled") }

    /// Runs every second.
    mutating func superviseFaults() {
        for peer in node.routes.disconnected.keys {
            let status = node.swim.member(peer)?.status ?? .left
            if node.routes.beginRound(for: peer, isAlive: status == .alive, now: node.now) { relaysChanged(to: peer) }
            if status == .left, !node.routes.relayed.contains(peer) { node.routes.forget(peer) }
            node.probeRelays(to: peer)
        }
        for peer in node.stalledNodes where peer != node.settings.id { noteDisk(of: peer) }
        shedLeaderships()
        node.recordFaults()
    }

    // MARK: Links

    mutating func receive(_ relayed: RelayedMessage, from: NodeID, attachment: Payload?) {
        let (origin, isHere) = (relayed.origin, relayed.target == node.settings.id)
        if isHere, isAdmitted(relayed) {
            switch relayed.content {
            case .message(let message): return receive(message, from: origin, attachment: attachment)
            case .probe:
                // Either way back may be cut as well.
                for way in [from, origin] { node.send(.confirmation(relay: from), to: origin, through: way) }
            case .confirmation(let relay): if node.routes.confirm(relay, to: origin, now: node.now) { relaysChanged(to: origin) }
            case .rerouted: node.resendCalls(to: origin)
            }
        } else if !isHere, origin == from, node.speaks(Message.relayVersion, with: relayed.target) {
            node.emit(.send(to: relayed.target, relayed.lane, .relayed(relayed), attachment: attachment?.buffer))
        }
        if let attachment { node.emit(.dropBuffer(attachment.buffer)) }
    }

    /// Whether the origin could also connect directly. The relay's catalog may be older than this node's.
    private func isAdmitted(_ relayed: RelayedMessage) -> Bool {
        relayed.origin != node.settings.id && !admission.fenced.contains(relayed.origin)
            && node.directory.with(relayed.origin) { $0.state != .removed && $0.store == relayed.directory } == true
    }

    private mutating func relaysChanged(to peer: NodeID) {
        mover.followRoutes(node)
        let relay = node.relay(to: peer, for: nil)
        node.emit(.publish(.relay(to: peer, through: relay)))
        guard let relay else { return peerUnreachable(peer) }
        node.send(.rerouted, to: peer, through: relay)
        peerReachable(peer)
    }

    // MARK: Disks

    mutating func ownDiskChanged(isStalled: Bool) {
        setStalled(node.settings.id, isStalled)
        if let facts = node.swim.member(node.settings.id)?.facts { publish(facts, isUrgent: true) }
        shedLeaderships()
    }

    /// Call when gossip has news of a peer.
    mutating func noteDisk(of peer: NodeID) {
        guard peer != node.settings.id else { return }
        setStalled(peer, node.swim.member(peer).map { $0.status.isPresent && $0.facts.labels.contains(Self.stalledLabel) } ?? false)
    }

    private mutating func setStalled(_ peer: NodeID, _ isStalled: Bool) {
        guard node.stalledNodes.contains(peer) != isStalled else { return }
        node.stalledNodes = isStalled ? (node.stalledNodes + [peer]).sorted() : node.stalledNodes.filter { $0 != peer }
        node.emit(.publish(.disk(of: peer, isStalled: isStalled)))
        for id in node.groups.keys where node.raft.contains(id) {
            if let record = node.catalog.filesystem(of: id) { preferLeaders(record) }
        }
    }

    /// A group that needs this node for its majority keeps its leader, which can still serve reads.
    private mutating func shedLeaderships() {
        guard node.isDiskStalled else { return }
        for id in node.groups.keys(where: { $0.isLeader }) {
            guard let status = node.raft.status(id), status.role == .leader, status.transferTarget == nil else { continue }
            let voters = status.configuration.voters
            guard voters.count(where: node.isResponsive) * 2 > voters.count, let heir = self.heir(of: id, status) else { continue }
            driveRaft(.group(id, .transferLeadership(to: heir)))
        }
    }
}
