import Comparison
import Primitives
import Workloads

/// Reads the cluster's link counters at moments when replication has finished.
struct LinkMeter {
    /// Longer than a round trip between any two regions.
    private static let window = Duration.milliseconds(400)
    /// Heartbeats of an idle cluster stay below this many bytes per window.
    private static let idleBytes: UInt64 = 16 << 10

    let cluster: LiveCluster
    /// Whether a wait for idle links has timed out. Later waits are short.
    private(set) var wasBusy = false

    init(_ cluster: LiveCluster) { self.cluster = cluster }

    mutating func settled() async throws -> [LinkBytes] {
        let end = ContinuousClock.now + .seconds(wasBusy ? 3 : 30)
        var last = try await cluster.linkBytes()
        while true {
            try await Task.sleep(for: Self.window)
            let now = try await cluster.linkBytes()
            if Self.sent(from: last, to: now).reduce(0, { $0 + $1.bytes }) < Self.idleBytes { return now }
            guard ContinuousClock.now < end else {
                wasBusy = true
                return now
            }
            last = now
        }
    }

    /// A node that restarted counts from 0 again, so a link's count can fall.
    static func sent(from before: [LinkBytes], to after: [LinkBytes]) -> [LinkBytes] {
        after.map { link in
            let earlier = before.first { $0.from == link.from && $0.to == link.to }?.bytes ?? 0
            return LinkBytes(from: link.from, to: link.to, bytes: link.bytes - min(earlier, link.bytes))
        }
    }

    static func dollars(_ links: [LinkBytes], on map: RegionMap) -> Double {
        links.reduce(0) { $0 + Double($1.bytes) / 1e9 * (map.link(from: $1.from, to: $1.to)?.dollarsPerGigabyte ?? 0) }
    }
}
