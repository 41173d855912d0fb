import Primitives

/// The peers to which this node has no connection, and the relays through which it reaches them.
///
/// Each direction of a link has its own route. Once a second, a probe goes to the peer through one node of every region. A relay counts
/// while the peer confirms these probes. Every region is tried, because a volume's messages may pass only through its own regions.
struct PeerRoutes {
    struct Route {
        /// In the order of their first confirmation, which puts the fastest first.
        fileprivate(set) var relays: [(node: NodeID, confirmed: Instant)] = []
        /// Consecutive rounds in which gossip has found the peer alive.
        fileprivate(set) var rounds = 0

        /// A peer that restarts is without a connection for a moment too.
        var isCut: Bool { rounds >= (relays.isEmpty ? 15 : 3) }
    }

    private static let relayLifetime = Duration.milliseconds(3_500)
    private static let callLimit = 16_384

    private(set) var disconnected = OrderedTable<NodeID, Route>()
    /// The disconnected peers that have a relay.
    private(set) var relayed: [NodeID] = []
    /// The groups of the calls that disconnected peers wait for. An answer does not name its group.
    private var callGroups: [ServedCall: GroupID] = [:]  // looked up only

    /// Returns false if the peer was disconnected already.
    mutating func disconnect(_ peer: NodeID) -> Bool {
        guard !disconnected.contains(peer) else { return false }
        disconnected[peer] = Route()
        return true
    }

    mutating func forget(_ peer: NodeID) {
        guard disconnected.remove(peer) != nil else { return }
        relayed.removeAll { $0 == peer }
        if disconnected.isEmpty { callGroups = [:] }
    }

    /// Returns whether the relay is new.
    mutating func confirm(_ relay: NodeID, to peer: NodeID, now: Instant) -> Bool {
        let isNew = disconnected.update(peer) { route in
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
        guard var route = disconnected[peer] else { return false }
        let before = route.relays.count
        route.relays.removeAll { $0.confirmed + Self.relayLifetime <= now }
        route.rounds = isAlive || !route.relays.isEmpty ? route.rounds + 1 : 0
        disconnected[peer] = route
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
        precondition(relayed.sorted() == disconnected.keys { !$0.relays.isEmpty }.sorted(), "the list of relayed peers is outdated")
    }
}
