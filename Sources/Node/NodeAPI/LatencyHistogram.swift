import Primitives
import Synchronization

/// A Prometheus histogram of durations. Recording takes two relaxed atomic additions and no lock.
package final class LatencyHistogram: Sendable {
    private final class Counter: Sendable { let value = Atomic<UInt64>(0) }

    /// Inclusive upper bounds: from an answer out of memory, over wide-area round trips, to the default deadline.
    private static let boundsMicroseconds: [UInt64] = [
        100, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000, 5_000_000, 10_000_000,
        30_000_000,
    ]

    /// One for each bound, and one for longer durations. Not cumulative.
    private let buckets: [Counter]
    private let sumNanoseconds = Atomic<UInt64>(0)

    package init() { buckets = (0...Self.boundsMicroseconds.count).map { _ in Counter() } }

    package func record(_ duration: Duration) {
        let nanoseconds = UInt64(clamping: duration.inNanoseconds)
        let bucket = Self.boundsMicroseconds.firstIndex { nanoseconds <= $0 * 1_000 } ?? Self.boundsMicroseconds.count
        buckets[bucket].value.wrappingAdd(1, ordering: .relaxed)
        sumNanoseconds.wrappingAdd(nanoseconds, ordering: .relaxed)
    }

    /// Empty until a duration has been recorded. The count is derived from the buckets, so the two agree while other threads record.
    package func metrics(name: String, help: String, labels: [(String, String)]) -> [NodeStatus.Metric] {
        let counts: [UInt64] = buckets.map { $0.value.load(ordering: .relaxed) }
        guard counts.contains(where: { $0 > 0 }) else { return [] }
        func series(_ suffix: String, _ value: Double, _ more: [(String, String)] = []) -> NodeStatus.Metric {
            NodeStatus.Metric(name: name, help: help, kind: .histogram, labels: labels + more, value: value, suffix: suffix)
        }
        let bounds: [String] = Self.boundsMicroseconds.map { "\(Double($0) / 1e6)" } + ["+Inf"]
        var out: [NodeStatus.Metric] = []
        var total: UInt64 = 0
        for (bound, count) in zip(bounds, counts) {
            total += count
            out.append(series("_bucket", Double(total), [("le", bound)]))
        }
        out.append(series("_sum", Double(sumNanoseconds.load(ordering: .relaxed)) / 1e9))
        out.append(series("_count", Double(total)))
        return out
    }
}
