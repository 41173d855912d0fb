import Catalog
import Consensus
import Membership
package import Primitives

// Reacts to faulty links and disks, which gossip does not detect. See docs/internals/cluster.md#partial-failures.
extension NodeState {
    package var slowNodes: [NodeID] { node.disks.slow }

    /// Runs every second.
    mutating func superviseFaults() {
        for peer in node.routes.detours.keys {
            let member = node.swim.member(peer)
            let status = member?.status ?? .left
            if node.routes.endHoldDownIfDue(for: peer, run: member?.run, now: node.now) { mover.followRoutes(node) }
            if node.routes.beginRound(for: peer, isAlive: status == .alive, now: node.now) { relaysChanged(to: peer) }
            if status == .left, !node.routes.relayed.contains(peer) { node.routes.forget(peer) }
            node.probeRelays(to: peer)
        }
        for peer in node.disks.stalled + node.disks.slow { noteDisk(of: peer) }
        if node.judgeOwnDisk() {
            announceDisk()
            preferWorkingLeaders()
        }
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
        } else if !isHere, origin == from {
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
        guard relay != nil || node.routes.detours[peer]?.isConnected == true else { return peerUnreachable(peer) }
        node.send(.rerouted, to: peer, through: relay ?? peer)
        peerReachable(peer)
    }

    // MARK: Disks

    mutating func ownDiskChanged(isStalled: Bool) {
        if node.setStalled(node.settings.id, isStalled) { preferWorkingLeaders() }
        announceDisk()
        shedLeaderships()
    }

    mutating func ownDiskMeasured(_ time: SyncTime) {
        if node.disks.setOwnTime(time) { announceDisk() }
    }

    private mutating func announceDisk() {
        if let facts = node.swim.member(node.settings.id)?.facts { publish(facts, isUrgent: true) }
    }

    /// Call when gossip has news of a peer.
    mutating func noteDisk(of peer: NodeID) {
        if peer != node.settings.id, node.followDiskLabels(of: peer) { preferWorkingLeaders() }
    }

    private mutating func preferWorkingLeaders() {
        for id in node.groups.keys where node.groups.raft.contains(id) {
            if let record = node.catalog.filesystem(of: id) { preferLeaders(record) }
        }
    }

    /// A group that needs this node for its majority keeps its leader, which can still serve reads.
    private mutating func shedLeaderships() {
        guard node.isDiskStalled || node.isSlow(node.settings.id) else { return }
        for id in node.groups.keys(where: { $0.isLeader }) {
            guard let status = node.groups.raft.status(id), status.role == .leader, status.transferTarget == nil else { continue }
            let voters = status.configuration.voters
            guard voters.count(where: node.isBetterOff) * 2 > voters.count, let heir = node.heir(of: id, status) else { continue }
            if node.isBetterOff(heir) { driveRaft(.group(id, .transferLeadership(to: heir))) }
        }
    }
}
