import FileAPI
import Primitives

/// A peer that waits for this node to have applied a group's log up to `index`.
struct RemoteWait {
    let group: GroupID
    let index: UInt64
    let node: NodeID
    let call: CallID
    let deadline: Instant
}

/// A call of a peer for a compound.
struct ServedCall: Hashable {
    let node: NodeID
    let call: CallID
}

/// Calls from peers: those in progress, and a reply cache for compounds that changed something (RFC 8881 §2.10.6.1).
struct IncomingCalls {
    enum State {
        case executing
        case answered([FileResult])
    }

    private static let waitLimit = 65_536

    private var states: [ServedCall: State] = [:]
    /// The answered calls, oldest first.
    private var answered = BoundedQueue<ServedCall>(capacity: 8_192)
    private(set) var waits: [RemoteWait] = []
    /// The calls for the digest at an index that has not been applied yet.
    private(set) var digestWaits: [RemoteWait] = []

    func state(of call: ServedCall) -> State? { states[call] }
    mutating func begin(_ call: ServedCall) { states[call] = .executing }
    mutating func forget(_ call: ServedCall) { states[call] = nil }

    /// Caches the results of a change. A compound that only reads is executed again if it is resent.
    mutating func finish(_ call: ServedCall, _ results: [FileResult], isChange: Bool) {
        guard isChange else { return forget(call) }
        states[call] = .answered(results)
        if answered.isFull, let oldest = answered.pop() { states[oldest] = nil }
        _ = answered.push(call)
    }

    /// A wait beyond the limit is ignored; the peer sends its call again.
    mutating func add(_ wait: RemoteWait) { if waits.count < Self.waitLimit { waits.append(wait) } }
    mutating func addDigestWait(_ wait: RemoteWait) { if digestWaits.count < Self.waitLimit { digestWaits.append(wait) } }

    mutating func expireWaits(now: Instant) {
        waits.removeAll { $0.deadline <= now }
        digestWaits.removeAll { $0.deadline <= now }
    }

    mutating func takeDigestWaits(of group: GroupID, through index: UInt64) -> [RemoteWait] {
        let taken = digestWaits.filter { $0.group == group && $0.index <= index }
        if !taken.isEmpty { digestWaits.removeAll { $0.group == group && $0.index <= index } }
        return taken
    }

    /// Removes and returns the waits at `positions`, in their order.
    mutating func takeWaits(at positions: RangeSet<Int>) -> [RemoteWait] {
        let taken = Array(waits[positions])
        waits.removeSubranges(positions)
        return taken
    }
}
