import Comparison
import FileTrace
import Primitives
import Reports
import SettingsFiles
import Testing
import Workloads

/// How long a replay says that a program would run, from each region.
@Suite struct ReplayTimeTests {
    private static let regions = ["us-east-1", "eu-west-1", "ap-northeast-1"]
    private static let roundTripMs = 146.0

    private func report(_ events: [String], beside workloads: [Workload] = []) async throws -> ComparisonReport {
        let lines = events.enumerated().map { index, event in
            let time = event.contains(#""at""#) ? "" : #""at": \#(Double(index) / 1e4), "#
            return #"{\#(time)"region": "us-east-1", \#(event)}"#
        }
        let trace = try WorkloadTraceFile.parse(([#"{"atoll_trace": 3, "name": "t"}"#] + lines).joined(separator: "\n"), name: "t")
        let map = try SettingsLibrary.map("aws").restricted(to: Self.regions)
        let options = ComparisonOptions(
            workloads: workloads + [Workload(replaying: trace, from: "t", everywhere: true)], map: map, primary: RegionID(Self.regions[0]),
            nonce: 1)
        var world = SimulatedWorld.Options(map: map, seed: 1, costs: .none, version: "test")
        world.modelsMounts = true
        let report = try await SimulatedComparison(options: options, world: world).run { _ in }
        #expect(report.results.allSatisfy { $0.errors == 0 }, "\(report.notes)")
        return report
    }

    private func tokyo(_ report: ComparisonReport, _ workload: String = "t") throws -> Verdict.Pass {
        try #require(report.verdict.passes.first { $0.workload == workload && $0.region == Self.regions[2] })
    }

    private func roundTrips(_ events: [String]) async throws -> Double {
        (try tokyo(try await report(events)).nfsMs / Self.roundTripMs).rounded()
    }

    @Test func aLargeReadTakesAsLongAsInAWorkload() async throws {
        let workload = Workload(
            name: "w", title: "", imitates: "", seed: 1, repetitions: 1, inputs: .init(largeFiles: 1, largeFileSize: 32 << 20),
            mix: [.init(operation: .readSequential, cold: 32, warm: 0)])
        let reads = (0..<256).map { #""op": "read", "path": "model", "offset": \#($0 << 17), "bytes": 131072"# }
        let report = try await report(reads, beside: [workload])
        #expect(Set(report.verdict.passes.filter { $0.workload == "t" }.map(\.region)) == Set(Self.regions))
        let ratio = try tokyo(report).nfsMs / tokyo(report, "w").nfsMs
        #expect((0.7...1.5).contains(ratio), "\(ratio)")
    }

    @Test func threadsRunInParallelAndProcessesInTurn() async throws {
        func open(_ thread: Int) -> String { #""op": "open", "path": "f\#(thread)", "thread": \#(thread), "think": 0"# }
        let inTurn = try await roundTrips([1, 2].flatMap { Array(repeating: open($0), count: 8) })
        let together = try await roundTrips((0..<16).map { open(1 + $0 % 2) })
        // Each file takes one lookup and eight opens. The second thread starts after the first one's first call.
        #expect(inTurn == 18 && together == 11, "\(inTurn) and \(together)")
    }

    @Test func aListingInUseIsRenewedInTheBackground() async throws {
        // Three lookups, one listing, 100 opens, and the root's attributes every 3 s.
        let trips = try await roundTrips((0..<100).map { #""op": "open", "path": "f\#($0)""# })
        #expect((104...110).contains(trips), "\(trips)")
    }

    /// Each process was started at the beginning, and computed for a second before its only call.
    @Test func processesThatComputeTogetherDoNotAddUp() async throws {
        let events = (1...4).map { #""at": 1.00\#($0), "op": "stat", "path": "f\#($0)", "thread": \#($0), "think": 1"# }
        #expect((1_000..<1_100).contains(try tokyo(try await report(events)).volumeMs))
    }

    @Test func holdersOfOneLockTakeTurns() async throws {
        let events = (1...3).flatMap {
            [
                #""at": 0.00\#($0), "op": "lock", "path": "l", "thread": \#($0), "think": 0"#,
                #""at": \#($0).\#($0), "op": "unlock", "path": "l", "thread": \#($0), "think": 1"#,
            ]
        }
        #expect((3_000..<3_100).contains(try tokyo(try await report(events)).volumeMs))
    }

    @Test func computingTimeCountsOnBothKinds() async throws {
        let pass = try tokyo(try await report([0, 600].map { #""op": "stat", "path": "a", "thread": 1, "think": \#($0)"# }))
        #expect(pass.faster == .even && (600_000..<600_100).contains(pass.volumeMs), "\(pass)")
        // The cached name and the root's attributes have expired in between.
        #expect(((pass.nfsMs - 600_000) / Self.roundTripMs).rounded() == 3, "\(pass)")
    }

    @Test func aRecordedLookupIsNotRepeatedByTheCreate() async throws {
        let create = [#""op": "create", "path": "a""#, #""op": "close", "path": "a""#]
        #expect(try await roundTrips([#""op": "missing", "path": "a""#] + create) == roundTrips(create))
    }

    @Test func aRenamedDirectoryKeepsItsFiles() async throws {
        _ = try await report([
            #""op": "mkdir", "path": "d""#, #""op": "write", "path": "d/a", "bytes": 9"#, #""op": "close", "path": "d/a""#,
            #""op": "rename", "path": "d", "to": "e""#, #""op": "mkdir", "path": "d""#, #""op": "write", "path": "d/a", "bytes": 9"#,
            #""op": "remove", "path": "e/a""#, #""op": "remove", "path": "e""#, #""op": "remove", "path": "d/a""#,
        ])
    }
}
