import Primitives

/// The peers to which this node has no reliable connection, and the relays through which it reaches them.
///
/// Each direction of a link has its own route. Once a second, a probe goes to the peer through one node of every region. A relay counts
/// while the peer confirms these probes. Every region is tried, because a volume's messages may pass only through its own regions.
///
/// A link *flaps* once it has failed three times in a row, each time within a minute of its return, while the peer has not restarted. Its
/// relays then stay in use for a hold-down after each reconnect, so that the next failure loses nothing.
struct PeerRoutes {
    struct Route {
        /// In the order of their first confirmation, which puts the fastest first.
        fileprivate(set) var relays: [(node: NodeID, confirmed: Instant)] = []
        /// Consecutive rounds in which gossip has found the peer alive.
        fileprivate(set) var rounds = 0

        fileprivate(set) var isFlapping = false
        /// The end of the hold-down; nil without a connection.
        fileprivate var heldUntil: Instant?

        var isConnected: Bool { heldUntil != nil }
        /// A peer that restarts is without a connection for a moment too.
        var isCut: Bool { !isConnected && rounds >= (isFlapping ? 30 : relays.isEmpty ? 15 : 3) }
    }

    /// The recent failures of the connection to one run of a peer's process.
    private struct Losses {
        let run: UInt64?
        var count = 0
        var forgetAt = Instant.distantFuture

        var isFlapping: Bool { count >= 3 && run != nil }
        /// From 20 s, doubling with each failure up to 160 s.
        var holdDown: Duration { isFlapping ? .seconds(20 << min(count - 3, 3)) : .zero }
    }

    private static let relayLifetime = Duration.milliseconds(3_500)
    private static let callLimit = 16_384

    /// The peers without a connection, and those in a hold-down.
    private(set) var detours = OrderedTable<NodeID, Route>()
    private var losses = OrderedTable<NodeID, Losses>()
    /// The peers in `detours` that have a relay.
    private(set) var relayed: [NodeID] = []
    /// The groups of the calls that the peers in `detours` wait for. An answer does not name its group.
    private var callGroups: [ServedCall: GroupID] = [:]  // looked up only

    /// `run` identifies the peer's process, if gossip knows it. Returns false if the peer was disconnected already.
    mutating func disconnect(_ peer: NodeID, run: UInt64?, now: Instant) -> Bool {
        guard detours[peer]?.isConnected != false else { return false }
        var recent = Losses(run: run)
        if let known = losses[peer], known.run == run, now < known.forgetAt { recent.count = known.count }
        recent.count += 1
        losses[peer] = recent
        var route = detours[peer] ?? Route()
        (route.rounds, route.isFlapping, route.heldUntil) = (0, recent.isFlapping, nil)
        detours[peer] = route
        return true
    }

    mutating func connect(_ peer: NodeID, now: Instant) {
        guard var route = detours[peer], var recent = losses[peer] else { return }
        recent.forgetAt = now + recent.holdDown + .seconds(60)
        losses[peer] = recent
        guard route.isFlapping else { return endDetour(to: peer) }
        route.heldUntil = now + recent.holdDown
        detours[peer] = route
    }

    /// Ends a hold-down that is over, or whose peer has restarted. Returns whether messages now take the direct link.
    mutating func endHoldDownIfDue(for peer: NodeID, run: UInt64?, now: Instant) -> Bool {
        guard let route = detours[peer], route.isFlapping else { return false }
        let hasRestarted = losses[peer]?.run != run
        if hasRestarted { _ = detours.update(peer) { $0.isFlapping = false } }
        guard let end = route.heldUntil, hasRestarted || end <= now else { return false }
        endDetour(to: peer)
        return true
    }

    /// A node in a hold-down relays only for a peer that has no connection at all.
    func mayRelay(_ relay: NodeID, to peer: NodeID) -> Bool {
        detours[relay].map { $0.isConnected && detours[peer]?.isConnected == false } ?? true
    }

    mutating func forget(_ peer: NodeID) {
        _ = losses.remove(peer)
        endDetour(to: peer)
    }

    private mutating func endDetour(to peer: NodeID) {
        guard detours.remove(peer) != nil else { return }
        relayed.removeAll { $0 == peer }
        if detours.isEmpty { callGroups = [:] }
    }

    /// Returns whether the relay is new.
    mutating func confirm(_ relay: NodeID, to peer: NodeID, now: Instant) -> Bool {
        let isNew = detours.update(peer) { route in
            guard let known = route.relays.firstIndex(where: { $0.node == relay }) else {
                route.relays.append((relay, now))
                return true
            }
            route.relays[known].confirmed = now
            return false
        }
        if isNew == true, !relayed.contains(peer) { relayed.append(peer) }
        return isNew == true
    }

    /// Begins a round of probes. Returns whether relays were dropped, because their confirmations have stopped.
    mutating func beginRound(for peer: NodeID, isAlive: Bool, now: Instant) -> Bool {
        guard var route = detours[peer] else { return false }
        let before = route.relays.count
        route.relays.removeAll { $0.confirmed + Self.relayLifetime <= now }
        route.rounds = isAlive || !route.relays.isEmpty ? route.rounds + 1 : 0
        detours[peer] = route
        if route.relays.isEmpty { relayed.removeAll { $0 == peer } }
        return route.relays.count < before
    }

    /// A call whose group is forgotten gets no relayed answer until it is sent again.
    mutating func noteCall(_ call: ServedCall, of group: GroupID) {
        if callGroups.count >= Self.callLimit { callGroups = [:] }
        callGroups[call] = group
    }

    mutating func takeGroup(of call: ServedCall) -> GroupID? { callGroups.isEmpty ? nil : callGroups.removeValue(forKey: call) }

    func checkInvariants() {
        precondition(relayed.sorted() == detours.keys { !$0.relays.isEmpty }.sorted(), "the list of relayed peers is outdated")
        precondition(detours.keys.allSatisfy { losses.contains($0) }, "a detour has no recorded failure")
    }
}
