package import Primitives

/// What the way of an open file's content carries while something is on it, estimated as BBR does it: the highest rate of delivery × the
/// least time that a request took (Cardwell et al., "BBR: Congestion-Based Congestion Control", ACM Queue 14-5, 2016).
///
/// The least time counts for as long as the file is open, so that requests which wait for each other do not pass for a longer way.
package struct Delivery: Sendable {
    /// Where a request began.
    package struct Mark: Sendable {
        fileprivate let bytes: UInt64
        fileprivate let at: Instant
    }

    /// What comes sooner lay near, and tells nothing of a way.
    private static let near = Duration.milliseconds(10)

    private var bytes: UInt64 = 0
    /// Bytes per second.
    private var rate = 0.0
    private var least: Double?

    /// What is on its way at least while none of the way is idle.
    var product: UInt64 { UInt64(min(rate * (least ?? 0), 1e12)) }

    package func mark(_ now: Instant) -> Mark { Mark(bytes: bytes, at: now) }

    package mutating func came(_ length: Int, since mark: Mark, _ now: Instant) {
        bytes += UInt64(length)
        guard now - mark.at >= Self.near, length > 0 else { return }
        let seconds = (now - mark.at) / .seconds(1)
        rate = max(rate, Double(bytes - mark.bytes) / seconds)
        least = min(least ?? seconds, seconds)
    }
}
