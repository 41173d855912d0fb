import Primitives
import Synchronization

/// Decides which writes may use the disk's reserve.
///
/// A mount acknowledges writes on the strength of the free space that it has last seen. When another program fills the disk, those writes
/// must still be stored, and the mount needs some seconds to learn that it has to wait for each further one.
final class ReserveGrace: Sendable {
    /// Gossip takes the news to the mounts' nodes, and each mount measures within 2 s.
    static let duration = Duration.seconds(10)

    enum Verdict { case admitted, firstOfShortage, refused }

    private let budget: UInt64
    private let shortage = Mutex<(since: ContinuousClock.Instant, bytes: UInt64)?>(nil)

    init(reserveBytes: UInt64) { budget = reserveBytes / 4 }

    /// `free` excludes the reserve.
    func admit(_ bytes: UInt64, free: UInt64, now: ContinuousClock.Instant = .now) -> Verdict {
        shortage.withLock { shortage in
            guard free < bytes else {
                shortage = nil
                return .admitted
            }
            let (isFirst, since, used) = (shortage == nil, shortage?.since ?? now, (shortage?.bytes ?? 0) + bytes)
            shortage = (since, used)
            return isFirst ? .firstOfShortage : now - since < Self.duration && used <= budget ? .admitted : .refused
        }
    }
}
