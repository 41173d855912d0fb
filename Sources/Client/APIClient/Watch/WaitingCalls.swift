/// Tracks whether a call has been in flight for a whole tick, without reading a clock for each.
package struct WaitingCalls: Sendable {
    private var tick: UInt64 = 0
    /// The calls in flight that began since the last tick, and before it.
    private var (recent, older) = (0, 0)
    private var hasFailure = false

    package init() {}

    package mutating func begin() -> UInt64 {
        recent += 1
        return tick
    }

    package mutating func end(_ began: UInt64) { if began == tick { recent -= 1 } else { older -= 1 } }

    /// A call that fails at once and is retried waits too.
    package mutating func noteFailure() { hasFailure = true }

    package var isWaiting: Bool { older > 0 || hasFailure }

    /// Returns whether a call has waited since the previous tick.
    package mutating func advance() -> Bool {
        defer { (tick, recent, older, hasFailure) = (tick + 1, 0, older + recent, false) }
        return isWaiting
    }
}
