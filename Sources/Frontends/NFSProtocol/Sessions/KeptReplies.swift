import Primitives

/// Cached replies for retransmitted requests, within one bound for all. The oldest are evicted first.
struct KeptReplies<Key: Hashable & Sendable, Reply: Sendable>: Sendable {
    private struct Kept: Sendable {
        let reply: Reply
        let bytes: Int
        let time: Instant
    }

    private var kept = LRUTable<Key, Kept>()
    private var bytes = 0

    subscript(_ key: Key) -> Reply? { kept[key]?.reply }

    /// `bytes`: what it counts for.
    mutating func keep(_ reply: Reply, _ bytes: Int, for key: Key, now: Instant, _ limits: NFSLimits) {
        drop(key)
        kept.insert(key, Kept(reply: reply, bytes: bytes, time: now))
        self.bytes += bytes
        forget(limits)
    }

    mutating func drop(_ key: Key) {
        if let old = kept.remove(key) { bytes -= old.bytes }
    }

    /// What there is no room for, and what is from before `time`.
    mutating func forget(before time: Instant = .zero, _ limits: NFSLimits) {
        while let (key, old) = kept.oldest,
            kept.count > limits.keptReplies || bytes > limits.allKeptReplyBytes || old.time < time
        { drop(key) }
    }
}
