internal import Foundation
package import Reports
internal import Workloads

/// Who writes and reads how much in a month. Each writing region has its own data, which each of its writes replaces. A read takes the
/// same share of every writer's newest data.
package struct MonthlyLoad: Sendable {
    static let hoursPerMonth = 720.0
    private static let hoursPerPeriod: [String: Double] = ["hour": 1, "day": 24, "week": 168, "month": hoursPerMonth]
    /// Below 1 MB, metadata and inline content would matter. The bill counts neither.
    private static let sizes: ClosedRange<UInt64> = 1_000_000...1_000_000_000_000_000
    /// Every pair of a writer and a reader is simulated.
    private static let (writersMax, readersMax) = (4, 12)

    package let writes: [Bill.Load]
    package private(set) var reads: [Bill.Load] = []

    /// `writes` is `REGION=[COUNTx]SIZE/PERIOD,…`, and `reads` is `REGION=COUNT[xSIZE]/PERIOD,…`.
    package init(writes: String, reads: String?) throws(ComparisonError) {
        self.writes = try Self.parse(writes, option: "--writes", limit: Self.writersMax, wholeSize: nil)
        if let reads { self.reads = try Self.parse(reads, option: "--reads", limit: Self.readersMax, wholeSize: UInt64(dataBytes)) }
    }

    /// The size of the newest data.
    var dataBytes: Double { writes.reduce(0) { $0 + Double($1.bytes) } }
    var writtenBytes: Double { writes.reduce(0) { $0 + $1.volume } }
    var readCount: Double { reads.reduce(0) { $0 + $1.perMonth } }

    /// The region that writes the most bytes, or the first of several.
    package var mainWriter: String { writes.reduce(writes[0]) { $1.volume > $0.volume ? $1 : $0 }.region }

    /// Each region once, writers first.
    package var regions: [String] {
        writes.map(\.region) + reads.map(\.region).filter { region in !writes.contains { $0.region == region } }
    }

    /// The bytes of one read that belong to one writer's data.
    func part(of read: Bill.Load, from write: Bill.Load) -> Double { Double(read.bytes) / dataBytes * Double(write.bytes) }

    /// The bytes of a writer's data that a region reads for the first time in a month.
    func newBytes(of read: Bill.Load, from write: Bill.Load) -> Double { min(write.volume, read.perMonth * part(of: read, from: write)) }

    /// The same load with another number of reads, divided among the regions in the same proportions.
    func withReadCount(_ count: Double) -> MonthlyLoad {
        var copy = self
        for index in reads.indices { copy.reads[index].perMonth *= count / readCount }
        return copy
    }

    /// `wholeSize` is nil for writes, where a lone amount is a size. For reads it is a count.
    private static func parse(_ text: String, option: String, limit: Int, wholeSize: UInt64?) throws(ComparisonError) -> [Bill.Load] {
        func split(_ text: String, _ separator: Character) -> [String] {
            text.split(separator: separator, omittingEmptySubsequences: false).map { $0.trimmingCharacters(in: .whitespaces) }
        }
        let form =
            wholeSize == nil
            ? "REGION=[COUNTx]SIZE/PERIOD, such as us-east-1=20GB/day" : "REGION=COUNT[xSIZE]/PERIOD, such as eu-west-1=100/day"
        var loads: [Bill.Load] = []
        for entry in split(text, ",") {
            func invalid(_ reason: String) -> ComparisonError { ComparisonError("\(option) \(entry): \(reason)") }
            let sides = split(entry, "=")
            let rate = split(sides[sides.count - 1], "/")
            let amount = split(rate[0], "x")
            guard sides.count == 2, rate.count == 2, amount.count <= 2 else { throw invalid("expected \(form)") }
            guard let hours = hoursPerPeriod[rate[1]] else { throw invalid("unknown period '\(rate[1])'; use hour, day, week or month") }
            let hasCount = amount.count == 2 || wholeSize != nil
            guard let count = hasCount ? Double(amount[0]) : 1, (0.01...1e6).contains(count) else {
                throw invalid("the count must be 0.01 to 1000000; expected \(form)")
            }
            guard let bytes = amount.count == 1 && hasCount ? wholeSize : ByteSize.parse(amount[amount.count - 1]),
                bytes == wholeSize || sizes.contains(bytes)
            else { throw invalid("the size must be 1MB to 1000TB, such as 20GB or 512MiB; for small commits, use --advise") }
            if let wholeSize, bytes > wholeSize {
                throw invalid("a read cannot exceed the \(Bill.size(Double(wholeSize))) that --writes gives; read less or write more")
            }
            guard !loads.contains(where: { $0.region == sides[0] }) else { throw invalid("duplicate region; name each region once") }
            loads.append(Bill.Load(region: sides[0], bytes: bytes, perMonth: count * hoursPerMonth / hours))
        }
        guard loads.count <= limit else { throw ComparisonError("\(option): \(loads.count) regions are too many; give at most \(limit)") }
        return loads
    }
}

extension Bill.Load {
    /// Bytes a month.
    var volume: Double { Double(bytes) * perMonth }
}
