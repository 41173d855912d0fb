internal import DequeModule

/// The timing of one direction of a Linux TCP connection over a link with random packet loss. The link shaper of a local cluster and
/// the simulator share it, so that they agree with each other and with the kernel (docs/internals/simulation.md).
///
/// It follows each segment through slow start (RFC 5681), CUBIC (RFC 9438) and loss recovery (RFC 8985, RFC 6298). A segment's fate is
/// drawn when it is sent. Acknowledgements are never lost, and retransmissions use no link capacity. The arithmetic needs no function of
/// the C library, so every machine computes the same times.
package struct LossyTCP: Sendable {
    /// Bytes of user data in a full segment on Ethernet with timestamps.
    package static let segment = 1_448
    /// Callers that share a link between flows pass at most this many bytes at a time.
    package static let pieceSize = 4 * segment

    private static let initialWindow = 10.0
    /// CUBIC's β, C and α.
    private static let decrease = 0.7
    private static let scale = 0.4
    private static let renoIncrease = 0.53
    /// Linux's retransmission timeout is this much longer than a steady round-trip time.
    private static let timeoutMargin: Duration = .milliseconds(200)
    private static let retriesMax = 6
    /// Writes that follow a segment this closely share it.
    private static let coalescing: Duration = .milliseconds(1)

    private enum Outcome { case acknowledged, lost, timedOut }

    /// Segments in flight, with the time at which the sender learns the outcome. At most one window long.
    private var inFlight = Deque<(until: Instant, outcome: Outcome)>()
    /// The congestion window and the slow start threshold, in segments.
    private var window = LossyTCP.initialWindow
    private var threshold = Double.infinity
    /// CUBIC's W_max, K in seconds, W_est and t_epoch.
    private var peak = 0.0
    private var secondsToPeak = 0.0
    private var renoWindow = 0.0
    private var epoch = Instant.zero
    /// Losses before this time belong to the last congestion event.
    private var recoveryEnd = Instant(nanoseconds: .min)
    /// The window grows only while it limits the sender.
    private var limitedUntil = Instant(nanoseconds: .min)
    private var lastDeparture: Instant?
    private var lastRepair = Instant(nanoseconds: .min)
    /// Unused bytes of the last segment.
    private var spare = 0

    package init() {}

    /// Sends `bytes` no earlier than `ready`. `isLast` says that no data follows them yet, and `windowLimit` is in bytes.
    ///
    /// The last byte first leaves at `departure`. The peer can read it one delay after `repaired`, when the last retransmission of it
    /// or of any earlier byte leaves.
    package mutating func send(
        _ bytes: Int, ready: Instant, isLast: Bool, roundTrip: Duration, loss: Double, windowLimit: Int, random: inout SeededGenerator
    ) -> (departure: Instant, repaired: Instant) {
        let limit = Double(max(1, windowLimit / Self.segment))
        let timeout = roundTrip + Self.timeoutMargin
        var left = bytes
        var time = max(ready, lastDeparture ?? ready)
        while let first = inFlight.first, first.until <= time { takeOutcome(roundTrip: roundTrip, limit: limit) }
        if let last = lastDeparture {
            let shared = time - last <= Self.coalescing ? min(left, spare) : 0
            left -= shared
            spare -= shared
            if time - last > timeout { restart(afterIdle: time - last, at: time, timeout: timeout) }
        }
        while left > 0 {
            while let first = inFlight.first, first.until <= time || inFlight.count >= Int(window) {
                time = max(time, first.until)
                if inFlight.count >= Int(window) { limitedUntil = time + roundTrip }
                takeOutcome(roundTrip: roundTrip, limit: limit)
            }
            let size = min(left, Self.segment)
            left -= size
            spare = Self.segment - size
            var (wait, outcome) = (roundTrip, Outcome.acknowledged)
            if random.unit() < loss {
                (wait, outcome) = repair(at: time, isTail: isLast && left == 0, roundTrip: roundTrip, loss: loss, random: &random)
                lastRepair = max(lastRepair, time + wait)
            }
            inFlight.append((max(time + wait, inFlight.last?.until ?? time), outcome))
            lastDeparture = time
        }
        return (time, max(time, lastRepair))
    }

    /// The time from a lost segment's departure to that of its successful retransmission. Later segments reveal a loss within a round
    /// trip. The last segment of a burst waits for a tail loss probe, and a lone segment for the timeout.
    private func repair(at time: Instant, isTail: Bool, roundTrip: Duration, loss: Double, random: inout SeededGenerator)
        -> (Duration, Outcome)
    {
        var timeout = roundTrip + Self.timeoutMargin
        let isAlone = lastDeparture.map { time - $0 > roundTrip / 2 } ?? true
        var wait = roundTrip
        if isTail { wait = isAlone ? timeout : roundTrip * 2 }
        var outcome = Outcome.lost
        for _ in 0..<Self.retriesMax {
            guard random.unit() < loss else { break }
            if isTail || window < 4 {
                // Too few segments follow to reveal that the retransmission was lost too.
                wait += timeout
                timeout += timeout
                outcome = .timedOut
            } else {
                wait += roundTrip
            }
        }
        return (wait, outcome)
    }

    private mutating func takeOutcome(roundTrip: Duration, limit: Double) {
        let (time, outcome) = inFlight.removeFirst()
        guard outcome == .acknowledged else {
            if time >= recoveryEnd { shrink(until: time + roundTrip) }
            if outcome == .timedOut { window = 1 }
            return
        }
        guard time <= limitedUntil else { return }
        if window < threshold {
            window += 1
        } else if time >= recoveryEnd {
            renoWindow += Self.renoIncrease / window
            let offset = (time + roundTrip - epoch).inMilliseconds / 1_000 - secondsToPeak
            let target = min(peak + Self.scale * offset * offset * offset, 1.5 * window)
            window = max(renoWindow, window + max(0, target - window) / window)
        }
        window = min(window, limit)
    }

    /// Multiplicative decrease with fast convergence (RFC 9438 §4.6 and §4.7).
    private mutating func shrink(until end: Instant) {
        let before = window.rounded(.down)
        peak = before < peak ? before * (1 + Self.decrease) / 2 : before
        window = max(2, (before * Self.decrease).rounded(.down))
        threshold = window
        renoWindow = window
        secondsToPeak = Self.cubeRoot(max(0, peak - window) / Self.scale)
        recoveryEnd = end
        epoch = end
    }

    /// The window halves for each timeout without traffic, down to the initial window (RFC 2861). CUBIC's clock stops meanwhile.
    private mutating func restart(afterIdle idle: Duration, at time: Instant, timeout: Duration) {
        epoch = min(time, epoch + idle)
        guard window > Self.initialWindow else { return }
        threshold = max(threshold, window * 0.75)
        let halvings = Int(min(20, idle / timeout))
        window = max(Self.initialWindow, window / Double(Int(1) << halvings))
        renoWindow = min(renoWindow, window)
    }

    /// By bisection, for values below 2²⁴.
    private static func cubeRoot(_ value: Double) -> Double {
        var (root, step) = (0.0, 128.0)
        while step > 0.000_5 {
            let next = root + step
            if next * next * next <= value { root = next }
            step /= 2
        }
        return root
    }
}
