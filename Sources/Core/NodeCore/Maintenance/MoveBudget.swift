import Placement

/// The disk space that changes of regions may take until the disk is measured again.
struct MoveBudget {
    /// Nil until the first measurement.
    private var left: UInt64?
    /// Since the last measurement. The next one may not show these bytes yet.
    private var taken: UInt64 = 0
    private var hasRefused = false

    var isMeasured: Bool { left != nil }

    mutating func measured(capacity: UInt64, free: UInt64) {
        left = ChunkPlacement.spaceForMoves(capacity: capacity, free: free - min(free, taken))
        (taken, hasRefused) = (0, false)
    }

    mutating func take(_ bytes: UInt64) -> Bool {
        guard let available = left else { return true }
        guard bytes <= available else { return false }
        (left, taken) = (available - bytes, taken + bytes)
        return true
    }

    /// Returns true once for each measurement.
    mutating func shouldReport() -> Bool { !exchange(&hasRefused, with: true) }
}
