import FileAPI
import Primitives

/// A session of a client node, as the leader of a group knows it.
struct ServerSessionKey: Hashable, Comparable {
    let group: GroupID
    let node: NodeID
    let session: SessionID
    static func < (a: Self, b: Self) -> Bool { (a.group, a.node, a.session) < (b.group, b.node, b.session) }
}

/// The leases of sessions and NFS clients that hold locks or delegations in groups led here.
struct SessionLeases {
    private var renewed = OrderedTable<ServerSessionKey, Instant>()
    /// NFS clients that the leader has begun to revoke, and when. They are reported as unknown from then on, whatever the outcome.
    private var revoked = OrderedTable<ServerSessionKey, Instant>()

    /// Nil if there is no lease, or if it is being revoked.
    func lastRenewal(_ key: ServerSessionKey) -> Instant? { revoked.contains(key) ? nil : renewed[key] }
    func revokedAt(_ key: ServerSessionKey) -> Instant? { revoked[key] }

    mutating func renew(_ key: ServerSessionKey, now: Instant) { renewed[key] = now }
    /// Starts a lease unless there is one.
    mutating func grant(_ key: ServerSessionKey, now: Instant) { if !renewed.contains(key) { renewed[key] = now } }
    mutating func release(_ key: ServerSessionKey) { _ = renewed.remove(key) }

    mutating func revoke(_ key: ServerSessionKey, now: Instant) {
        revoked[key] = now
        release(key)
    }

    /// Removes and returns the leases that were not renewed within `term`. An NFS client also gets its courtesy period.
    mutating func expire(term: Duration, now: Instant) -> [ServerSessionKey] {
        var expired: [ServerSessionKey] = []
        for (key, time) in renewed where time + term < now {
            if key.session.isNFSClient {
                guard time + NFSClientLimits.courtesy < now else { continue }
                revoked[key] = now
            }
            release(key)
            expired.append(key)
        }
        return expired
    }

    mutating func forgetRevocations(of group: GroupID) { for key in revoked.keys where key.group == group { _ = revoked.remove(key) } }
}
