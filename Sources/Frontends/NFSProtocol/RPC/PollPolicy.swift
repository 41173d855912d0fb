package import Primitives

/// When the server's thread looks for the next request instead of going to sleep (docs/internals/nfs-server.md#polling).
///
/// To wake a thread, and to fill its processor's caches again, takes as long as answering a short request. So it stays awake for a window, as
/// Linux does before it halts a virtual processor (Documentation/virt/kvm/halt-polling.rst), and like that only where it would have paid of
/// late: not for a client that is far away or asks now and then, not between long transfers, which have better uses for the processor,
/// and not while other threads want it.
package struct PollPolicy: Sendable {
    /// Bytes of a request or reply from which on it is a transfer.
    package static let longBytes = 64 << 10
    /// Requests in a row that must have come within the window. As many again are counted, so that a late one now and then ends nothing.
    private static let needed = 4
    /// After another thread has had the processor, there is no polling for so many times as long, and for a second at most.
    private static let restFactor: Int64 = 8
    private static let longestRest = Duration.seconds(1)

    private let window: Duration
    private var credit = 0
    private var lastReply: Instant?
    private var end = Instant.zero
    private var restsUntil = Instant.zero

    /// `window`: for how long after a request or a reply; zero: never.
    package init(window: Duration) { self.window = window }

    package func polls(at now: Instant) -> Bool { now < end }

    package mutating func requested(bytes: Int, at now: Instant) {
        // Of requests that are under way together only the first has followed a reply.
        if let lastReply { credit = now < lastReply + window ? min(credit + 1, 2 * Self.needed) : credit / 2 }
        lastReply = nil
        extend(bytes, now)
    }

    package mutating func replied(bytes: Int, at now: Instant) {
        lastReply = now
        extend(bytes, now)
    }

    /// The processor was offered to other threads at `start`, and was back at `now`. A request that comes meanwhile waits until their turn is
    /// over, whereas a thread that slept would be let in at once.
    package mutating func yielded(from start: Instant, to now: Instant) {
        guard start + window < now else { return }
        restsUntil = now + min(.nanoseconds((now.nanoseconds - start.nanoseconds) * Self.restFactor), Self.longestRest)
        end = .zero
    }

    private mutating func extend(_ bytes: Int, _ now: Instant) {
        if bytes >= Self.longBytes { credit = 0 }
        end = credit >= Self.needed && restsUntil <= now ? now + window : .zero
    }
}
