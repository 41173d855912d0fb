/// Decides whether a disk is stalled. The host calls `tick` once a second, and posts each change as `Event.diskStalled`.
///
/// A disk is stalled once a probe's sync has taken three ticks in which no log write has completed either, so load alone does not count.
/// It has recovered after five prompt probes in a row. Counting ticks instead of time ignores pauses of the whole process.
package struct StallDetector: Sendable {
    package private(set) var isStalled = false
    /// Consecutive ticks that contradict `isStalled`.
    private var streak = 0

    package init() {}

    /// Returns whether `isStalled` has changed.
    package mutating func tick(isProbePending: Bool, hasLogAdvanced: Bool) -> Bool {
        streak = (isStalled ? !isProbePending : isProbePending && !hasLogAdvanced) ? streak + 1 : 0
        guard streak >= (isStalled ? 5 : 3) else { return false }
        isStalled.toggle()
        streak = 0
        return true
    }
}
