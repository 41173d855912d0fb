import Comparison
import Primitives
import SettingsFiles
import StorageSimulation
import Testing

@testable import Simulation

@Suite struct TimelineTests {
    private static let a = RegionID("a")

    @Test func keepingItChangesNothing() {
        let map = try! SettingsLibrary.map("aws")
        let plain = Simulation.run(.swarm(map, seed: 11), seed: 11, storage: NodeStorage.maker())
        let kept = Simulation.run(.swarm(map, seed: 11), seed: 11, storage: NodeStorage.maker(), keepsTimeline: true)
        #expect(plain.traceHash == kept.traceHash && plain.timeline == nil)
        let timeline = kept.timeline!
        #expect(timeline.series.contains { $0.slices.contains { $0.done > 0 } })
        #expect(timeline.phases.map(\.text).prefix(3) == ["start", "create", "load"])
        #expect(timeline.traffic.allSatisfy { $0.bytes > 0 })
    }

    @Test func aGapIsWhereEverythingFails() {
        var timeline = RunTimeline()
        func second(_ time: Int64) -> Int64 { time * 1_000_000_000 }
        timeline.note(.nfs, Self.a, at: second(1), latency: second(1) / 2, isDone: true)
        // The client rested: no gap but what it waited itself.
        timeline.note(.nfs, Self.a, at: second(50), latency: second(2), isDone: true)
        #expect(timeline.series[0].longestGap == second(2) && timeline.series[0].gapBegan == second(48))
        // Somebody failed in between: all of it counts.
        timeline.note(.nfs, Self.a, at: second(55), latency: second(1), isDone: false)
        timeline.note(.nfs, Self.a, at: second(60), latency: second(1), isDone: true)
        #expect(timeline.series[0].longestGap == second(10) && timeline.series[0].gapBegan == second(50))
        #expect(timeline.series[0].slices[55].failed == 1 && timeline.series[0].slices[60].median == 1_000)
    }

    @Test func availabilityIsOfTimeNotOfAttempts() {
        var timeline = RunTimeline()
        func note(_ milliseconds: Int64, isDone: Bool) {
            timeline.note(.nfs, Self.a, at: milliseconds * 1_000_000, latency: 0, isDone: isDone)
        }
        // Ten seconds, of which all attempts succeed but one that is over soon.
        for tenth in 0...100 as ClosedRange<Int64> { note(tenth * 100, isDone: tenth != 50) }
        #expect(timeline.series[0].availability == 1)
        // One fails, and nothing succeeds for five seconds.
        note(12_000, isDone: false)
        note(15_000, isDone: true)
        #expect(abs(timeline.series[0].availability! - 10.0 / 15) < 1e-9)
        // And never again.
        note(20_000, isDone: false)
        timeline.close()
        #expect(abs(timeline.series[0].availability! - 0.5) < 1e-9 && timeline.series[0].longestGap == 5_000_000_000)
    }

    /// Clients whose whole region is down have no node that could refuse them: that is an outage all the same.
    @Test func aLostRegionIsSeen() throws {
        let text = try String(contentsOf: ScenarioTests.folder.appendingPathComponent("home-region-lost.yaml"), encoding: .utf8)
        let root = try SettingsFile.parse(text, name: "home-region-lost.yaml")
        var scenario = try Scenario(settings: root, map: try SettingsLibrary.map("aws"))
        // Those need a time line of their own.
        scenario.expectations.gaps = []
        let plain = Simulation.run(scenario, seed: 1, storage: NodeStorage.maker())
        let kept = Simulation.run(scenario, seed: 1, storage: NodeStorage.maker(), keepsTimeline: true)
        #expect(plain.traceHash == kept.traceHash && plain.timeline == nil)
        for kind in RunTimeline.Kind.allCases {
            let series = try #require(kept.timeline?.series.first { $0.kind == kind && $0.region == RegionID("us-east-1") })
            // It is down for 25 s of some 60.
            #expect(series.longestGap > 24_000_000_000, "\(kind): \(series.longestGap)")
            #expect(series.availability ?? 1 < 0.85 && series.availability ?? 0 > 0.2, "\(kind): \(series.availability ?? -1)")
        }
    }

    /// Where nothing fails, clients far from the primary region are slow, and others remove what they read: that is no outage.
    @Test(arguments: [("steady-3", 30), ("steady-12", 15)])
    func nothingFailsWhereNothingDoes(name: String, seconds: Int) throws {
        let map = try SettingsLibrary.map("aws")
        let scenario = try Scenario(settings: SettingsLibrary.scenario(name), map: map).shortened(to: seconds)
        let result = Simulation.run(scenario, seed: 1, storage: NodeStorage.maker(), keepsTimeline: true)
        let series = try #require(result.timeline?.series)
        #expect(series.contains { $0.kind == .nfs && $0.region == RegionID("ap-northeast-1") })
        for one in series {
            #expect(one.availability == 1, "\(one.kind) from \(one.region): \(one.longestGap) ns")
            #expect(one.slices.allSatisfy { $0.failed == 0 }, "\(one.kind) from \(one.region)")
        }
        // That all is mended in the end is none.
        #expect(result.statistics.faults == 0 && result.timeline?.faults.isEmpty == true)
    }

    @Test func anOutageIsLongerThanAJobOnTheMap() throws {
        func outage(_ regions: [String]) throws -> Int64 {
            let machines = regions.map { WorldOptions.Machines(region: RegionID($0), count: 1) }
            return RunTimeline(WorldOptions(map: try SettingsLibrary.map("aws"), machines: machines)).outage
        }
        // 69.5 and 256.5 ms there and back.
        #expect(try outage(["us-east-1"]) == 1_000_000_000 && outage(["us-east-1", "eu-west-1"]) == 1_000_000_000)
        #expect(try outage(["sa-east-1", "us-east-1", "ap-northeast-1"]) == 2_565_000_000)
    }

    @Test func faultsBeyondTheLimitAreCounted() {
        var timeline = RunTimeline()
        for time in 0..<500 as Range<Int64> { timeline.mark(fault: "fault \(time)", at: time) }
        #expect(timeline.faults.count == RunTimeline.markLimit && timeline.faults.count + timeline.moreFaults == 500)
    }

    @Test func slicesAreBounded() {
        var timeline = RunTimeline()
        for time in 0..<10_000 as Range<Int64> {
            timeline.note(.volume, Self.a, at: time * 1_000_000_000, latency: 1_000_000, isDone: true)
        }
        #expect(timeline.series[0].slices.count <= RunTimeline.sliceLimit)
        #expect(timeline.series[0].slices.reduce(0) { $0 + $1.done } == 10_000)
        #expect(timeline.series[0].slices.allSatisfy { $0.latencies.count <= 64 })
    }
}
