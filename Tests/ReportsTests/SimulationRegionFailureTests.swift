import Foundation
import Reports
import Testing

/// `simulation.html` never reports clients inside a failed region together with those outside.
@Suite struct SimulationRegionFailureTests {
    private func find(late: [Int] = [], _ changes: [(at: Double, change: SimulationRegionFailures.Change)]) -> [String] {
        SimulationRegionFailures.find(nodes: ["a", "a", "b", "c"], late: late, changes: changes, end: 60).map {
            "\($0.region) \($0.cause.rawValue) \(Int($0.began))-\(Int($0.ended))"
        }
    }

    @Test func aRegionIsDownOnlyWhileAllItsNodesAre() {
        #expect(find([(10, .stop(0))]).isEmpty)
        #expect(find([(10, .stop(0)), (30, .start(0)), (20, .stop(1))]) == ["a down 20-30"])
        #expect(find([(10, .pause(2)), (15, .heal), (20, .resume(2)), (50, .stop(3))]) == ["b down 10-20", "c down 50-60"])
        #expect(find([(10, .stop(2)), (10, .start(2)), (70, .stop(3))]).isEmpty)
    }

    @Test func onlyTheMinorityOfAPartitionHasFailed() {
        #expect(find([(10, .cut(from: [0, 1], to: [2, 3])), (20, .heal)]) == ["a partitioned 10-20"])
        #expect(find([(10, .cut(from: [0], to: [1, 2, 3]))]).isEmpty)
        #expect(find([(10, .cut(from: [2], to: [3]))]).isEmpty)
        #expect(
            find([(10, .cut(from: [3], to: [0, 1, 2])), (20, .uncut(from: [3], to: [0, 1, 2])), (15, .stop(3)), (30, .start(3))])
                == ["c partitioned 10-15", "c down 15-30"])
    }

    @Test func aRegionThatHasNotJoinedHasNotFailed() {
        #expect(find(late: [1, 3], [(10, .stop(0)), (20, .start(1)), (30, .start(3))]) == ["a down 10-20"])
    }

    private func page(volumeGapInside: Double = 25, failure: SimulationSummary.RegionFailure.Cause?) -> String {
        let gaps: [(String, String, Double)] = [
            ("nfs", "home", 26), ("nfs", "far", 31), ("volume", "home", volumeGapInside), ("volume", "far", 0.2), ("commit", "home", 33),
            ("commit", "far", 0.9),
        ]
        var run = SimulationSummary(
            title: "A run", scenario: "small", version: "atoll", command: "atoll simulate small", seed: 1, traceHash: "0", simulated: 60,
            events: 1, failedOperations: 0, map: ReportFixture.report([], mix: []).map, sliceSeconds: 1,
            series: gaps.map { .init(kind: $0.0, region: $0.1, slices: [], longestGap: $0.2, gapBegan: 15, availability: nil) },
            phases: [], faults: [], links: [], checks: [], seeds: [])
        if let failure { run.regionFailures = [.init(region: "home", cause: failure, began: 15, ended: 40)] }
        return SimulationPage(run).text()
    }

    @Test func headlineFiguresSeparateTheClients() {
        let page = page(failure: .down)
        #expect(page.contains("home was down for 25.0 s."))
        #expect(page.contains("outside the failed region, NFS was unavailable for up to 31.0 s; the volume was available throughout."))
        #expect(page.contains("inside the failed region, NFS was unavailable for up to 26.0 s; the volume was unavailable for up to 33.0"))
        #expect(page.contains("outside the failed region</th><td class=\"bad\">31.0 s</td><td>200 ms</td><td>900 ms</td>"))
    }

    @Test func aPartitionedRegionThatOnlyLosesCommitsSaysSo() {
        let page = page(volumeGapInside: 0.1, failure: .partitioned)
        #expect(page.contains("the volume served reads and staged writes, but commits were unavailable for up to 33.0 s."))
    }

    @Test func withoutARegionFailureThereIsOneGroup() {
        let page = page(failure: nil)
        #expect(page.contains("For clients in all regions, NFS was unavailable for up to 31.0 s") && !page.contains("the failed region"))
    }
}
