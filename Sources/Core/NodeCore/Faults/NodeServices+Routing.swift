import Catalog
import Consensus
import FileAPI
import Membership
import Primitives

// Sending to peers, directly or through a relay (`PeerRoutes`), and the faults that leave a node alive but of little use.
extension NodeServices {
    /// `group` is the one whose names or content the message may carry; nil if it has only counters. Without a relay in one of that
    /// group's regions, the message takes the direct link, which may be back before the host reports it.
    mutating func send(_ message: Message, to peer: NodeID, about group: GroupID?, lane: Lane = .control, attachment: BufferID? = nil) {
        guard let relay = self.relay(to: peer, for: group) else { return emit(.send(to: peer, lane, message, attachment: attachment)) }
        send(.message(message), to: peer, through: relay, lane: lane, attachment: attachment)
    }

    mutating func send(_ batch: RaftBatch, to peer: NodeID) {
        guard routes.relayed.contains(peer) else { return emit(.send(to: peer, .control, .raft(batch), attachment: nil)) }
        var batches = OrderedTable<NodeID, RaftBatch>()
        var direct: [RaftBatch.Item] = []
        defer { if !direct.isEmpty { emit(.send(to: peer, .control, .raft(RaftBatch(items: direct)), attachment: nil)) } }
        for item in batch.items {
            guard let relay = self.relay(to: peer, for: item.group) else {
                direct.append(item)
                continue
            }
            if case .append = item.message {
                // The host cannot split a relayed batch that exceeds a frame.
                send(.message(.raft(RaftBatch(items: [item]))), to: peer, through: relay)
            } else if batches.update(relay, { $0.items.append(item) }) == nil {
                batches[relay] = RaftBatch(items: [item])
            }
        }
        for (relay, rest) in batches { send(.message(.raft(rest)), to: peer, through: relay) }
    }

    mutating func send(
        _ content: RelayedMessage.Content, to peer: NodeID, through relay: NodeID, lane: Lane = .control, attachment: BufferID? = nil
    ) {
        let directory = settings.introduction?.store ?? 0
        let relayed = RelayedMessage(origin: settings.id, directory: directory, target: peer, lane: lane, content: content)
        emit(.send(to: relay, lane, .relayed(relayed), attachment: attachment))
    }

    /// The fastest relay in a region that may see the group's data.
    func relay(to peer: NodeID, for group: GroupID?) -> NodeID? {
        guard routes.relayed.contains(peer) else { return nil }
        return routes.detours[peer]?.relays.lazy.map(\.node).first { relay in
            guard routes.mayRelay(relay, to: peer), let region = self.region(of: relay) else { return false }
            guard let group, group != .catalog, settings.mutant != .relaysIgnoreRegions else { return true }
            return withRecord(of: group) { $0.policy.scope.mayHold(region) } == true
        }
    }

    /// Returns false if the peer was disconnected already.
    mutating func noteLostConnection(to peer: NodeID) -> Bool {
        let (run, time) = (swim.member(peer)?.run, now)
        return routes.disconnect(peer, run: run, now: time)
    }

    /// Whether a group's chunks may be fetched from the peer itself. A flapping link serves while it is up, if no relay can.
    func mayFetch(from peer: NodeID, for group: GroupID, prefersRelay: Bool) -> Bool {
        guard routes.relayed.contains(peer) else { return true }
        return routes.detours[peer]?.isConnected == true && !(prefersRelay && relay(to: peer, for: group).map(isResponsive) == true)
    }

    /// Sends a probe through one node of each region: its relay, or else its nodes in turn.
    mutating func probeRelays(to peer: NodeID) {
        guard let route = routes.detours[peer], swim.isPresent(peer), settings.mutant != .noRelays else { return }
        var candidates = OrderedTable<RegionID, [NodeID]>()
        for (id, record) in directory where id != peer && id != settings.id && routes.mayRelay(id, to: peer) {
            guard record.state != .removed, swim.isPresent(id) else { continue }
            if candidates.update(record.region, { $0.append(id) }) == nil { candidates[record.region] = [id] }
        }
        for (_, nodes) in candidates {
            send(.probe, to: peer, through: route.relays.lazy.map(\.node).first(where: nodes.contains) ?? nodes[route.rounds % nodes.count])
        }
    }

    /// Whether a peer can be expected to answer promptly.
    func isResponsive(_ peer: NodeID) -> Bool { swim.member(peer)?.status == .alive && !disks.stalled.contains(peer) }

    /// The stalled and slow disks of the cluster, and this node's faulty links with the relays that `group` may use.
    func partialFaults(for group: GroupID?) -> [PartialFault] {
        let stalled = disks.stalled.map { PartialFault(kind: .stalledDisk, node: nodeName($0)) }
        let slow = disks.slow.filter { !disks.stalled.contains($0) }.map { PartialFault(kind: .slowDisk, node: nodeName($0)) }
        var links: [PartialFault] = []
        for (peer, route) in routes.detours where route.isCut || route.isFlapping && swim.isPresent(peer) {
            let (kind, through) = (route.isCut ? PartialFault.Kind.cutLink : .flappingLink, relay(to: peer, for: group).map(nodeName))
            links.append(PartialFault(kind: kind, node: nodeName(settings.id), peer: nodeName(peer), relay: through))
        }
        return stalled + slow + links
    }
}
