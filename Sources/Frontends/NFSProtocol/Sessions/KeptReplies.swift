import Primitives

/// Replies that may be asked for again, within a bound for all of them: the oldest go first. Each knows its neighbours in time, for there may be
/// days between the oldest and the next one.
struct KeptReplies<Key: Hashable & Sendable, Reply: Sendable>: Sendable {
    private struct Kept: Sendable {
        let reply: Reply
        let bytes: Int
        let time: Instant
        var older: Key?
        var newer: Key?
    }

    private var kept: [Key: Kept] = [:]
    private var oldest: Key?
    private var newest: Key?
    private var bytes = 0

    subscript(_ key: Key) -> Reply? { kept[key]?.reply }

    /// `bytes`: what it counts for.
    mutating func keep(_ reply: Reply, _ bytes: Int, for key: Key, now: Instant, _ limits: NFSLimits) {
        drop(key)
        if let newest { kept[newest]!.newer = key } else { oldest = key }
        kept[key] = Kept(reply: reply, bytes: bytes, time: now, older: newest)
        newest = key
        self.bytes += bytes
        forget(limits)
    }

    mutating func drop(_ key: Key) {
        guard let old = kept.removeValue(forKey: key) else { return }
        if let older = old.older { kept[older]!.newer = old.newer } else { oldest = old.newer }
        if let newer = old.newer { kept[newer]!.older = old.older } else { newest = old.older }
        bytes -= old.bytes
    }

    /// What there is no room for, and what is from before `time`.
    mutating func forget(before time: Instant = .zero, _ limits: NFSLimits) {
        while let key = oldest, let old = kept[key],
            kept.count > limits.keptReplies || bytes > limits.allKeptReplyBytes || old.time < time
        { drop(key) }
    }
}
