/// Detects runs of changes in quick succession. Only those are worth queueing; any other change waits for the node, so that its errors
/// are reported at once.
struct Burst {
    /// How many changes start a burst, and the pause that ends it.
    let threshold: Int
    var gap = Duration.milliseconds(100)
    /// Whether the node has reported, during this burst, that no limit is near.
    var hasRoom = false

    private var count = 0
    private var last = ContinuousClock.now
    private static let queryEvery = 256

    init(threshold: Int) { self.threshold = threshold }

    /// Counts a change. Returns true if the node should be asked whether it has room.
    mutating func begin(now: ContinuousClock.Instant) -> Bool {
        if now - last > gap { (count, hasRoom) = (0, false) }
        last = now
        count += 1
        return !hasRoom && count >= threshold && (count - threshold) % Self.queryEvery == 0
    }

    /// Time spent waiting for the node is not a pause.
    mutating func waited(until now: ContinuousClock.Instant) { last = now }
}
