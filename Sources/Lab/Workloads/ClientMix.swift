package import Primitives

/// How many clients there are in which region, and how much each of them commits at a time.
package struct ClientMix: Hashable, Sendable {
    package struct Entry: Hashable, Sendable {
        package var region: RegionID
        package var count: Int
        package init(region: RegionID, count: Int) {
            self.region = region
            self.count = count
        }
    }
    package var entries: [Entry]
    /// Bytes of the file that a client writes and commits.
    package var writeBytes: UInt64
    package static let writeBytesRange: ClosedRange<UInt64> = 1...(16 << 20)

    package init(_ entries: [Entry], writeBytes: UInt64 = 4_096) {
        self.entries = entries
        self.writeBytes = writeBytes
    }

    package var total: Int { entries.reduce(0) { $0 + $1.count } }

    package func count(in region: RegionID) -> Int { entries.first { $0.region == region }?.count ?? 0 }

    /// The mean over all clients of something by region.
    package func mean(_ value: (RegionID) -> Double) -> Double {
        total == 0 ? 0 : entries.reduce(0) { $0 + Double($1.count) * value($1.region) } / Double(total)
    }

    /// The same shares with `limit` clients or fewer, but at least one in each region. What wrote twice as much still does.
    package func scaled(to limit: Int) -> ClientMix {
        guard total > limit else { return self }
        var copy = self
        for place in entries.indices { copy.entries[place].count = max(1, entries[place].count * limit / total) }
        return copy
    }
}
