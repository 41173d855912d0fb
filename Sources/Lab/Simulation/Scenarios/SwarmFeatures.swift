import Catalog
import Primitives

/// The features of a swarm's world, drawn whatever its faults are. Each has a generator of its own.
///
/// `DiskLosses` cannot judge which losses a world survives once its replicas move. Such a world has an operator instead, who recovers
/// from any loss, and it may lose data as long as the cluster reports that.
struct SwarmFeatures {

    let seed: UInt64

    func draw(_ scenario: inout Scenario) {
        drawRetention(&scenario)
        // An operator needs every machine to answer, and short grace periods. A clone needs long ones.
        if scenario.minority == nil, !drawClones(&scenario) {
            drawRegions(&scenario)
            drawDisaster(&scenario)
            drawDrain(&scenario)
            if scenario.hasOperator { drawDiskFaults(&scenario) }
        }
        drawUndo(&scenario)
        drawUpgrade(&scenario)
        drawLastingFaults(&scenario)
        drawSlowLinks(&scenario)
        drawDiskSizes(&scenario)
        drawWrongClock(&scenario)
        drawRestores(&scenario)
        drawDirectReads(&scenario)
        drawCutovers(&scenario)

        scenario.faults.sort { $0.at < $1.at }
    }

    /// Clients restore files. Most such worlds also have a small limit on versions, and no prunes, which would drop the undo history.
    func drawRestores(_ scenario: inout Scenario) {
        var chance: SeededGenerator = generator(0x72_6573_7405_E8FD)
        guard SeededGenerator.mix(chance.state) % 6 == 0, !scenario.clients.isEmpty else { return }
        let limits: [UInt32?] = [nil, 2, 4, 8]
        scenario.options.softVersionLimit = limits[chance.below(limits.count)]
        for place in scenario.clients.indices {
            (scenario.clients[place].restorePercent, scenario.clients[place].snapshotPercent) = (10, 12)
            if scenario.options.softVersionLimit != nil { scenario.clients[place].prunePercent = 0 }
        }
    }

    /// A volume's clients read from the holders, if they write content that is too large to be inline.
    func drawDirectReads(_ scenario: inout Scenario) {
        var chance: SeededGenerator = generator(0x6469_7265_005D_9F2D)
        guard SeededGenerator.mix(chance.state) % 6 == 0 else { return }
        // Only a file of up to 64 KiB can be located by its path.
        let hasSmallFiles: Bool = chance.next() % 2 == 1
        for place in scenario.clients.indices where scenario.filesystems[scenario.clients[place].filesystem].kind == .volume {
            scenario.clients[place].readsDirectly = scenario.clients[place].largeOneIn > 0
            if hasSmallFiles { scenario.clients[place].largeBytes = scenario.clients[place].largeBytes.clamped(to: 5_000...60_000) }
        }
    }

    /// An operator rehearses cutovers of the network file system.
    func drawCutovers(_ scenario: inout Scenario) {
        let chance: SeededGenerator = generator(0x6375_746F_01A1_25DE)
        guard SeededGenerator.mix(chance.state) % 6 == 0 else { return }
        scenario.cutoverSource = scenario.filesystems.firstIndex { $0.kind == .nfs }
    }

    private func generator(_ salt: UInt64) -> SeededGenerator { SeededGenerator(seed: SeededGenerator.mix(seed) ^ salt) }

    private func drawRetention(_ scenario: inout Scenario) {
        var chance = generator(0x74_6167_73)
        let (tags, prunes) = ([0, 0, 10][chance.below(3)], [0, 0, 5][chance.below(3)])
        for place in scenario.clients.indices where scenario.filesystems[scenario.clients[place].filesystem].kind == .volume {
            (scenario.clients[place].tagPercent, scenario.clients[place].prunePercent) = (tags, prunes)
        }
    }

    /// A client clones a file system while the others work. Chunks that nobody names must be kept for longer than a clone takes.
    private func drawClones(_ scenario: inout Scenario) -> Bool {
        var chance = generator(0x636F_7069_6573)
        guard chance.below(5) == 0, scenario.options.garbageGrace >= .seconds(600) else { return false }
        var plan = scenario.clients[chance.below(scenario.clients.count)]
        plan.regions = [plan.regions[chance.below(plan.regions.count)]]
        plan.count = 1
        plan.roamAfter = nil
        plan.thinkMilliseconds = 300...3_000
        plan.clones = 1 + chance.below(3)
        scenario.clients.append(plan)
        return true
    }

