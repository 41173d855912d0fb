import Comparison
import Foundation
import Primitives
import Reports
import SettingsFiles
import Simulation
import TestSupport
import Testing
import Workloads

/// `atoll compare --faults` on a simulated cluster with two nodes in each of three regions.
@Suite struct FaultScheduleTests {
    private static let regions = ["us-east-1", "eu-west-1", "ap-northeast-1"]
    private static let nodes: [RegionID] = regions.flatMap { [RegionID($0), RegionID($0)] }
    private let virginia = RegionID("us-east-1")
    private let ireland = RegionID("eu-west-1")

    private func read(_ text: String) throws -> (schedule: FaultSchedule, unusedKeys: [String]) {
        try FaultSchedule.read(try SettingsFile.parse(text, name: "f.yaml"), map: try SettingsLibrary.map("aws"), nodes: Self.nodes)
    }

    /// Runs only the faults.
    private func report(_ faults: FaultOptions) async throws -> ComparisonReport {
        let map = try SettingsLibrary.map("aws").restricted(to: Self.regions)
        var options = ComparisonOptions(workloads: [], map: map, primary: virginia, nonce: 3)
        options.faults = try faults.resolved(map: map, nodes: Self.nodes) { _ in }
        var world = SimulatedWorld.Options(map: map, seed: 3, costs: .none, version: "test")
        for region in map.regions { world.nodesPerRegion[region.id] = 2 }
        return try await SimulatedComparison(options: options, world: world).run { _ in }
    }

    private func report(file text: String, duration: Duration? = nil) async throws -> ComparisonReport {
        let file = FileManager.default.temporaryDirectory.appendingPathComponent("atoll-faults-\(UInt64.random(in: 0 ... .max)).yaml")
        try Data(text.utf8).write(to: file)
        defer { try? FileManager.default.removeItem(at: file) }
        return try await report(FaultOptions(duration: duration, selection: file.path))
    }

    @Test func aScenarioIsASchedule() throws {
        let (schedule, unused) = try read(
            """
            schema: 1
            name: mixed
            title: Several faults
            nodes: {us-east-1: 2, eu-west-1: 2}
            duration_s: 30
            faults:
              - {at_s: 20, crash: us-east-1/2}
              - {at_s: 1, for_s: 2, every_s: 5, times: 2, partition: [us-east-1, eu-west-1]}
              - {at_s: 25, for_s: 99, shift: [eu-west-1, us-east-1], by_ms: 40}
            """)
        let expected: [FaultSchedule.Entry] = [
            .init(.partition(virginia, ireland), start: .seconds(1), end: .seconds(3)),
            .init(.partition(virginia, ireland), start: .seconds(6), end: .seconds(8)),
            .init(.crash([FaultSchedule.Place(virginia, node: 1)]), start: .seconds(20), end: .seconds(30)),
            .init(.shift(ireland, virginia, by: .milliseconds(40)), start: .seconds(25), end: .seconds(30)),
        ]
        #expect(schedule.entries == expected)
        #expect(unused == ["nodes"])
        #expect(schedule.active(at: .seconds(25)).count == 2)
        #expect(schedule.active(at: .seconds(30)).isEmpty)
    }

    @Test(arguments: [
        ("{at_s: 1, for_s: 2, crash: us-east-1}", "primary-lost"), ("{at_s: 1, for_s: 2, crash: eu-west-1}", "schedule"),
        ("{at_s: 1, for_s: 2, isolate: eu-west-1}", "partition"), ("{at_s: 1, for_s: 2, partition: [us-east-1, eu-west-1]}", "cut-link"),
    ])
    func aBuiltInFaultKeepsItsNameInAFile(entry: String, name: String) throws {
        let schedule = try read("faults: [\(entry)]").schedule
        #expect(schedule.subject(primary: virginia).kind.rawValue == name)
    }

