import Primitives
import Workloads

/// A swarm world in which replicas leave their machines and later return to them, while the link to those machines flaps.
///
/// Either a volume moves to another region and back, or a region grows and one of its machines is down for longer than the grace
/// period. The load is light and the window tiny, so that a returning replica takes many round trips to replay its log.
struct MoveWorld {
    private var chance: SeededGenerator
    private var scenario: Scenario
    /// The first is the home of every file system.
    private let regions: [RegionID]

    /// Nil unless the map links two regions.
    static func draw(_ map: RegionMap, seed: UInt64) -> Scenario? {
        var chance = SeededGenerator(seed: SeededGenerator.mix(seed) ^ 0x6D6F_7665_73)
        var unused = map.regions.map(\.id)
        var regions: [RegionID] = []
        let wanted = 2 + chance.below(2)
        while regions.count < wanted, !unused.isEmpty {
            let region = unused.remove(at: chance.below(unused.count))
            if map.connects(region.name, to: regions.map(\.name)) { regions.append(region) }
        }
        guard regions.count > 1, let part = map.hasGaps ? try? map.restricted(to: regions.map(\.name)) : map else { return nil }
        let options = WorldOptions(map: part, machines: regions.map { WorldOptions.Machines(region: $0, count: 1) })
        var world = MoveWorld(
            chance: chance, scenario: Scenario(name: "swarm", title: "Scenario generated from the seed", options: options), regions: regions
        )
        world.drawWorld()
        var limits = SwarmLimits(seed: seed)
        limits.drawLimits(&world.scenario, hasTinyWindow: true)
        return world.scenario
    }

    private mutating func drawWorld() {
        if chance.below(4) == 0 { scenario.options.snapshotEntries = 20 }
        let returnsAt = chance.below(3) == 0 ? growRegion() : moveAwayAndBack()
        let end = flap(from: returnsAt + pick(500...2_500))
        scenario.duration = .milliseconds(end + 2_000)
        if chance.below(3) == 0 { scenario.slowAllLinks(bytesPerSecond: [625_000, 1_250_000][chance.below(2)]) }
        if chance.below(3) == 0 {
            let fault = Fault.decay(chance.below(scenario.options.nodeCount), chunks: pick(1...4))
            add(fault, at: pick(2_000...end))
        }
        addClients()
        scenario.faults.sort { $0.at < $1.at }
    }

    private mutating func pick(_ range: ClosedRange<Int>) -> Int { range.lowerBound + chance.below(range.count) }

    private mutating func add(_ fault: Fault, at milliseconds: Int) {
        scenario.faults.append(Scenario.TimedFault(at: .milliseconds(milliseconds), fault: fault))
    }

    // MARK: Moves

    /// Returns when the volume is asked to return, in milliseconds of the load.
    private mutating func moveAwayAndBack() -> Int {
        scenario.options.machines[0].count = [1, 1, 1, 3][chance.below(4)]
        scenario.filesystems = [Scenario.Filesystem(name: "data", kind: .volume, home: regions[0])]
        let (home, away) = ([regions[0]], [regions[1]])
        scenario.regions = (filesystem: 0, stored: home, onDemand: [], replicasPerRegion: 1)
        scenario.hireOperator()
        let leavesAt = pick(5_000...9_000)
        let returnsAt = leavesAt + pick(12_000...16_000)
        let last = chance.below(3) == 0 ? regions : home
        add(.setRegions(stored: away, onDemand: []), at: leavesAt)
        add(.setRegions(stored: last, onDemand: []), at: returnsAt)
        return returnsAt
    }

    /// Returns when the first machine restarts. It deletes its replicas, and balancing may then give them back.
    private mutating func growRegion() -> Int {
        scenario.filesystems = [Scenario.Filesystem(name: "share", kind: .nfs, home: regions[0])]
        scenario.options.replicaGrace = .seconds(2)
        scenario.options.late = Array(regions.count..<(regions.count + 3))
        scenario.options.machines.append(WorldOptions.Machines(region: regions[0], count: 3))
        for node in scenario.options.late { add(.restart(node), at: pick(3_000...5_000)) }
        let crashesAt = pick(10_000...12_000)
        let returnsAt = crashesAt + pick(10_000...13_000)
        add(.crash(0, isSudden: chance.below(2) == 0), at: crashesAt)
        add(.restart(0), at: returnsAt)
        return returnsAt
    }

    /// Isolates the home region's founders several times, each time for longer than an election timeout. Returns when that ends.
    private mutating func flap(from start: Int) -> Int {
        let inside = Array(0..<scenario.options.machines[0].count)
        let outside = Array(inside.count..<scenario.options.nodeCount)
        var time = start
        for _ in 0..<pick(2...4) {
            let end = time + pick(1_500...2_500)
            for (from, to) in [(inside, outside), (outside, inside)] {
                add(.cut(from: from, to: to), at: time)
                add(.uncut(from: from, to: to), at: end)
            }
            time = end + pick(500...2_000)
        }
        return time
    }

    // MARK: Clients

    private mutating func addClients() {
        let isVolume = scenario.filesystems[0].kind == .volume
        switch chance.below(6) {
        case 0: scenario.mounts = [NFSClientPlan(filesystem: 0, regions: regions, count: 1)]
        case 1 where !isVolume, 2 where !isVolume: scenario.nfsClients = [NFSClientPlan(filesystem: 0, regions: regions, count: 1)]
        case 1:
            scenario.mounts = [NFSClientPlan(filesystem: 0, regions: regions, count: 1)]
            scenario.mounts[0].isExclusive = true
        // A clone of a volume with regions would take its chunks outside them.
        case 3 where !isVolume, 4 where !isVolume:
            var cloning = lightLoad()
            (cloning.regions, cloning.clones, cloning.thinkMilliseconds) = ([regions[0]], 3, 4_000...9_000)
            scenario.clients = [lightLoad(), cloning]
        case 2:
            scenario.clients = [lightLoad()]
            // The volume enters the trash just after each move begins.
            for move in scenario.faults {
                guard case .setRegions = move.fault else { continue }
                let span = Int64(pick(500...6_000)) * 1_000_000
                add(.delete(0, nanoseconds: span), at: Int(move.at.inNanoseconds / 1_000_000) + pick(300...2_000))
            }
        default: scenario.clients = [lightLoad()]
        }
    }

    private func lightLoad() -> ClientPlan {
        var plan = ClientPlan(filesystem: 0, regions: regions, count: 1)
        (plan.thinkMilliseconds, plan.stagedMax, plan.largeBytes) = (100...400, 1, 5_000...40_000)
        return plan
    }
}
