import Primitives

/// A node's progress in freeing its low disk. It drops the undo history of the volumes that it stores, then collects garbage, and only
/// then may empty the trash. Each phase has a deadline, so neither a missing leader nor a slow collection keeps the trash forever.
struct LowDisk {
    enum Phase {
        case idle
        /// The volumes' leaders are being asked to drop the undo history.
        case dropping(until: Instant)
        case collecting(until: Instant)
        /// The disk is still low. The trash may be emptied, and the next round begins at `until`.
        case exhausted(until: Instant)
    }

    /// The deadline of a phase, and the pause between rounds while the disk stays low.
    static let phaseSeconds: Int64 = 600

    var phase: Phase = .idle
    /// The last measurement. Gossip applies it later, and ignores small changes.
    var measured: (capacity: UInt64, free: UInt64, at: WallTime)?
    /// The disk has not been low at some time since the node started.
    var hasHadFreeSpace: Bool = false
    /// The volumes that this round has yet to ask.
    var queue: [GroupID] = []
    var inFlight: Int = 0
    /// The volumes whose undo history this round has dropped.
    var dropped: [GroupID] = []
    /// Whether this round, or recently another node, has dropped versions whose chunks may be here.
    var hasGarbage: Bool = false
    /// The timeline gets one entry for as long as the disk stays low.
    var isInTimeline: Bool = false

    static func deadline(from now: Instant) -> Instant { now + .seconds(phaseSeconds) }
}