    private static let refusals: [(String, String)] = [
        ("{at_s: 1, for_s: 2, full_disk: us-east-1}", "faults[0].full_disk: only atoll simulate has this fault; atoll compare supports"),
        ("{at_s: 1, for_s: 2, crash: 'leader:data'}", "cannot target a leader"),
        ("{at_s: 1, for_s: 2, isolate: us-east-1/1}", "only between whole regions"),
        ("{at_s: 1, for_s: 2, crash: us-east-1, sudden: true}", "cannot cut a machine's power"),
        ("{at_s: 1, for_s: 2, crash: sa-east-1}", "unknown region or node sa-east-1"),
        ("{at_s: 1, for_s: 2, shift: [us-east-1, us-east-1], by_ms: 5}", "needs two different regions"),
        ("{at_s: 1, crash: us-east-1}", "never ends"),
        ("{at_s: 1, for_s: 0, crash: us-east-1}", "has no duration"),
        ("{at_s: 1, for_s: 86400, crash: us-east-1}", "ends after 86400 s"),
        ("{at_s: 1, for_s: 1, every_s: 2, times: 33, crash: us-east-1}", "more than 32 faults"),
        ("{at_s: 1, for_s: 5, crash: us-east-1}, {at_s: 2, for_s: 1, pause: us-east-1/2}", "faults[1]: overlaps another fault"),
        ("{at_s: 1, for_s: 5, pause: us-east-1}, {at_s: 2, for_s: 9, isolate: eu-west-1}", "while a node is paused"),
        ("", "expected at least one fault"),
    ]

    @Test func whatCannotRunInBothWorldsIsRefused() {
        for (entries, expected) in Self.refusals {
            let error = #expect(throws: SettingsError.self) { try read("faults: [\(entries)]") }
            #expect(error?.description.contains(expected) == true, "\(entries): \(String(describing: error))")
        }
    }

    @Test func aSelectionThatCannotRunIsRefused() async {
        for selection in ["primary-lots", "partition,partition"] {
            await #expect(throws: FaultOptions.Refusal.self) { try await report(FaultOptions(selection: selection)) }
        }
        await #expect(throws: FaultOptions.Refusal.self) {
            try await report(file: "faults: [{at_s: 1, for_s: 2, crash: us-east-1}]", duration: .seconds(5))
        }
    }

    @Test func aScheduleGivesOneRecord() async throws {
        let result = try await report(
            file: "faults: [{at_s: 1, for_s: 6, isolate: ap-northeast-1}, {at_s: 12, for_s: 4, crash: eu-west-1/1}]")
        let faults = try #require(result.faults)
        let record = try #require(faults.records.first)
        #expect(faults.leftOut == nil)
        #expect(faults.records.map(\.fault) == ["schedule"])
        #expect(record.injections?.map(\.brokenS) == [1, 12])
        #expect(record.injections?.map(\.mendingS) == [7, 16])
        #expect(record.regionsWithoutNode == ["eu-west-1"])
        let isolated = try #require(record.client("nfs", "ap-northeast-1", "read"))
        let killed = try #require(record.client("volume", "eu-west-1", "read"))
        #expect(isolated.unavailableMs > 5_000)
        #expect(killed.unavailableMs > 3_500)
        // The client that lost its own node does not count against the volume.
        #expect(record.downtime("volume", "read")?.state == .uninterrupted)
        for proof in faults.proofs { #expect(proof.acknowledged > 0 && proof.found == proof.acknowledged) }
        #expect(result.row("faults", "nfs", "eu-west-1", "schedule-write", "warm") != nil)
        let page = HTMLReport(result).text()
        #expect(page.contains("At 12 s, for 4.00 s: node eu-west-1/1 is killed."))
        #expect(page.contains("not real mounts"))
        #expect(try ComparisonReport(json: result.json()) == result)
    }

    /// An hour exceeds the sessions' idle limit, and the grace periods of replicas and of garbage.
    @Test(arguments: Tier.isLong ? [120, 3_600] : [120]) func aLongOutageIsMeasuredWhole(seconds: Int) async throws {
        let result = try await report(FaultOptions(duration: .seconds(seconds), selection: "primary-lost"))
        let faults = try #require(result.faults)
        let record = try #require(faults.records.first)
        #expect(faults.records.map(\.fault) == ["primary-lost"])
        let nfs = try #require(record.downtime("nfs"))
        let volume = try #require(record.downtime("volume"))
        let lengthMs = Double(seconds) * 1_000
        #expect(nfs.state == .down)
        #expect(abs(nfs.ms - lengthMs) < 20_000)
        #expect(volume.ms < 10_000)
        for client in record.clients { #expect(client.hasEnded && client.attempts < 2_500, "\(client)") }
        #expect(faults.proofs.count == 2)
        for proof in faults.proofs { #expect(proof.missing.isEmpty && proof.found == proof.acknowledged) }
        #expect(HTMLReport(result).text().contains(seconds == 120 ? "restarted after 2 min" : "restarted after 1 h"))
    }
}
