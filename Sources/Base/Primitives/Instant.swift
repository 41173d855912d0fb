/// A reading of this node's monotonic clock, in nanoseconds since an origin of its own.
/// It is handed to the cores with each event; they never read a clock.
@usableFromInline package struct Instant: Hashable, Comparable, Sendable, CustomStringConvertible {
    @usableFromInline package let nanoseconds: Int64
    @inlinable package init(nanoseconds: Int64) { self.nanoseconds = nanoseconds }
    @inlinable package static var zero: Instant { Instant(nanoseconds: 0) }
    @inlinable package static var distantFuture: Instant { Instant(nanoseconds: .max) }

    @inlinable package static func < (a: Instant, b: Instant) -> Bool { a.nanoseconds < b.nanoseconds }
    @inlinable package static func + (a: Instant, b: Duration) -> Instant {
        let (sum, overflow) = a.nanoseconds.addingReportingOverflow(b.inNanoseconds)
        return overflow ? .distantFuture : Instant(nanoseconds: sum)
    }
    @inlinable package static func - (a: Instant, b: Duration) -> Instant {
        Instant(nanoseconds: a.nanoseconds - b.inNanoseconds)
    }
    @inlinable package static func - (a: Instant, b: Instant) -> Duration {
        .nanoseconds(a.nanoseconds - b.nanoseconds)
    }
    @usableFromInline package var description: String { "@\(nanoseconds / 1_000)us" }
}

/// A moment of civil time, in nanoseconds since 1970-01-01T00:00:00Z. It travels inside commands,
/// so that every replica stamps the same time.
@usableFromInline package struct WallTime: Hashable, Comparable, Sendable {
    @usableFromInline package let nanoseconds: Int64
    @inlinable package init(nanoseconds: Int64) { self.nanoseconds = nanoseconds }
    @inlinable package static func < (a: WallTime, b: WallTime) -> Bool { a.nanoseconds < b.nanoseconds }
    /// Rounded down, also before 1970.
    @inlinable package var seconds: Int64 {
        let (whole, rest) = nanoseconds.quotientAndRemainder(dividingBy: 1_000_000_000)
        return rest < 0 ? whole - 1 : whole
    }
}

extension Duration {
    /// Whole nanoseconds, saturating at the range of Int64 (292 years).
    ///
    /// Durations are counted in attoseconds, in 128 bits, and nearly all of them here are whole nanoseconds: such a number is divided by
    /// 10^9 = 2^9 · 5^9 with a shift and the inverse of 5^9 modulo 2^64 (Warren, "Hacker's Delight", §10-16), and what comes out is
    /// multiplied again to see that it was one. A division of 128 bits costs ten times as much, and each event of a core adds spans.
    @inlinable package var inNanoseconds: Int64 {
        let attoseconds = self.attoseconds
        let whole = Int64(truncatingIfNeeded: attoseconds >> 9) &* Int64(bitPattern: 10_252_389_860_571_520_109)
        let again = whole.multipliedFullWidth(by: 1_000_000_000)
        let isWhole = again.low == UInt64(truncatingIfNeeded: attoseconds) && again.high == Int64(truncatingIfNeeded: attoseconds >> 64)
        return isWhole ? whole : roundedNanoseconds
    }

    /// Towards zero.
    @usableFromInline package var roundedNanoseconds: Int64 {
        let (seconds, attoseconds) = components
        let (product, overflow) = seconds.multipliedReportingOverflow(by: 1_000_000_000)
        guard !overflow else { return seconds < 0 ? .min : .max }
        let (sum, carry) = product.addingReportingOverflow(attoseconds / 1_000_000_000)
        return carry ? (seconds < 0 ? .min : .max) : sum
    }

    /// Milliseconds as a floating-point number, for arithmetic and reports.
    package var inMilliseconds: Double { Double(inNanoseconds) / 1_000_000 }
}