    /// The volume has regions, which change while clients work, and often fewer replicas than a region has nodes.
    private func drawRegions(_ scenario: inout Scenario) {
        var chance = generator(0x72_6567_696F_6E73)
        guard chance.below(3) == 0, let place = scenario.filesystems.firstIndex(where: { $0.kind == .volume }) else { return }
        var seen: Set<RegionID> = []
        let all = scenario.options.machines.map(\.region).filter { seen.insert($0).inserted }
        func draw(including home: RegionID) -> (stored: [RegionID], onDemand: [RegionID]) {
            let roles = all.map { $0 == home ? 0 : chance.below(3) }
            return (all.indices.filter { roles[$0] == 0 }.map { all[$0] }, all.indices.filter { roles[$0] == 1 }.map { all[$0] })
        }
        let first = draw(including: scenario.filesystems[place].home)
        scenario.regions = (place, first.stored, first.onDemand, chance.below(3) == 0 ? 3 : 1)
        scenario.hireOperator()
        for _ in 0..<chance.below(4) {
            let next = draw(including: all[chance.below(all.count)])
            scenario.add(.setRegions(stored: next.stored, onDemand: next.onDemand), at: scenario.anyTime(&chance))
        }
    }

    /// A region, or any set of machines, is destroyed at once.
    private func drawDisaster(_ scenario: inout Scenario) {
        var chance = generator(0x72_6563_6F76_6572)
        guard chance.below(6) == 0 else { return }
        let (regions, at) = (scenario.founderRegions, scenario.anyTime(&chance))
        let region = chance.below(3) == 0 ? regions[chance.below(regions.count)] : nil
        scenario.hireOperator()
        for node in regions.indices where region.map({ $0 == regions[node] }) ?? (chance.below(5) < 3) { scenario.loseDisk(node, at: at) }
    }

    /// A machine is replaced: another joins its region, before or after the drain begins.
    private func drawDrain(_ scenario: inout Scenario) {
        var chance = generator(0x64_7261_696E)
        guard chance.below(6) == 0 else { return }
        let node = chance.below(scenario.founderRegions.count)
        guard scenario.founderRegions.indices.contains(where: { $0 != node && !scenario.losesDisk($0) }) || !scenario.losesDisks else {
            return
        }
        let replacement = scenario.options.nodeCount
        scenario.options.machines.append(.init(region: scenario.founderRegions[node], count: 1))
        scenario.options.late.append(replacement)
        scenario.hireOperator()
        scenario.add(.restart(replacement), at: scenario.anyTime(&chance))
        scenario.add(.drain(node), at: scenario.anyTime(&chance))
    }

    /// Lost disks and corruption in any order, so that they can take the last copy of a chunk.
    private func drawDiskFaults(_ scenario: inout Scenario) {
        var chance = generator(0x64_6973_6B73)
        let founders = scenario.founderRegions.count
        if chance.below(3) == 0 { scenario.loseDisk(chance.below(founders), at: scenario.anyTime(&chance)) }
        guard chance.below(3) == 0 else { return }
        for _ in 0...chance.below(6) {
            scenario.add(.decay(chance.below(founders), chunks: 1 + chance.below(60)), at: scenario.anyTime(&chance))
        }
    }

    /// Clients take and read snapshots. Where an operator can work, file systems also spend some time in the trash.
    private func drawUndo(_ scenario: inout Scenario) {
        var chance = generator(0x75_6E64_6F04_0F4F)
        guard SeededGenerator.mix(chance.state) % 5 == 0 else { return }
        let hasClones = scenario.clients.contains { $0.clones > 0 }
        for place in scenario.clients.indices { scenario.clients[place].snapshotPercent = 12 }
        for place in scenario.filesystems.indices {
            if scenario.filesystems[place].kind == .nfs { scenario.add(.scheduleSnapshots(place), at: scenario.anyTime(&chance)) }
            guard scenario.minority == nil, !hasClones else { continue }
            scenario.hireOperator()
            for _ in 0..<chance.below(3) {
                let span = Int64([500, 4_000, 25_000][chance.below(3)]) * 1_000_000
                let at = scenario.anyTime(&chance)
                scenario.add(.delete(place, nanoseconds: span), at: at)
            }
        }
    }

    /// A link is cut, or a disk stalls, for long enough that the nodes route around it. The link is between two regions or two machines.
    private func drawLastingFaults(_ scenario: inout Scenario) {
        var chance = generator(SeededGenerator.mix(0x72_656C_6179))
        let regions = scenario.founderRegions
        let (a, b) = (chance.below(regions.count), chance.below(regions.count))
        if chance.below(3) == 0, a != b, !scenario.needsPromptMoves {
            let sides = [a, b].map { node in regions[a] == regions[b] ? [node] : regions.indices.filter { regions[$0] == regions[node] } }
            let at = scenario.anyTime(&chance) / 4
            scenario.add(.cut(from: sides[0], to: sides[1]), at: at)
            if chance.below(3) != 0 { scenario.add(.cut(from: sides[1], to: sides[0]), at: at) }
        }
        guard chance.below(8) == 0 else { return }
        scenario.add(.stallDisk(a, nanoseconds: Int64(5 + chance.below(10)) * 1_000_000_000), at: scenario.anyTime(&chance) / 2)
    }

