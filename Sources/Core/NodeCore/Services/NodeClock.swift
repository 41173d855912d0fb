import Primitives

/// Relates the node's monotonic time to the wall clock.
struct NodeClock {
    let startedAt: Instant
    /// Wall-clock time minus monotonic time, in nanoseconds.
    private var offset: Int64 = 0

    init(startedAt: Instant, wallTime: WallTime) {
        self.startedAt = startedAt
        set(wallTime, at: startedAt)
    }

    func wallTime(at now: Instant) -> WallTime { WallTime(nanoseconds: now.nanoseconds + offset) }
    mutating func set(_ wallTime: WallTime, at now: Instant) { offset = wallTime.nanoseconds - now.nanoseconds }
}
