import Primitives

/// Relates the node's monotonic time to the wall clock, and overrules a wall clock that disagrees with the majority of its peers.
///
/// Each clock is kept as its offset from this node's monotonic time. A step of the local wall clock therefore shows at once, before any
/// command is stamped with it. See docs/internals/cluster.md#clocks.
struct NodeClock {
    private struct Peer {
        var queriedAt: Instant
        var isPending = true
        var sample: (offset: Int64, at: Instant)?
    }

    /// Clocks that differ by at most this many nanoseconds agree.
    private static let tolerance: UInt64 = 5_000_000_000
    /// A sample is wrong by up to half of its round trip.
    private static let roundTripMax = Duration.seconds(2)
    private static let sampleLifetime = Duration.seconds(3_600)

    let startedAt: Instant
    /// Whether any peer has reported its time since the node started.
    private(set) var hasAnswer = false
    /// The local wall clock minus monotonic time, in nanoseconds.
    private var localOffset: Int64 = 0
    /// The same for the time that the node uses.
    private var offset: Int64 = 0
    /// The offset when a majority of at least two clocks last agreed.
    private var agreedOffset: Int64?
    private var peers = OrderedTable<NodeID, Peer>()
    private var steppedAt: Instant?

    init(startedAt: Instant, wallTime: WallTime) {
        self.startedAt = startedAt
        set(wallTime, at: startedAt)
    }

    /// The time with which the node stamps commands and judges expiry.
    func wallTime(at now: Instant) -> WallTime { WallTime(nanoseconds: now.nanoseconds &+ offset) }
    func localTime(at now: Instant) -> WallTime { WallTime(nanoseconds: now.nanoseconds &+ localOffset) }

    /// How far the local clock is ahead of the time that the node uses, in seconds. Nil unless it is overruled.
    var skewSeconds: Int64? { Self.agree(localOffset, offset) ? nil : (localOffset &- offset) / 1_000_000_000 }

    mutating func set(_ wallTime: WallTime, at now: Instant) {
        let previous = exchange(&localOffset, with: wallTime.nanoseconds - now.nanoseconds)
        if !Self.agree(previous, localOffset) { steppedAt = now }
        for id in peers.keys(where: { !$0.isPending && $0.queriedAt + Self.sampleLifetime < now }) { _ = peers.remove(id) }
        chooseOffset(now: now)
    }

    /// After a step the query is due at once: the peers may have stepped too, or this machine may have been suspended.
    func isQueryDue(_ id: NodeID, now: Instant) -> Bool {
        guard let peer = peers[id] else { return true }
        if let steppedAt, peer.queriedAt < steppedAt { return true }
        return peer.queriedAt + .seconds(peer.isPending || skewSeconds != nil ? 5 : 30) <= now
    }

    /// Returns the id of the query's call.
    mutating func beginQuery(_ id: NodeID, now: Instant) -> CallID {
        let sample = peers[id]?.sample
        peers[id] = Peer(queriedAt: now, sample: sample)
        return Self.callID(at: now)
    }

    /// Returns false if `call` is not the pending query to this peer. `time` is nil if the peer's version does not report it.
    mutating func endQuery(_ call: CallID, to id: NodeID, time: WallTime?, now: Instant) -> Bool {
        guard call.rawValue >> 63 == 1, var peer = peers[id], peer.isPending, call == Self.callID(at: peer.queriedAt) else { return false }
        let roundTrip = now - peer.queriedAt
        guard roundTrip <= Self.roundTripMax else { return true }
        peer.isPending = false
        peer.sample = time.map { (offset: $0.nanoseconds &- (now - roundTrip / 2).nanoseconds, at: now) }
        peers[id] = peer
        if time != nil { hasAnswer = true }
        chooseOffset(now: now)
        return true
    }

    /// `CallTable` never sets the top bit.
    private static func callID(at time: Instant) -> CallID { CallID(UInt64(bitPattern: time.nanoseconds) | 1 << 63) }

    /// A peer's time is not trusted to be in range.
    private static func agree(_ a: Int64, _ b: Int64) -> Bool { (a &- b).magnitude <= tolerance }

    /// Takes the first clock that a majority agrees with, so the local one if possible. Without a majority, the node continues from the
    /// last agreed time, or else takes the earliest clock, by which nothing expires early.
    private mutating func chooseOffset(now: Instant) {
        var clocks = [localOffset]
        for (_, peer) in peers {
            if let sample = peer.sample, now <= sample.at + Self.sampleLifetime { clocks.append(sample.offset) }
        }
        let all = clocks
        let agreed = all.first { clock in all.count(where: { Self.agree($0, clock) }) * 2 > all.count }
        if let agreed, all.count > 1 { agreedOffset = agreed }
        offset = agreed ?? agreedOffset ?? all.reduce(localOffset) { min($0, $1) }
    }
}
