import Catalog
import Comparison
import FileAPI
import NodeCore
import Primitives
import SettingsFiles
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

    @Test(arguments: [false, true]) func aReasonCodeForThePreviousReleaseIsSeen(isUpgraded: Bool) throws {
        let map = try SettingsLibrary.map("toy")
        var options = WorldOptions(map: map, machines: map.regions.map { WorldOptions.Machines(region: $0.id, count: 1) })
        options.firstLevel = isUpgraded ? .newest : .floor
        var sim = Simulator(World(options, seed: 5))
        for node in sim.world.hosts.indices { sim.world.after(Int64(node) * 10_000_000, .fault(.restart(node))) }
        sim.run(until: 10 * Self.second)
        sim.world.send(.answer(CallID(1), .failed(.throttled)), nil, .control, 0, sim.world.hosts[1].id)
        #expect(sim.world.violations.isEmpty)
        sim.world.send(.answer(CallID(1), .failed(.throttled.encodingReason(true))), nil, .control, 0, sim.world.hosts[1].id)
        #expect(sim.world.violations.map(\.kind) == (isUpgraded ? [] : [.format]))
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
