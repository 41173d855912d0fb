/// What a TCP flow may have under way: slow start (RFC 5681 §3.1) until a packet is lost, then CUBIC (RFC 9438), which
/// Linux uses by default. Bytes; times in nanoseconds.
struct CongestionWindow {
    static let segment: Int64 = 1_460
    /// RFC 6928 §2. Losses do not make it smaller than that here: when a message arrives is reckoned when it is sent, and one
    /// that was sent in bad weather must not crawl on when the weather is good again.
    static let initial = 10 * segment

    private(set) var bytes = initial
    private var loss: Loss?

    private struct Loss {
        let at: Int64
        /// The window in which it happened.
        let peak: Int64
        /// Milliseconds until CUBIC is back there: K of §4.2.
        let recovery: Int64
    }

    /// Skips slow start. After a loss, the window grows as usual.
    mutating func open(to limit: Int64) { if loss == nil { bytes = max(bytes, limit) } }

    mutating func grow(acknowledged count: Int64, at time: Int64, roundTrip: Int64, limit: Int64) {
        guard let loss else { return bytes = min(limit, bytes + count) }
        let since = max(0, time - loss.at)
        // §4.2: C is 0.4 segments a cubic second.
        let offset = min(since / 1_000_000 - loss.recovery, 100_000)
        let cubic = loss.peak + Self.segment * 2 / 5 * (offset * offset * offset) / 1_000_000_000
        // §4.3: never slower than Reno, which adds 0.53 segments a round trip after the same decrease.
        let reno = loss.peak * 7 / 10 + Self.segment * 53 / 100 * (since / max(1, roundTrip / 100)) / 100
        bytes = min(limit, max(bytes, cubic, reno))
    }

    /// What is lost within one round trip is one event (§4.6).
    mutating func shrink(at time: Int64, roundTrip: Int64) {
        if let loss, time < loss.at + roundTrip { return }
        // K³ = peak × (1 - 0.7) ÷ C, in cubic milliseconds.
        loss = Loss(at: time, peak: bytes, recovery: Self.cubeRoot(bytes / Self.segment * 750_000_000))
        bytes = max(Self.initial, bytes * 7 / 10)
    }

    /// The largest number whose cube is no more: no function of the C library, so that every machine comes to the same.
    private static func cubeRoot(_ value: Int64) -> Int64 {
        var root: Int64 = 0
        for bit in stride(from: Int64(20), through: 0, by: -1) {
            let next = root | 1 << bit
            if next * next * next <= value { root = next }
        }
        return root
    }
}
