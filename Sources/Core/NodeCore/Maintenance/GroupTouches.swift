import Primitives

/// Records on behalf of which file system chunks were recently pushed to this node or pinned on it. The sweep can then collect the
/// garbage of other file systems while one has no reachable leader.
///
/// A replica that was last confirmed at time T may lack later commits. The sweep is safe for them:
/// 1. Such a commit counts on this node's copy of a chunk only if the replica references the chunk, which marks it, or if the chunk
///    was touched for that file system since T less one grace period (see `GarbageMarks`).
/// 2. Each such touch is recorded: a write through this node, a push or pin by a peer, and a `bring` call. The store reports a
///    peer's touch before it answers. A touch that is not recorded yet is recent enough for the store to keep the chunk.
/// 3. A touch that names no file system counts for all of them. Pushes that combine several are such.
/// 4. The sweep keeps every chunk recorded for an unconfirmed file system, even if another one has deleted the same content.
/// 5. The record may be incomplete, after a restart, an overflow or an adoption. The sweep then keeps every chunk touched since that
///    time, for any file system. It does so too for an unfinished clone, whose chunks are brought on behalf of its source.
///
/// A chunk is recorded by the first 64 bits of its id. A collision only keeps garbage.
struct GroupTouches {
    private struct Record {
        var lastTouch = OrderedTable<UInt64, Instant>()
        /// Touches up to this time were discarded in an overflow.
        var discardedAt: Instant?
    }

    /// The key of touches that name no file system. The catalog has no chunks.
    private static var unattributed: GroupID { .catalog }

    private let capacity: Int
    private var records = OrderedTable<GroupID, Record>()
    private var count = 0

    /// `capacity` bounds the chunks of all file systems together; each takes 16 bytes.
    init(capacity: Int = 1 << 19) { self.capacity = capacity }

    /// An overflow discards the largest record, so a busy file system does not displace an idle one.
    mutating func record(_ chunks: [ChunkReference], for group: GroupID?, now: Instant) {
        let key: GroupID = group ?? Self.unattributed
        if !records.contains(key) { records[key] = Record() }
        let added: Int? = records.update(key) { (record: inout Record) -> Int in
            let before = record.lastTouch.count
            for chunk in chunks { record.lastTouch[chunk.id.words.0] = now }
            return record.lastTouch.count - before
        }
        count += added ?? 0
        while count > capacity {
            var largest: (group: GroupID, count: Int) = (key, 0)
            for (id, record) in records where record.lastTouch.count > largest.count { largest = (id, record.lastTouch.count) }
            records[largest.group] = Record(discardedAt: now)
            count -= largest.count
        }
    }

    /// Chunks of any file system may have arrived up to now without a record.
    mutating func noteUnrecorded(at now: Instant) {
        if records.update(Self.unattributed, { $0.discardedAt = now }) == nil { records[Self.unattributed] = Record(discardedAt: now) }
    }

    /// Whether no touch for the group at `time` or later was discarded in an overflow.
    func isComplete(for group: GroupID, since time: Instant) -> Bool {
        for key in [group, Self.unattributed] {
            if let discarded = records[key]?.discardedAt, discarded >= time { return false }
        }
        return true
    }

    /// The candidates that are recorded for none of the groups.
    func untouched(_ candidates: [ChunkID], by groups: [GroupID]) -> [ChunkID] {
        guard !groups.isEmpty else { return candidates }
        var rest = candidates
        for key in groups + [Self.unattributed] {
            guard let record = records[key] else { continue }
            rest.removeAll { record.lastTouch.contains($0.words.0) }
        }
        return rest
    }

    /// Forgets touches older than `grace` before a group's last confirmation: its entry in `staleSince`, or else `confirmed`.
    mutating func expire(confirmed: Instant, staleSince: OrderedTable<GroupID, Instant>, grace: Duration) {
        let oldest: Instant = staleSince.values.min() ?? confirmed
        for key in records.keys {
            guard var record = records.remove(key) else { continue }
            let since: Instant = key == Self.unattributed ? oldest : staleSince[key] ?? confirmed
            let cutoff: Instant = since - grace
            let expired: [UInt64] = record.lastTouch.keys(where: { $0 < cutoff })
            for prefix in expired { _ = record.lastTouch.remove(prefix) }
            count -= expired.count
            if let discarded = record.discardedAt, discarded < cutoff { record.discardedAt = nil }
            if !record.lastTouch.isEmpty || record.discardedAt != nil { records[key] = record }
        }
    }
}
