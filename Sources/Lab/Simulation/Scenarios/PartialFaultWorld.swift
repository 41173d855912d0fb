import Primitives
import Workloads

/// A swarm world in which one partial fault lasts for 40 s, and a healthy majority exists throughout. The clients of every region must
/// make progress meanwhile. Some of these worlds have no fault and a heavy load, which must move nothing.
struct PartialFaultWorld {
    private enum Kind: CaseIterable {
        case load, stalledDisk, slowDisk, flappingDisk, cutLink, oneWayLink, flappingLink, closedPorts
    }

    /// In milliseconds of the load.
    private static let (start, end) = (5_000, 45_000)
    /// Detection takes up to 6 s. The operation that it interrupts may then need several round trips through a relay.
    private static let longestGap = Duration.seconds(15)

    private var chance: SeededGenerator
    private var scenario: Scenario
    /// By machine. The first three are the home region's.
    private let regions: [RegionID]

    /// Nil unless the map links three regions with each other.
    static func draw(_ map: RegionMap, seed: UInt64) -> Scenario? {
        var chance = SeededGenerator(seed: SeededGenerator.mix(seed) ^ 0x6C_6976_656E_6573)
        var unused = map.regions.map(\.id)
        var machines: [WorldOptions.Machines] = []
        while machines.count < 3, !unused.isEmpty {
            let region = unused.remove(at: chance.below(unused.count))
            guard map.connects(region.name, to: machines.map(\.region.name)) else { continue }
            machines.append(.init(region: region, count: machines.isEmpty ? 3 : 1 + chance.below(3)))
        }
        guard machines.count == 3, let part = map.hasGaps ? try? map.restricted(to: machines.map(\.region.name)) : map else { return nil }
        let options = WorldOptions(map: part, machines: machines)
        var world = PartialFaultWorld(
            chance: chance, scenario: Scenario(name: "swarm", title: "Scenario generated from the seed", options: options),
            regions: machines.flatMap { Array(repeating: $0.region, count: $0.count) })
        world.draw(Kind.allCases[Int(seed / 20 % UInt64(Kind.allCases.count))])
        return world.scenario
    }

    private mutating func draw(_ kind: Kind) {
        // Half of the faults hit the home region, which has the leaders.
        let node = chance.below(chance.below(2) == 0 ? 3 : regions.count)
        var expected = scenario.options.machines.map(\.region)
        switch kind {
        case .load: scenario.expectations.isSteady = true
        case .stalledDisk, .slowDisk, .flappingDisk, .closedPorts:
            breakNode(node, kind)
            // These clients cannot leave their region.
            if regions.count(where: { $0 == regions[node] }) == 1 { expected.removeAll { $0 == regions[node] } }
        case .cutLink, .oneWayLink, .flappingLink: cutLink(from: node, kind)
        }
        scenario.faults.sort { $0.at < $1.at }
        // After 30 s, a volume's leader may rightly follow its writers.
        scenario.duration = .milliseconds(kind == .load ? 15_000 : Self.end + 1_000)
        scenario.expectations.gaps = [.nfs, .commit].map { .init(work: $0, regions: expected, longest: Self.longestGap) }
        scenario.expectations.gaps.append(.init(work: .nfs, regions: expected, longest: Self.longestGap, isOfWrites: true))
        addClients(thinking: kind == .load ? 1...20 : 100...400)
    }

    /// Every machine has a client of each file system and a writer of chunks, because these clients keep their node.
    private mutating func addClients(thinking: ClosedRange<Int>) {
        scenario.filesystems = [.init(name: "share", kind: .nfs, home: regions[0]), .init(name: "data", kind: .volume, home: regions[0])]
        for place in scenario.filesystems.indices {
            for machines in scenario.options.machines {
                var plan = ClientPlan(filesystem: place, regions: [machines.region], count: machines.count)
                (plan.thinkMilliseconds, plan.stagedMax, plan.ifUnchangedPercent, plan.largeBytes) = (thinking, 1, 0, 5_000...100_000)
                scenario.clients.append(plan)
                guard scenario.filesystems[place].kind == .nfs else { continue }
                (plan.onlyWrites, plan.largeOneIn) = (true, 1)
                scenario.clients.append(plan)
            }
        }
    }

    private mutating func breakNode(_ node: Int, _ kind: Kind) {
        for (start, end) in periods(isFlapping: kind == .flappingDisk) {
            switch kind {
            case .closedPorts: add(.closePorts(node, isClosed: true), at: start, .closePorts(node, isClosed: false), at: end)
            case .slowDisk: add(.slowDisk(node, factor: 250 << chance.below(6)), at: start, .slowDisk(node, factor: 1), at: end)
            default:
                scenario.faults.append(
                    .init(at: .milliseconds(start), fault: .stallDisk(node, nanoseconds: Int64(end - start) * 1_000_000)))
            }
        }
    }

    /// Between two machines, or between their regions.
    private mutating func cutLink(from node: Int, _ kind: Kind) {
        let other = (node + 1 + chance.below(regions.count - 1)) % regions.count
        let isWhole = regions[node] != regions[other] && chance.below(3) != 0
        let sides = [node, other].map { end in isWhole ? regions.indices.filter { regions[$0] == regions[end] } : [end] }
        for (start, end) in periods(isFlapping: kind == .flappingLink) {
            for (a, b) in [(sides[0], sides[1]), (sides[1], sides[0])].prefix(kind == .oneWayLink ? 1 : 2) {
                add(.cut(from: a, to: b), at: start, .uncut(from: a, to: b), at: end)
            }
        }
    }

    private mutating func periods(isFlapping: Bool) -> [(start: Int, end: Int)] {
        guard isFlapping else { return [(Self.start, Self.end)] }
        let (broken, working) = (1_000 + chance.below(9_000), 300 + chance.below(6_000))
        return stride(from: Self.start, to: Self.end, by: broken + working).map { ($0, min($0 + broken, Self.end)) }
    }

    private mutating func add(_ fault: Fault, at start: Int, _ undo: Fault, at end: Int) {
        scenario.faults += [.init(at: .milliseconds(start), fault: fault), .init(at: .milliseconds(end), fault: undo)]
    }
}
