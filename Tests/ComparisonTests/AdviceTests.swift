import Comparison
import Primitives
import Reports
import SettingsFiles
import Testing
import Workloads

/// Where a volume should live: layouts checked by hand on a map with round numbers, and what the simulator makes of them.
@Suite struct AdviceTests {
    /// Five regions on a line, 10 ms apart; the ends cost more.
    static let map: RegionMap = {
        let names = ["a", "b", "c", "d", "e"]
        var links: [RegionMap.Link] = []
        for (i, from) in names.enumerated() {
            for (j, to) in names.enumerated() where i != j {
                links.append(
                    .init(
                        from: RegionID(from), to: RegionID(to), roundTrip: .milliseconds(10 * abs(i - j)), jitter: .zero,
                        bytesPerSecond: 1 << 30, flowWindow: 1 << 20, dollarsPerGigabyte: i == 0 || i == 4 ? 0.1 : 0.02))
            }
        }
        return RegionMap(
            name: "line", title: "", source: "", date: "", sameZone: .zero, betweenZones: .zero,
            regions: names.map { .init(id: RegionID($0), title: $0, latitude: 0, longitude: 0) }, links: links)
    }()

    private static func mix(_ counts: [(String, Int)], bytes: UInt64 = 4_096) -> ClientMix {
        ClientMix(counts.map { .init(region: RegionID($0.0), count: $0.1) }, writeBytes: bytes)
    }
    private static let everywhere = mix(["a", "b", "c", "d", "e"].map { ($0, 1) })

    private func layout(
        _ home: String, _ voters: Int, _ clients: ClientMix = everywhere, map: RegionMap = map, nodes: [RegionID: Int] = [:]
    ) throws -> VolumeLayout {
        let cluster = PlannedCluster(map: map, nodesPerRegion: nodes)
        return try #require(VolumeLayout(home: RegionID(home), voterRegions: voters, in: cluster, for: clients))
    }

    @Test func distanceAlone() throws {
        let middle = try layout("c", 5)
        #expect(middle.voters.map(\.name) == ["c", "b", "d", "a", "e"] && middle.leader.name == "c")
        #expect(middle.majority == 10 && middle.outlives == 2)
        let far = RegionID("e")
        #expect(middle.commit(from: RegionID("c")) == 10 && middle.commit(from: far) == 30 && middle.reload(from: far) == 20)
        let end = try layout("a", 5)
        #expect(end.majority == 20 && end.commit(from: far) == 60)
        // Three voters have their majority nearer, and outlive one region; one has it at home, and outlives none.
        let three = try layout("a", 3)
        #expect(three.voters.map(\.name) == ["a", "b", "c"] && three.majority == 10 && three.outlives == 1)
        let one = try layout("a", 1)
        #expect(one.voters.map(\.name) == ["a"] && one.majority == 0 && one.outlives == 0)
    }

    /// `WriterTally`'s rule: twice as much as the home, and not where a majority is at home.
    @Test func theLeaderFollowsThoseWhoWrite() throws {
        let writers = Self.mix([("a", 4), ("e", 8)])
        let moved = try layout("a", 3, writers)
        #expect(moved.leader.name == "e" && moved.voters.contains(RegionID("a")) && moved.voters.first?.name == "e")
        #expect(try layout("a", 3, Self.mix([("a", 5), ("e", 8)])).leader.name == "a")
        #expect(try layout("a", 1, writers).leader.name == "a")
        #expect(try layout("c", 3, Self.mix([("a", 4), ("e", 4)])).leader.name == "a")
    }

    @Test func smallFilesArePaidByWayOfTheLeader() throws {
        let map = try Self.map.restricted(to: ["a", "b", "c"])
        let a = RegionID("a")
        let b = RegionID("b")
        let clients = Self.mix([("a", 1), ("b", 1)])
        // From a to b and c 0.1 each; from b first 0.02 to a.
        let home = try layout("a", 3, clients, map: map)
        #expect(abs(home.dollarsPerGigabyte(from: a) - 0.2) < 1e-9 && abs(home.dollarsPerGigabyte(from: b) - 0.22) < 1e-9)
        // From b 0.02 each, from a first 0.1 to b.
        let cheap = try layout("b", 3, clients, map: map)
        #expect(abs(cheap.dollarsPerGigabyte(from: b) - 0.04) < 1e-9 && abs(cheap.dollarsPerGigabyte(from: a) - 0.14) < 1e-9)
    }

