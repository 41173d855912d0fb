import Foundation
import Reports
import Testing

/// Sweeps by client region.
@Suite struct SweepReportTests {
    /// NFS takes 2 ms plus the region's round trip, and the volume 9 ms everywhere. At 150 ms the map is the fixture's.
    private func swept(_ times: [Double]) -> ComparisonReport {
        let reports = times.map { far in
            var report = ReportFixture.report(
                [
                    .init(operation: "stat", kind: "nfs", medians: ReportFixture.distances.map { 2 + $0 * far / 150 }),
                    .init(operation: "stat", kind: "volume", medians: [9, 9, 9]),
                ], mix: [("stat", 10)])
            for index in report.map.links.indices { report.map.links[index].rttMs *= far / 150 }
            return report
        }
        var report = reports[0]
        let points = times.map { Sweep.Point(label: "\(Int($0))ms", value: $0) }
        report.sweep = Sweep(parameter: "rtt", meaning: "time", unit: .milliseconds, points: points, reports: reports)
        return report
    }

    @Test(arguments: [[3.0, 30, 150], [150, 3, 30]]) func eachRegionHasItsOwnCrossover(times: [Double]) throws {
        let report = swept(times)
        let curves = try #require(report.sweep?.regionCurves)
        #expect(curves.map(\.region) == ReportFixture.regions)
        #expect(curves.map { $0.crossovers.map(\.at) } == [[], [15], [7]])
        #expect(curves.flatMap(\.crossovers).allSatisfy { $0.rttMs == 7 && $0.faster == "volume" && $0.after == "3ms" })
        for text in [TerminalReport(report).summary(reportPath: "r"), MarkdownReport(report).text(), HTMLReport(report).text()] {
            for phrase in ["NFS at every point", "eu-west-1 (1.40–70.0 ms RTT)", "volume above 15.0 ms (own RTT 7.00 ms)"] {
                #expect(text.contains(phrase), "\(phrase)")
            }
        }
        #expect(try ComparisonReport(json: report.json()) == report)
    }

    @Test func evenResultsAreNoCrossover() {
        #expect(swept([3, 7.5]).sweep?.regionCurves?.flatMap(\.crossovers) == [])
    }

    @Test func pointsArePlacedByValue() {
        let page = HTMLReport(swept([10, 20, 50])).text()
        let lines = page.components(separatedBy: "non-scaling-stroke").dropFirst()
        #expect(lines.count == 3 && lines.allSatisfy { $0.prefix(150).contains(" 280.0,") })
        #expect(WriterTests.unbalanced(page) == [])
    }

    @Test func readsAreScaledAgainstWrites() throws {
        // The fixture has 10 reads and 11 writes, so 2.2 reads per write add 14.2 reads.
        let report = ReportFixture.usual
        let before = try #require(report.verdict.passes.first { $0.region == "eu-west-1" })
        let after = try #require(report.withReadsPerWrite(2.2).verdict.passes.first { $0.region == "eu-west-1" })
        #expect(abs(after.nfsMs - before.nfsMs - 14.2 * 142) < 0.01 && abs(after.volumeMs - before.volumeMs - 14.2 * 1.1) < 0.01)
    }
}
