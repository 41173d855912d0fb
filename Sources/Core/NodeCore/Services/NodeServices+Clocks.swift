import Catalog
import FileAPI
import Membership
import Primitives

// Compares this node's wall clock with those of its peers. The query is a `leader` call that has already expired, because the answer to an
// expired call carries the receiver's time.
extension NodeServices {
    /// With the local clock these make five, of which two may be wrong.
    private static var referenceClocks: Int { 4 }

    /// False from the start until a peer has answered. A leader lets nothing expire meanwhile.
    var hasCheckedClock: Bool {
        clock.hasAnswer || !directory.contains(where: { $0.key != settings.id && $0.value.state != .removed })
    }

    var clockFaults: [PartialFault] {
        guard let skew = clock.skewSeconds else { return [] }
        var fault = PartialFault(kind: .wrongClock, node: nodeName(settings.id))
        fault.skewSeconds = skew
        return [fault]
    }

    /// Runs every second, and with `connected` when a connection opens: an earlier query to that peer may have been dropped.
    mutating func queryClocks(connected: NodeID? = nil) {
        var references: [NodeID] = []
        for (id, record) in directory where id != settings.id && record.state != .removed && swim.isPresent(id) {
            references.append(id)
            if references.count == Self.referenceClocks { break }
        }
        for peer in references where peer == connected || clock.isQueryDue(peer, now: now) {
            let (id, call) = (clock.beginQuery(peer, now: now), Call.leader(.catalog))
            let message = Message.expiringCall(id, call, expiry: WallTime(nanoseconds: 0), isTimed: false)
            send(message, to: peer, about: .catalog)
        }
    }

    /// Returns false if `id` is not that of a query for the peer's clock.
    mutating func acceptClockAnswer(_ answer: Answer, to id: CallID, from peer: NodeID) -> Bool {
        var time: WallTime?
        if case .expired(let reported) = answer { time = reported }
        return clock.endQuery(id, to: peer, time: time, now: now)
    }
}
