import Primitives

/// The time since each of a leader's leases was renewed, counted in the leader's own housekeeping ticks.
///
/// No clock is compared with another, so a wall-clock step cannot end a lease. Time in which the leader's process was paused and could
/// not accept renewals does not count either. The ages are not replicated: a new leader grants every lease in full.
struct LeaseAges<Key: Comparable> {
    /// Leases that one call to `advance` may end; the rest end with later calls.
    private static var batchLimit: Int { 256 }

    /// Seconds, by lease.
    private var ages = OrderedTable<Key, UInt32>()

    /// An unknown key is ignored: its lease starts when `advance` first sees it.
    mutating func renew(_ key: Key) { _ = ages.update(key) { $0 = 0 } }

    /// Ages all `leases` by `step` seconds, forgets other keys, and returns the keys whose lease has run out.
    /// A returned key that is passed again, because the proposal to end it was lost, gets a new lease.
    mutating func advance(by step: UInt32, leases: [(key: Key, seconds: UInt32)]) -> [Key] {
        var next = OrderedTable<Key, UInt32>()
        var expired: [Key] = []
        for lease in leases {
            let age: UInt32 = ages[lease.key].map { $0 + step } ?? 0
            // Strictly greater: the first step after a renewal may have been a partial one.
            if age > lease.seconds, expired.count < Self.batchLimit { expired.append(lease.key) } else { next[lease.key] = age }
        }
        ages = next
        return expired
    }
}
