import ArgumentParser
import FUSEMount
import Foundation

/// `atoll mount stats`: a line a second of what programs ask of a mount, and what that costs.
struct MountStats: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mount stats", abstract: "Show a mount's request rates, latencies and waits.",
        discussion: """
            Prints one line per interval until Ctrl-C. With --total, prints one line per request type since mounting, including the \
            number of requests sent to a node. Requests that the kernel serves from its cache are not counted.

            "far" counts waits for another region. "hits" are reads that fetched no remote chunk. With --cache-size, "from disk" is the \
            share of chunk reads served by the local disk cache.
            """)

    @Option(help: ArgumentHelp("Reporting interval (default 1).", valueName: "seconds"))
    var every = 1.0
    @Option(help: ArgumentHelp("Exit after this many lines.", valueName: "lines"))
    var count: Int?
    @Flag(help: "Print totals since mounting, by request type.")
    var total = false
    @Flag(help: "With --total: print JSON.")
    var json = false
    @Argument(help: ArgumentHelp("Mount point, or a file in the mount.", valueName: "mountpoint"))
    var mountPoint: String

    func validate() throws {
        guard (0.1...3_600).contains(every) else { throw ValidationError("--every takes 0.1 to 3600 seconds") }
        guard (count ?? 1) >= 1 else { throw ValidationError("--count takes 1 or more") }
        guard total || !json else { throw ValidationError("--json requires --total") }
    }

    func run() async throws {
        var before = try look()
        if total { return try showTotal(before) }
        var shown = 0
        var at = ContinuousClock.now
        while shown < count ?? .max {
            try await Task.sleep(for: .seconds(every))
            let (after, now) = (try look(), ContinuousClock.now)
            let cells = Self.cells(before, after, seconds: (now - at) / .seconds(1))
            if shown % 20 == 0 { Terminal.line(Self.line(Array(Self.titles.prefix(cells.count)))) }
            Terminal.line(Self.line(cells))
            (before, at) = (after, now)
            shown += 1
        }
    }

    private func look() throws -> MountStatistics {
        try MountTold.read(.statistics, mountPoint, "mount stats", as: MountStatistics.self)
    }

    private static let titles = [
        "requests/s", "median", "99 %", "read/s", "written/s", "hits", "far", "wide area/s", "failed", "repeated", "in flight", "from disk",
    ]

    private static func line(_ cells: [String]) -> String {
        zip(cells, titles).map { cell, title in
            let width = max(title.count, 10)
            return String(repeating: " ", count: max(0, width - cell.count)) + cell
        }.joined(separator: "  ")
    }

    private static func cells(_ before: MountStatistics, _ after: MountStatistics, seconds: Double) -> [String] {
        let all = after.all - before.all
        let reads = after.of(.read) - before.of(.read)
        let writes = after.of(.write) - before.of(.write)
        func rate(_ bytes: UInt64) -> String { Show.bytes(UInt64(Double(bytes) / seconds)) }
        return [
            Show.figure(Double(all.requests) / seconds), milliseconds(all.latency(0.5)), milliseconds(all.latency(0.99)), rate(reads.bytes),
            rate(writes.bytes), hits(reads), "\(all.roundTrips)", rate(all.wideAreaBytes), "\(all.failures)", "\(all.repeats)",
            "\(after.underWay)",
        ] + fromDisk(before.chunks, after.chunks)
    }

    /// No column where nothing is kept there.
    private static func fromDisk(_ before: ChunkStatistics?, _ after: ChunkStatistics?) -> [String] {
        guard let after else { return [] }
        let found = after.foundBytes - min(after.foundBytes, before?.foundBytes ?? 0)
        let fetched = after.fetchedBytes - min(after.fetchedBytes, before?.fetchedBytes ?? 0)
        return [found + fetched > 0 ? String(format: "%.0f %%", 100 * Double(found) / Double(found + fetched)) : "-"]
    }

    private static func milliseconds(_ value: Double?) -> String { value.map { Show.figure($0) + " ms" } ?? "-" }

    private static func hits(_ reads: RequestTotals) -> String {
        guard reads.requests > 0 else { return "-" }
        return String(format: "%.0f %%", 100 * Double(reads.requests - min(reads.fetching, reads.requests)) / Double(reads.requests))
    }

    private func showTotal(_ told: MountStatistics) throws {
        if json {
            let encoder = JSONEncoder()
            encoder.outputFormatting = [.sortedKeys, .prettyPrinted, .withoutEscapingSlashes]
            return Terminal.line(String(decoding: try encoder.encode(told), as: UTF8.self))
        }
        var table = Table(
            "REQUEST", ">COUNT", ">FAILED", ">MEDIAN", ">99 %", ">BYTES", ">ASKED", ">HITS", ">FAR", ">WIDE AREA", ">REPEATED")
        for (name, totals) in told.requests.sorted(by: { ($1.value.microseconds, $0.key) < ($0.value.microseconds, $1.key) }) {
            table.add(
                name, "\(totals.requests)", "\(totals.failures)", Self.milliseconds(totals.latency(0.5)),
                Self.milliseconds(totals.latency(0.99)), Show.bytes(totals.bytes), "\(totals.operations)",
                name == RequestName.read.rawValue ? Self.hits(totals) : "-", "\(totals.roundTrips)", Show.bytes(totals.wideAreaBytes),
                "\(totals.repeats)")
        }
        table.show()
        guard let chunks = told.chunks else { return }
        let (found, fetched) = (Show.bytes(chunks.foundBytes), Show.bytes(chunks.fetchedBytes))
        Terminal.line(
            Terminal.escaped("\(chunks.directory), at most \(Show.bytes(chunks.limit)): \(chunks.found) chunk hits (\(found)), ")
                + "\(chunks.fetched) misses (\(fetched)); \(chunks.notKept) not cached, \(chunks.damaged) corrupt")
    }
}
