internal import Glibc
internal import Primitives
internal import Synchronization

/// How far the wall clocks of other nodes are ahead of this one, as far as their refusals of late requests have shown.
///
/// An estimate never exceeds the true offset, because the refusal has taken time to arrive. It is dropped after a while, because the
/// other clock may have been corrected.
final class PeerClocks: Sendable {
    private static let lifetime = Duration.seconds(600)
    /// Keeps the sums within 64 bits, whatever a node sends.
    private static let largestOffset = Duration.seconds(100 * 365 * 86_400)

    private let offsets = Mutex<[String: (ahead: Duration, until: ContinuousClock.Instant)]>([:])

    private static var ownTime: Duration {
        var time = timespec()
        clock_gettime(CLOCK_REALTIME, &time)
        return .seconds(time.tv_sec) + .nanoseconds(time.tv_nsec)
    }

    /// What the clock of the node at `address` will show at `instant`, in nanoseconds since 1970.
    func time(at instant: ContinuousClock.Instant, on address: String) -> Int64 {
        let ahead = offsets.withLock { $0[address] }.flatMap { .now < $0.until ? $0.ahead : nil } ?? .zero
        return (Self.ownTime + ahead + (instant - ContinuousClock.now)).inNanoseconds
    }

    func record(_ time: Int64, on address: String) {
        let ahead = min(max(.zero, Duration.nanoseconds(time) - Self.ownTime), Self.largestOffset)
        offsets.withLock { offsets in
            offsets = offsets.filter { .now < $0.value.until }
            offsets[address] = (ahead, .now + Self.lifetime)
        }
    }
}