    /// One link is very slow for a while, or all links between regions are slow throughout the load.
    private func drawSlowLinks(_ scenario: inout Scenario) {
        var chance = generator(0x736C_6F77)
        guard chance.below(6) == 0, !scenario.needsPromptMoves else { return }
        let regions = scenario.founderRegions
        guard chance.below(2) == 0 else { return scenario.slowAllLinks(bytesPerSecond: [625_000, 1_250_000, 5_000_000][chance.below(3)]) }
        let (a, b, at) = (regions[chance.below(regions.count)], regions[chance.below(regions.count)], scenario.anyTime(&chance))
        let span = min(Duration.seconds(2 + chance.below(10)), scenario.duration - at)
        let rate: Int64 = [8_000, 64_000, 500_000][chance.below(3)]
        scenario.add(.slowLink(a, b, bytesPerSecond: rate, nanoseconds: span.inNanoseconds), at: at)
    }

    /// Every disk has a size, and some are small. A node with a low disk rightly empties the trash, so such worlds delete nothing.
    private func drawDiskSizes(_ scenario: inout Scenario) {
        var chance = generator(0x7369_7A65)
        guard chance.below(8) == 0, !scenario.needsPromptMoves, !scenario.usesTrash else { return }
        let sizes: [UInt64] = [256 << 10, 2 << 20, 1 << 30, 1 << 30]
        for node in 0..<scenario.options.nodeCount { scenario.options.diskSizes[node] = sizes[chance.below(sizes.count)] }
    }

    /// One machine's wall clock is wrong by hours or days, most often in worlds that use the trash.
    private func drawWrongClock(_ scenario: inout Scenario) {
        var chance = generator(0x636C_6F63_6B)
        guard chance.below(scenario.usesTrash ? 2 : 12) == 0 else { return }
        let hours: Int64 = [-72, -6, 6, 48, 72][chance.below(5)]
        let fault = Fault.stepClock(chance.below(scenario.founderRegions.count), nanoseconds: hours * 3_600_000_000_000)
        scenario.add(fault, at: chance.below(2) == 0 ? .zero : scenario.anyTime(&chance))
    }

    /// The cluster begins at the level of the previous release, and its machines are upgraded under load.
    private func drawUpgrade(_ scenario: inout Scenario) {
        var chance = generator(0x6C_6576_656C)
        guard chance.below(6) == 0 else { return }
        scenario.options.firstLevel = .floor
        for node in scenario.founderRegions.indices { scenario.add(.raiseLevel(node), at: scenario.anyTime(&chance)) }
    }
}

extension Scenario {
    /// By machine. The founders have the lowest numbers.
    fileprivate var founderRegions: [RegionID] {
        options.machines.flatMap { Array(repeating: $0.region, count: $0.count) }.dropLast(options.late.count)
    }

    /// Disks that are lost one after another need their replicas to move in between, which other faults can prevent.
    var needsPromptMoves: Bool { !hasOperator && faults.count(where: { $0.fault.lostDisk != nil }) > 1 }

    /// Slows every link between two regions for the whole load.
    mutating func slowAllLinks(bytesPerSecond rate: Int64) {
        var seen: [RegionID] = []
        let span = duration.inNanoseconds
        for region in options.machines.map(\.region) where !seen.contains(region) {
            for other in seen { add(.slowLink(region, other, bytesPerSecond: rate, nanoseconds: span), at: .zero) }
            seen.append(region)
        }
    }

    fileprivate var usesTrash: Bool { faults.contains { if case .delete = $0.fault { true } else { false } } }
    fileprivate var losesDisks: Bool { faults.contains { $0.fault.lostDisk != nil } }
    fileprivate func losesDisk(_ node: Int) -> Bool { faults.contains { $0.fault.lostDisk == node } }

    fileprivate func anyTime(_ chance: inout SeededGenerator) -> Duration {
        .milliseconds(chance.below(Int(duration.inNanoseconds / 1_000_000)))
    }

    fileprivate mutating func add(_ fault: Fault, at time: Duration) { faults.append(TimedFault(at: time, fault: fault)) }

    mutating func hireOperator() {
        hasOperator = true
        (options.upkeepInterval, options.garbageGrace) = (min(options.upkeepInterval, .seconds(3)), min(options.garbageGrace, .seconds(12)))
    }

    /// Unless no founder would be left.
    fileprivate mutating func loseDisk(_ node: Int, at time: Duration) {
        let staying = founderRegions.indices.filter { other in !losesDisk(other) && !faults.contains { $0.fault == .drain(other) } }
        if !losesDisk(node), staying.contains(where: { $0 != node }) { add(.replaceDisk(node), at: time) }
    }
}
