import Placement
import Primitives

/// The disk space that moves may take until the disk is measured again.
struct MoveBudget {
    /// Nil until the first measurement.
    private var left: UInt64?
    /// The part of `left` that only a change of regions may take.
    private var reserved: UInt64 = 0
    /// Since the last measurement. The next one may not show these bytes yet.
    private var taken: UInt64 = 0
    private var hasRefused = false
    /// When the chunks of a move were last refused for lack of space.
    private(set) var refusedAt: Instant?

    var isMeasured: Bool { left != nil }

    mutating func measured(capacity: UInt64, free: UInt64) {
        let remaining = free - min(free, taken)
        let space = ChunkPlacement.spaceForMoves(capacity: capacity, free: remaining)
        left = space
        reserved = space - ChunkPlacement.spaceForAutomaticMoves(capacity: capacity, free: remaining)
        (taken, hasRefused) = (0, false)
    }

    mutating func take(_ bytes: UInt64, isAutomatic: Bool) -> Bool {
        guard let available = left else { return true }
        guard bytes + (isAutomatic ? reserved : 0) <= available else { return false }
        (left, taken) = (available - bytes, taken + bytes)
        return true
    }

    /// Returns whether to report the refusal, which is true once for each measurement.
    mutating func noteRefusal(now: Instant) -> Bool {
        refusedAt = now
        return !exchange(&hasRefused, with: true)
    }
}