    /// Straight to every region, whatever the home, and once however many copies the region keeps.
    @Test func largerContentIsPaidByWhoeverCommits() throws {
        let map = try Self.map.restricted(to: ["a", "b", "c"])
        let clients = Self.mix([("a", 1)], bytes: 1 << 20)
        for home in ["a", "b", "c"] {
            #expect(abs(try layout(home, 3, clients, map: map).dollarsPerGigabyte(from: RegionID("a")) - 0.2) < 1e-9)
        }
        let two = try layout("a", 3, clients, map: map, nodes: [RegionID("a"): 2, RegionID("b"): 2, RegionID("c"): 1])
        #expect(abs(two.dollarsPerGigabyte(from: RegionID("a")) - 0.2) < 1e-9)
        // Its commit waits for a copy elsewhere first.
        #expect(try layout("a", 3, clients, map: map).commit(from: RegionID("a")) == 20)
    }

    @Test func sharesSurviveScaling() {
        let small = Self.mix([("a", 20_000), ("b", 10_000), ("c", 3)]).scaled(to: 24)
        #expect(small.total <= 25 && small.count(in: RegionID("c")) == 1)
        #expect(small.count(in: RegionID("a")) >= 2 * small.count(in: RegionID("b")))
        #expect(Self.everywhere.scaled(to: 24) == Self.everywhere)
    }

    /// What distance says is what the simulator finds, and the rule picks as told: most clients are where bytes are dear.
    @Test func theSimulatorAgrees() async throws {
        let clients = Self.mix([("a", 5), ("c", 3)])
        let world = SimulatedWorld.Options(map: Self.map, seed: 1, costs: .none, version: "test")
        let options = ComparisonOptions(workloads: [], map: Self.map, primary: RegionID("a"), nonce: 1)
        let run = AdviceRun(SimulatedComparison(options: options, world: world), clients: clients)
        let advice = try #require(try await run.run { _ in }.advice)
        #expect(advice.choices.count == 5 && advice.compared == 15)
        for choice in advice.choices {
            let found = try #require(choice.simulated, "\(choice.home)")
            #expect(found.leader == choice.leader && found.voters == choice.voters.sorted() && found.failures == 0, "\(choice)")
            #expect(abs(found.commitMs - choice.commitMs) < 2 + 0.1 * choice.commitMs, "\(choice)")
            #expect(found.usdPerGb > choice.usdPerGb * 0.95 && found.usdPerGb < choice.usdPerGb * 1.5, "\(choice)")
        }
        #expect(
            advice.choice(.fastest)?.leader == "a" && advice.choice(.cheapest)?.leader == "c" && advice.choice(.balanced)?.leader == "c")
        #expect(advice.picks.allSatisfy { advice.choices[$0.choice].outlives >= 1 })
    }

    /// The home has few clients: after a while the leader is where most commits come from, and votes there.
    @Test func aSimulatedLeaderFollowsThoseWhoWrite() async throws {
        let clients = Self.mix([("a", 1), ("e", 4)])
        let planned = try layout("a", 3, clients)
        let run = MixRun(world: .init(map: Self.map, seed: 1, costs: .none, version: "test"), clients: clients)
        let found = try #require(try await run.run(planned))
        #expect(planned.leader.name == "e" && found.leader == "e")
        #expect(found.voters == planned.voters.map(\.name).sorted())
    }

    @Test func whatIsKnownIsToldWhenItIsStopped() async throws {
        let map = try SettingsLibrary.map("toy")
        let clients = ClientMix(map.regions.map { .init(region: $0.id, count: 1) })
        let world = SimulatedWorld.Options(map: map, seed: 1, costs: .none, version: "test")
        let options = ComparisonOptions(workloads: [], map: map, primary: map.regions[0].id, nonce: 1)
        let run = AdviceRun(SimulatedComparison(options: options, world: world), clients: clients)
        let report = try await Task {
            try await run.run { line in
                if line.hasPrefix("simulating layout 2") { withUnsafeCurrentTask { $0?.cancel() } }
            }
        }.value
        let advice = try #require(report.advice)
        #expect(advice.choices.count { $0.simulated != nil } == 1 && advice.choices.count > 1)
        #expect(report.notes.contains { $0.contains("interrupted") })
    }
}
