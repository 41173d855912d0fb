import Catalog
import Primitives

/// Times each stay in the trash on the monotonic clock, so that no wall clock can shorten it, even in a cluster of one node.
///
/// Every node keeps these timers, so a change of leader postpones nothing. A node that has just started cannot tell downtime from a wrong
/// clock. It takes the remaining time from the wall clock, but waits at least for a day, or for the whole stay if that is shorter.
struct TrashTimers {
    private static let leastAfterStart = Duration.seconds(86_400)

    /// By the catalog index of the deletion. Nil until the first call to `follow`.
    private var deadlines: OrderedTable<UInt64, Instant>?

    /// Starts a timer for each new deletion, and forgets those that have left the trash.
    mutating func follow(_ deletions: [Deletion], time: WallTime, now: Instant) {
        var next = OrderedTable<UInt64, Instant>()
        for deletion in deletions {
            let stay = Duration.nanoseconds(deletion.expires.nanoseconds - deletion.at.nanoseconds)
            let byWallClock = max(.nanoseconds(deletion.expires.nanoseconds - time.nanoseconds), Self.leastAfterStart)
            let remaining = deadlines == nil ? min(stay, byWallClock) : stay
            next[deletion.index] = deadlines?[deletion.index] ?? now + remaining
        }
        deadlines = next
    }

    func hasElapsed(_ deletion: Deletion, now: Instant) -> Bool {
        guard let deadline = deadlines?[deletion.index] else { return false }
        return deadline <= now
    }
}
