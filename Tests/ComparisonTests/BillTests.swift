import Primitives
import Reports
import Testing
import Workloads

@testable import Comparison

/// Bills on the map of `AdviceTests`: five regions on a line, where a GB from `a` or `e` costs $0.10 and any other $0.02.
@Suite struct BillTests {
    private static func world(_ regions: [String], nodes: Int = 1) throws -> SimulatedWorld.Options {
        var world = SimulatedWorld.Options(map: try AdviceTests.map.restricted(to: regions), seed: 1, costs: .standard, version: "test")
        for region in regions { world.nodesPerRegion[RegionID(region)] = nodes }
        world.modelsMounts = true
        return world
    }

    private func cost(_ kind: Bill.Kind, _ writes: String, _ reads: String, in regions: [String] = ["b", "c", "d"], nodes: Int = 1) throws
        -> Bill.Cost
    {
        let load = try MonthlyLoad(writes: writes, reads: reads)
        let run = BillRun(load, world: try Self.world(regions, nodes: nodes))
        return run.cost(try #require(run.layout(kind, for: load)), load)
    }

    private func gigabytes(_ cost: Bill.Cost) -> [String] { cost.traffic.map { "\($0.from)\($0.to) \(Int($0.bytes / 1e9))" } }

    private func report(_ writes: String, _ reads: String?, in regions: [String] = ["b", "c", "d"]) async throws -> ComparisonReport {
        let world = try Self.world(regions)
        var options = ComparisonOptions(workloads: [], map: world.map, primary: RegionID("b"), nonce: 1)
        options.command = "atoll compare --map <line>"
        return try await BillRun(MonthlyLoad(writes: writes, reads: reads), world: world).report(describedBy: options) { _ in }
    }

    @Test func countsTheBytesOfEachLayout() throws {
        let (writes, reads) = ("b=10GB/day", "c=5/day,d=2/month")
        // The primary region is that of the main reader.
        let nfs = try cost(.nfs, writes, reads)
        #expect(gigabytes(nfs) == ["bc 300", "cd 20"] && nfs.storedBytes == 10e9 && abs(nfs.totalUsd - 7.2) < 1e-9)
        let replicated = try cost(.replicated, writes, reads)
        #expect(gigabytes(replicated) == ["bc 300", "bd 300"] && replicated.storedBytes == 60e9 && replicated.cacheBytes == 0)
        let onDemand = try cost(.onDemand, writes, reads)
        #expect(gigabytes(onDemand) == ["bc 300", "bd 20"] && onDemand.storedBytes == 20e9 && onDemand.cacheBytes == (160e9 / 7).rounded())
    }

    @Test func moreNodesAddCopiesButNoTraffic() throws {
        let replicated = try cost(.replicated, "b=10GB/day", "c=1/day", nodes: 4)
        #expect(replicated.storedBytes == 120e9 && replicated.trafficBytes == 600e9)
        #expect(try cost(.nfs, "b=10GB/day", "c=1/day", nodes: 4).storedBytes == 30e9)
    }

    @Test func onDemandRegionFetchesFromTheNearestCopy() throws {
        let bill = try cost(.onDemand, "a=10GB/day,b=30GB/month", "e=10x4GB/month", in: ["a", "b", "c", "e"])
        #expect(gigabytes(bill) == ["ab 300", "ac 300", "ba 30", "bc 30", "ce 40"])
    }

    @Test func frequentWritesOutpaceGarbageCollection() throws {
        #expect(try cost(.nfs, "b=60x1GB/hour", "b=1/day").storedBytes == 40e9)
    }

    /// The replicated volume costs $16.80. The network file system in `b` costs $0.80, and $0.20 a read. In `c` it costs $6.80, and
    /// $0.10 a read.
    @Test func breakEvenUsesTheBestPrimaryForEachNumberOfReads() throws {
        let run = BillRun(try MonthlyLoad(writes: "b=10GB/day", reads: "c=1/day,d=1/day"), world: try Self.world(["b", "c", "d"]))
        #expect(run.breakEven.first == Bill.BreakEven(layout: .replicated, against: .nfs, readsPerMonth: 100))
        #expect(run.breakEven.last == Bill.BreakEven(layout: .replicated, against: .onDemand, readsPerMonth: nil))
    }

    @Test func recommendationFollowsTheLoad() async throws {
        let busy = try await report("b=2MB/day", "c=9/day,d=9/day")
        let bill = try #require(busy.bill)
        #expect(bill.recommended == .replicated && bill.layouts.map(\.survivesRegionLoss) == [false, true, false])
        let fetched = try #require(bill[.onDemand]?.waiting.reads.last)
        #expect(fetched.firstMs > fetched.laterMs + 20, "only the first read waits for the round trip of 20 ms")
        #expect(try await report("b=2MB/day", nil).bill?.recommended == .nfs)
        #expect(try ComparisonReport(json: busy.json()) == busy)
        for page in [TerminalReport(busy).summary(reportPath: "out"), MarkdownReport(busy).text(), HTMLReport(busy).text()] {
            #expect(page.contains("atoll volume create NAME --home b --replicate-to b,c,d --keep-versions 2"))
            #expect(page.contains("atoll compare --map") && !page.contains("workload"))
        }
        #expect(HTMLReport(busy).text().contains("--map &lt;line&gt;"))
    }

    @Test(arguments: [Bill.Kind.nfs, .onDemand])
    func extrapolationMatchesAFullSimulation(kind: Bill.Kind) async throws {
        let (load, world) = (try MonthlyLoad(writes: "b=192MiB/day", reads: "d=1/day"), try Self.world(["b", "d"]))
        var run = BillRun(load, world: world)
        run.primary = "b"
        let layout = try #require(run.layout(kind, for: load))
        var hours: [Double] = []
        for sample: UInt64 in [64 << 20, 192 << 20] {
            var times = try await BillTimes(layout, load: load, world: world, sampleBytes: sample)
            hours.append(try await times.waiting().hours)
        }
        #expect(abs(hours[0] / hours[1] - 1) < 0.1, "\(hours)")
    }

    @Test func localReadsTakeTheSameTimeAtAnySize() async throws {
        let (load, world) = (try MonthlyLoad(writes: "b=2TB/day", reads: "a=1/day,d=1/day"), try Self.world(["b", "a", "d"]))
        var times = try await BillTimes(try #require(BillRun(load, world: world).layout(.replicated, for: load)), load: load, world: world)
        let all = try await times.waiting().reads.flatMap { [$0.firstMs, $0.laterMs] }
        #expect(all.allSatisfy { abs($0 / all[0] - 1) < 0.02 }, "\(all)")
    }

    /// A mount reads ahead on both kinds, so uncached data arrives at about the same rate.
    @Test func anOnDemandRegionReadsAhead() async throws {
        let (load, world) = (try MonthlyLoad(writes: "b=96MiB/day", reads: "d=1/day"), try Self.world(["b", "d"]))
        var run = BillRun(load, world: world)
        run.primary = "b"
        var first: [Double] = []
        for kind in [Bill.Kind.nfs, .onDemand] {
            var times = try await BillTimes(try #require(run.layout(kind, for: load)), load: load, world: world)
            first.append(try await times.waiting().reads[0].firstMs)
        }
        #expect(abs(first[1] / first[0] - 1) < 0.3, "\(first)")
    }

    @Test(
        arguments: [
            ("b", nil, "--writes b: expected REGION=[COUNTx]SIZE/PERIOD"), ("b=1GB/year", nil, "unknown period 'year'"),
            ("b=4KiB/day", nil, "the size must be 1MB to 1000TB"), ("b=nanx1GB/day", nil, "the count must be"),
            ("b=1GB/day,b=2GB/day", nil, "duplicate region"), ("b=1GB/day", "c=1GB/day", "expected REGION=COUNT[xSIZE]/PERIOD"),
            ("b=1GB/day", "c=1x2GB/day", "a read cannot exceed the 1 GB"), ("b=1GB/day", "", "--reads : expected"),
        ] as [(String, String?, String)])
    func invalidLoadIsRefused(writes: String, reads: String?, message: String) {
        let error = #expect(throws: ComparisonError.self) { try MonthlyLoad(writes: writes, reads: reads) }
        #expect(error?.description.contains(message) == true, "\(String(describing: error))")
    }
}
