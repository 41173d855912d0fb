import Console
package import FUSEMount
import Foundation

/// Prints the output of `atoll mount stats`.
package enum MountStatisticsText {
    /// Prints one line of rates between two samples that are `seconds` apart.
    package static func showInterval(_ before: MountStatistics, _ after: MountStatistics, seconds: Double, withTitles: Bool) {
        let cells = cells(before, after, seconds: seconds)
        if withTitles, let passthrough = after.passthrough { show(passthrough) }
        if withTitles { Terminal.line(line(Array(titles.prefix(cells.count)))) }
        Terminal.line(line(cells))
    }

    private static func show(_ passthrough: PassthroughStatistics) {
        if let obstacle = passthrough.obstacle { return Terminal.line("Passthrough is off: \(Terminal.escaped(obstacle))") }
        let (fetched, reused) = (Show.bytes(passthrough.fetchedBytes), Show.bytes(passthrough.reusedBytes))
        Terminal.line(
            "Passthrough is on: \(passthrough.opens) opens, whose reads are not counted; \(passthrough.cached) files cached "
                + "(\(fetched) fetched, \(reused) reused), \(passthrough.notCached) not cached, \(passthrough.damaged) corrupt")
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

    package static func showTotal(_ told: MountStatistics) {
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
        if let passthrough = told.passthrough { show(passthrough) }
        guard let chunks = told.chunks else { return }
        let (found, fetched) = (Show.bytes(chunks.foundBytes), Show.bytes(chunks.fetchedBytes))
        Terminal.line(
            Terminal.escaped("\(chunks.directory), at most \(Show.bytes(chunks.limit)): \(chunks.found) chunk hits (\(found)), ")
                + "\(chunks.fetched) misses (\(fetched)); \(chunks.notKept) not cached, \(chunks.damaged) corrupt")
    }
}
