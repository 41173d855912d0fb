import Comparison
import NodeCore
import Primitives
import Testing
import Workloads

@testable import Simulation

/// Programs of two versions of the wire in one cluster.
@Suite struct WireVersionTests {
    private static let second: Int64 = 1_000_000_000

    /// Each hears what it can read: the newer version goes between those alone that speak it.
    @Test func datagramsAreWrittenForWhoReadsThem() throws {
        let map = try SettingsLibrary.map("toy")
        let machines = map.regions.map { WorldOptions.Machines(region: $0.id, count: 1) }
        var sim = Simulator(World(WorldOptions(map: map, machines: machines), seed: 3))
        for node in sim.world.hosts.indices { sim.world.after(Int64(node) * 10_000_000, .fault(.restart(node))) }
        sim.run(until: 10 * Self.second)
        #expect(sim.world.missingMembers() == nil && sim.world.hosts.count == 3)
        #expect(sim.world.statistics.newerDatagrams == 0)

        for node in 0...1 {
            sim.apply(.upgrade(node, oldest: Program.wire, newest: Program.wire + 1, isPoisoned: false))
            sim.run(until: sim.world.now + 5 * Self.second)
        }
        sim.run(until: sim.world.now + 20 * Self.second)
        #expect(sim.world.missingMembers() == nil)
        #expect(sim.world.statistics.newerDatagrams > 10)
        #expect(sim.world.statistics.unreadDatagrams == 0)

        // One goes back, and the others notice.
        sim.apply(.upgrade(0, oldest: Program.wire, newest: Program.wire, isPoisoned: false))
        sim.run(until: sim.world.now + 20 * Self.second)
        #expect(sim.world.missingMembers() == nil)
        let (newer, unread) = (sim.world.statistics.newerDatagrams, sim.world.statistics.unreadDatagrams)
        sim.run(until: sim.world.now + 20 * Self.second)
        #expect(sim.world.statistics.newerDatagrams == newer && sim.world.statistics.unreadDatagrams == unread)
    }

    /// Nodes that are asked where the time went, and such that could not read the question.
    @Test func olderProgramsGetWhatTheyCanRead() throws {
        let scenario = try Scenario(settings: SettingsLibrary.scenario("older-programs"), map: SwarmTests.map)
        let result = Simulation.run(scenario, seed: 1)
        #expect(result.violations.isEmpty, "atoll simulate older-programs: \(result.violations.map(\.description))")
        #expect(result.statistics.newerMessages > 100)
    }

    /// Who sends an older program what it can not read is seen, unless nobody has told it yet that the other is older.
    @Test func whatAnOlderProgramCanNotReadIsSeen() throws {
        let map = try SettingsLibrary.map("toy")
        let machines = map.regions.map { WorldOptions.Machines(region: $0.id, count: 1) }
        var sim = Simulator(World(WorldOptions(map: map, machines: machines), seed: 5))
        for node in sim.world.hosts.indices { sim.world.after(Int64(node) * 10_000_000, .fault(.restart(node))) }
        sim.run(until: 10 * Self.second)
        let question = Message.tellingCall(CallID(1), .renew([]))
        sim.world.send(question, nil, .control, 0, sim.world.hosts[1].id)
        #expect(sim.world.statistics.unreadMessages == 0)
        let oldest = Program.current.versions.lowerBound
        sim.apply(.upgrade(1, oldest: oldest, newest: oldest, isPoisoned: false))
        sim.world.send(question, nil, .control, 0, sim.world.hosts[1].id)
        #expect(sim.world.statistics.unreadMessages == 1 && sim.world.violations.isEmpty)
        sim.run(until: sim.world.now + 20 * Self.second)
        #expect(sim.world.missingMembers() == nil && sim.world.violations.isEmpty)
        sim.world.send(question, nil, .control, 0, sim.world.hosts[1].id)
        #expect(sim.world.violations.map(\.kind) == [.format])
    }

    /// Whoever speaks the new version alone is not heard by those of the old one, on connections or in datagrams.
    @Test func versionsThatDoNotMeetAreRefused() throws {
        let map = try SettingsLibrary.map("toy")
        let machines = map.regions.map { WorldOptions.Machines(region: $0.id, count: 1) }
        var sim = Simulator(World(WorldOptions(map: map, machines: machines), seed: 4))
        for node in sim.world.hosts.indices { sim.world.after(Int64(node) * 10_000_000, .fault(.restart(node))) }
        sim.run(until: 10 * Self.second)
        sim.apply(.upgrade(2, oldest: Program.wire + 1, newest: Program.wire + 1, isPoisoned: false))
        sim.run(until: sim.world.now + 40 * Self.second)
        #expect(sim.world.missingMembers() != nil)
        #expect(sim.world.statistics.unreadDatagrams > 0 && sim.world.statistics.refusedConnections > 0)
        sim.apply(.upgrade(2, oldest: Program.wire, newest: Program.wire + 1, isPoisoned: false))
        #expect(sim.run(until: sim.world.now + 60 * Self.second) { $0.world.missingMembers() == nil })
    }
}
