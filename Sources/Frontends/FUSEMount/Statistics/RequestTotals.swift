import FileAPI
import Foundation
import Primitives

/// Sums over requests; the difference of two is what happened between them.
package struct RequestTotals: Codable, Sendable {
    package var requests: UInt64 = 0
    package var failures: UInt64 = 0
    package var microseconds: UInt64 = 0
    /// Of content that was read or written.
    package var bytes: UInt64 = 0
    /// What was asked of nodes for them, and answered.
    package var operations: UInt64 = 0
    /// Sequential waits for another region, and the bytes that crossed regions.
    package var roundTrips: UInt64 = 0
    package var wideAreaBytes: UInt64 = 0
    /// The duration of the requests that waited for another region.
    package var wideAreaMicroseconds: UInt64 = 0
    /// Requests that needed chunks which the node did not have, and the chunks.
    package var fetching: UInt64 = 0
    package var chunksFromRegion: UInt64 = 0
    package var chunksFromAfar: UInt64 = 0
    /// Times that something was asked again, for a node or a region was away.
    package var repeats: UInt64 = 0
    /// How many took how long, by the index of `bucket`.
    package var latencies: [Int: UInt64] = [:]

    package init() {}

    /// Counts one request. It runs twice for each, so it does not allocate.
    mutating func add(_ took: Duration, _ error: Int32, _ trace: RequestTrace.Counts) {
        let (cost, spent) = (trace.cost, UInt64(max(0, took.inNanoseconds / 1_000)))
        requests &+= 1
        if error != 0 { failures &+= 1 }
        microseconds &+= spent
        bytes &+= trace.bytes
        operations &+= UInt64(trace.operations)
        roundTrips &+= UInt64(cost.wideAreaRoundTrips)
        wideAreaBytes &+= cost.wideAreaBytes
        if cost.wideAreaRoundTrips > 0 || cost.chunksFromAfar > 0 { wideAreaMicroseconds &+= spent }
        if cost.chunksFromRegion + cost.chunksFromAfar > 0 { fetching &+= 1 }
        chunksFromRegion &+= UInt64(cost.chunksFromRegion)
        chunksFromAfar &+= UInt64(cost.chunksFromAfar)
        repeats &+= UInt64(trace.repeats)
        latencies[Self.bucket(spent), default: 0] &+= 1
    }

    /// Four to each doubling, so that what is told of a latency is at most a fifth off.
    static func bucket(_ microseconds: UInt64) -> Int { microseconds < 1 ? 0 : Int((log2(Double(microseconds)) * 4).rounded()) + 1 }
    static func milliseconds(_ bucket: Int) -> Double { bucket == 0 ? 0 : exp2(Double(bucket - 1) / 4) / 1_000 }

    /// The latency (ms) that `share` of the requests did not exceed; nil of none.
    package func latency(_ share: Double) -> Double? {
        var left = Double(latencies.values.reduce(0, +)) * share
        let filled = latencies.filter { $0.value > 0 }.sorted { $0.key < $1.key }
        for (bucket, count) in filled {
            left -= Double(count)
            if left <= 0 { return Self.milliseconds(bucket) }
        }
        return filled.last.map { Self.milliseconds($0.key) }
    }

    package static func += (sum: inout RequestTotals, other: RequestTotals) {
        sum.requests &+= other.requests
        sum.failures &+= other.failures
        sum.microseconds &+= other.microseconds
        sum.bytes &+= other.bytes
        sum.operations &+= other.operations
        sum.roundTrips &+= other.roundTrips
        sum.wideAreaBytes &+= other.wideAreaBytes
        sum.wideAreaMicroseconds &+= other.wideAreaMicroseconds
        sum.fetching &+= other.fetching
        sum.chunksFromRegion &+= other.chunksFromRegion
        sum.chunksFromAfar &+= other.chunksFromAfar
        sum.repeats &+= other.repeats
        for (bucket, count) in other.latencies { sum.latencies[bucket, default: 0] &+= count }
    }

    /// What was added since `earlier`; none where counting began anew.
    package static func - (later: RequestTotals, earlier: RequestTotals) -> RequestTotals {
        guard later.requests >= earlier.requests else { return later }
        var result = later
        for field in fields {
            let (after, before) = (later[keyPath: field], earlier[keyPath: field])
            result[keyPath: field] = after >= before ? after - before : 0
        }
        result.wideAreaMicroseconds = later.wideAreaMicroseconds - min(later.wideAreaMicroseconds, earlier.wideAreaMicroseconds)
        for (bucket, count) in earlier.latencies { result.latencies[bucket] = max(later.latencies[bucket] ?? 0, count) - count }
        return result
    }

    private static var fields: [WritableKeyPath<RequestTotals, UInt64>] {
        [
            \.requests, \.failures, \.microseconds, \.bytes, \.operations, \.roundTrips, \.wideAreaBytes, \.fetching, \.chunksFromRegion,
            \.chunksFromAfar,
            \.repeats,
        ]
    }
}
