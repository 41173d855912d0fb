import Consensus
import Primitives
import Workloads

/// Draws the size limits of a swarm world.
///
/// A tiny limit must not make a correct cluster miss its deadlines. The two limits that bound throughput therefore have a floor, which
/// follows from the world's load: the window lets a replica receive a whole log in about ten seconds, and a disk syncs writes as fast
/// as they arrive.
struct SwarmLimits {
    private static let replayMilliseconds = 10_000
    /// The size of a typical entry.
    private static let entryBytes = 1_024
    /// The entries of a small cluster's catalog.
    private static let catalogEntries = 30

    private var chance: SeededGenerator

    init(seed: UInt64) { chance = SeededGenerator(seed: SeededGenerator.mix(seed) ^ 0x6C69_6D69_7473) }

    /// Half of the worlds keep the defaults. So do those whose replicas must move between two losses of disks.
    mutating func draw(_ scenario: inout Scenario) {
        guard chance.below(2) == 0, !scenario.needsPromptMoves else { return }
        drawLimits(&scenario, hasTinyWindow: chance.below(3) == 0)
    }

    mutating func drawLimits(_ scenario: inout Scenario, hasTinyWindow: Bool) {
        var limits = SizeLimits()
        var raft = limits.raft
        raft.maximumAppendBytes = pick([1, 2_048, 16_384, raft.maximumAppendBytes])
        raft.maximumAppendEntries = pick(hasTinyWindow ? [1, 1, 2] : [1, 4, 32, raft.maximumAppendEntries])
        raft.maximumInflightMessages = pick(hasTinyWindow ? [1, 1, 2] : [1, 4, 32, raft.maximumInflightMessages])
        raft.maximumInflightBytes = pick([1, 16_384, raft.maximumInflightBytes])
        raft.maximumApplyBytes = pick([1, 4_096, raft.maximumApplyBytes])
        raft.maximumApplyEntries = pick([1, 4, raft.maximumApplyEntries])
        raft.compactionKeepEntries = pick([0, 4, 32, raft.compactionKeepEntries])
        raft.compactionKeepBytes = pick([0, 8_192, raft.compactionKeepBytes, raft.compactionKeepBytes])
        if chance.below(4) == 0 { limits.snapshotBytes = pick([16_384, 131_072]) }
        if chance.below(2) == 0 { limits.largeChangeRecords = pick([4, 16, 64]) }

        let demand = Self.demand(of: scenario)
        let entriesPerAppend = max(1, min(raft.maximumAppendEntries, raft.maximumAppendBytes / Self.entryBytes))
        let appends = (demand.window + entriesPerAppend - 1) / entriesPerAppend
        raft.maximumInflightMessages = min(4_096, max(raft.maximumInflightMessages, appends))
        raft.maximumInflightBytes = max(raft.maximumInflightBytes, demand.window * Self.entryBytes)
        // A slow disk would build up a backlog that outlasts the fault.
        let hasSlowDisk = scenario.faults.contains { if case .slowDisk = $0.fault { true } else { false } }
        if chance.below(3) == 0, !hasSlowDisk { limits.writeBatch = max(pick([1, 4]), demand.batch) }
        limits.hasColdLeaves = limits.largeChangeRecords != nil && chance.below(2) == 0
        limits.raft = raft
        scenario.options.limits = limits
    }

    private mutating func pick(_ choices: [Int]) -> Int { choices[chance.below(choices.count)] }

    /// The entries that must fit in a window, and the writes that must fit in a sync.
    private static func demand(of scenario: Scenario) -> (window: Int, batch: Int) {
        let regions = scenario.options.machines.map(\.region)
        let syncMilliseconds = scenario.options.disk.syncMicroseconds.upperBound / 1_000 + 1
        func roundTrip(among regions: [RegionID]) -> Int {
            var longest: Int64 = 0
            for a in regions {
                for b in regions { longest = max(longest, scenario.options.map.link(from: a, to: b)?.roundTrip.inNanoseconds ?? 0) }
            }
            return Int(longest / 1_000_000) + syncMilliseconds
        }
        let seconds = Int(scenario.duration.inNanoseconds / 1_000_000_000)
        var (window, totalRate) = (catalogEntries * roundTrip(among: regions) / replayMilliseconds, 0)
        for (place, filesystem) in scenario.filesystems.enumerated() {
            let rate = entriesPerSecond(of: place, in: scenario)
            let replicated = filesystem.kind == .nfs ? [filesystem.home] : regions
            window = max(window, rate * seconds * roundTrip(among: replicated) / replayMilliseconds)
            totalRate += rate
        }
        // An entry takes up to two writes: its own, and one for the commit index.
        return (window + 1, 2 * totalRate * syncMilliseconds / 1_000 + 1)
    }

    /// An estimate for clients that never wait. A volume gets an entry every few jobs, and a network file system about one for each.
    private static func entriesPerSecond(of place: Int, in scenario: Scenario) -> Int {
        var jobs = 0
        for plan in scenario.clients where plan.filesystem == place {
            let think = max(1, (plan.thinkMilliseconds.lowerBound + plan.thinkMilliseconds.upperBound) / 2)
            jobs += plan.regions.count * plan.count * 1_000 / think
        }
        for plan in scenario.mounts where plan.filesystem == place { jobs += plan.regions.count * plan.count * 4 }
        for plan in scenario.nfsClients where plan.filesystem == place { jobs += plan.regions.count * plan.count * 20 }
        return 1 + (scenario.filesystems[place].kind == .volume ? jobs / 4 : jobs)
    }
}
