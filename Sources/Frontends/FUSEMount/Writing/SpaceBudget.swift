import FileAPI
import Primitives
import Synchronization

/// Decides whether a write may be acknowledged before the file system has it.
///
/// That is allowed while the free space, less the writes that are still pending, stays above a headroom for other hosts. Closer to the
/// quota or to a full disk, each write waits for the file system, which can then refuse it before it is acknowledged.
final class SpaceBudget: Sendable {
    private static let headroom: UInt64 = 64 << 20
    /// With this much credit, a remote mount does not wait for a new measurement.
    private static let ample: UInt64 = 1 << 30
    /// A measurement is repeated in the background at the first age, and waited for at the second.
    private static let (refreshAge, maximumAge) = (Duration.milliseconds(500), Duration.seconds(2))
    /// How long writes wait for a measurement before they go on with the last one.
    private static let timeout = Duration.seconds(2)

    private struct State {
        /// Bytes that may still be acknowledged early.
        var credit: UInt64 = 0
        /// Bytes acknowledged since the last measurement began.
        var spent: UInt64 = 0
        var measured: ContinuousClock.Instant?
        var measuring: (flight: Flight, since: ContinuousClock.Instant)?

        var age: Duration { measured.map { .now - $0 } ?? .seconds(Int32.max) }

        mutating func spend(_ bytes: UInt64) -> Bool {
            guard credit >= bytes else { return false }
            (credit, spent) = (credit - bytes, spent + bytes)
            return true
        }
    }

    private let calls: SessionCalls
    private let inodes: Inodes
    private let isFar: Bool
    private let state = Mutex(State())

    init(_ calls: SessionCalls, _ inodes: Inodes, isFar: Bool) { (self.calls, self.inodes, self.isFar) = (calls, inodes, isFar) }

    /// Call when a file is opened for writing, so that its first write does not wait.
    func prepare() { if state.withLock({ $0.age >= Self.refreshAge }) { measure() } }

    /// Returns false if the write has to wait for the file system.
    func admit(_ bytes: Int) async -> Bool {
        let bytes = UInt64(bytes)
        let (isAdmitted, isDue) = state.withLock { state in
            let age = state.age
            let isAdmitted = (age < Self.maximumAge || isFar && state.credit >= Self.ample) && state.spend(bytes)
            return (isAdmitted, age >= Self.refreshAge || !isAdmitted && state.spent > 0)
        }
        guard isDue else { return isAdmitted }
        let measuring = measure()
        if isAdmitted { return true }
        await measuring.flight.wait(atMost: measuring.since + Self.timeout - .now)
        return state.withLock { $0.spend(bytes) }
    }

    @discardableResult
    private func measure() -> (flight: Flight, since: ContinuousClock.Instant) {
        let (measuring, isNew) = state.withLock { state in
            if let measuring = state.measuring { return (measuring, false) }
            let measuring = (flight: Flight(), since: ContinuousClock.now)
            (state.measuring, state.spent) = (measuring, 0)
            return (measuring, true)
        }
        guard isNew else { return measuring }
        Task.detached { [self] in
            let pending = inodes.with { table in table.opens.written.reduce(0) { $0 + (table[$1]?.pending?.bytes ?? 0) } }
            var free: UInt64?
            if case .statistics(let statistics)? = try? await calls.ask(.statistics) { free = statistics.available }
            state.withLock { [free] state in
                if let free { state.credit = free - min(free, Self.headroom + pending + state.spent) }
                (state.measured, state.measuring) = (.now, nil)
            }
            measuring.flight.end()
        }
        return measuring
    }
}
