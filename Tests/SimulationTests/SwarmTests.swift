import Catalog
import Comparison
import Primitives
import SettingsFiles
import StorageSimulation
import TestSupport
import Testing

@testable import Simulation

/// Random worlds: see docs/internals/simulation.md.
@Suite struct SwarmTests {
    static let map = try! SettingsLibrary.map("aws")
    /// The operations of worlds in which every node crashes within the first second of the load, and stays down until it ends.
    private static let earlyOutages: [UInt64: Int] = [31: 13]

    /// Ten seeds a batch. A failure says which command repeats it.
    @Test(arguments: Tier.cases(0..<20 as Range<UInt64>, quick: 2))
    func whatIsPromisedHolds(batch: UInt64) {
        for seed in (batch * 10 + 1)...(batch * 10 + 10) {
            let result = Simulation.run(Scenario.swarm(Self.map, seed: seed).thorough, seed: seed, storage: NodeStorage.maker())
            #expect(result.violations.isEmpty, "atoll simulate swarm --seed \(seed): \(result.violations.map(\.description))")
            #expect(result.statistics.operations >= Self.earlyOutages[seed, default: 21], "seed \(seed) did nothing")
            if let difference = TraceHashTests.recorded.difference("swarm", result) { Issue.record("\(difference)") }
        }
    }

    /// Seeds that once found something; what it was stands beside them.
    @Test(
        .enabled(if: Tier.isLong, "runs in make test-long"),
        arguments: [
            // A commit brought a file back that another had removed, and did not say so.
            1, 5, 10, 11,
            // The simulator's own: two disks were lost while the machine that could stand in for one had left.
            3_286,
            // Of two lost voters one could be replaced, and was not.
            3_965,
            // The simulator's own: a lock had gone with the lease of a machine that stood still, and still counted as held.
            4_495,
            // An edited file came back under a name of conflict though its own was free.
            598,
        ] as [UInt64])
    func whatWasFoundIsMended(seed: UInt64) {
        let result = Simulation.run(.swarm(Self.map, seed: seed, storage: .standIn), seed: seed)
        let words = "atoll simulate swarm --seed \(seed) --storage stand-in"
        #expect(result.violations.isEmpty, "\(words): \(result.violations.map(\.description))")
    }

    @Test(
        .enabled(if: Tier.isLong, "runs in make test-long"),
        arguments: [
            // Of two regions, the home gets the majority of the voters once a second machine joins it, so it cannot stay broken.
            920_462,
            // A node that has left restarts after its clock stepped back, and must be seen alive again.
            930_763,
            // Disks are lost one by one after a route has become very slow.
            930_926,
            // The same while a machine crashes in a loop.
            941_402,
            // A machine with an emptied disk fails to start shortly before the faults end.
            941_859,
            // A node keeps a removed open file for the second time.
            8_201_435,
            // A volume is rebuilt from a draining node that its plan no longer names.
            8_200_431,
            // A new replica's neighbour lacks the version at which it joined.
            9_000_243,
            // A single replica's chunk decays between its verification and the removal of a drained machine, which has the other copy.
            9_100_087,
            // A replica leaves the machine that the verifying client has chosen.
            9_103_582,
            // The answer to a cancelled fetch reaches a region after its exclusion.
            9_310_141,
            // A recovered volume's single voter commits just after the next plan is made.
            9_311_322,
            // A machine stays paused, and the lease of its lock ends 30 s after its last renewal.
            9_312_195,
            // All of a region's replicas are on machines that stay down, beside one that has none.
            9_312_896,
            // A file is renamed and renamed back, and two rollbacks then restore its ctime.
            9_500_214,
            // A follower receives a long backlog in one append, on a disk with small log segments.
            9_502_102,
            // A file system's only replica restarts, and stays paused before it has applied its log.
            9_503_132,
            // A node that was replaced while it was down returns during a later change of the plan.
            9_602_930,
            // Both stored copies of a chunk are lost, and a reader's cache has the last one.
            9_609_335,
            // A node leaves less than a millisecond before the faults end.
            9_700_246,
            // A bit of a snapshot's version field decays.
            9_701_807,
            // A paused candidate wins an old term after another node has been elected.
            9_803_598,
            // The catalog's plan promotes a learner that has just lost its power and been removed, beside a lost voter.
            9_812_120,
            // A replica is removed while its writes wait for a stalled disk.
            830_574,
            // A region is excluded and added again. Its new replica replays entries that list it as a member.
            1_402_592, 1_404_164,
            // A commit waits for its own replica, from which the volume is then rebuilt without it.
            1_403_215,
            // The first write is acknowledged just after the plan has gained a voter.
            1_501_627,
            // A volume leaves a region and returns while one of its first voters is down, who then asks the emptied ones for votes.
            1_600_807,
        ] as [UInt64])
    func rareWorldsConverge(seed: UInt64) {
        let result = Simulation.run(.swarm(Self.map, seed: seed), seed: seed, storage: NodeStorage.maker())
        #expect(result.violations.isEmpty, "\(result.violations.map(\.description))")
    }

    /// That name of conflict came to light in the run with a mutant, which explains stale reads and no wrong merge.
    @Test func whatWasFoundBesideAMutantIsMended() {
        let result = Simulation.run(.swarm(Self.map, seed: 598), seed: 598, mutant: .leaseWithoutBound)
        #expect(result.violations.filter { $0.kind != Mutant.leaseWithoutBound.kind } == [])
    }

    /// What the second list has comes up, too.
    @Test func everyKindOfFaultIsDrawn() {
        var seen: Set<String> = []
        for seed in 1...400 as ClosedRange<UInt64> {
            let scenario = Scenario.swarm(Self.map, seed: seed)
            if !scenario.options.late.isEmpty { seen.insert("late") }
            if scenario.options.replicaGrace < .seconds(300) { seen.insert("grace") }
            if scenario.clients.contains(where: { $0.clones > 0 }) { seen.insert("clones") }
            if let minority = scenario.minority { seen.insert("minority: \(minority.state.rawValue)") }
            var lost = 0
            for fault in scenario.faults.map(\.fault) {
                switch fault {
                case .shift: seen.insert("shift")
                case .lossy: seen.insert("lossy")
                case .driftClock: seen.insert("drift")
                case .leave: seen.insert("leave")
                case .upgrade(_, _, _, true): seen.insert("poison")
                case .upgrade(_, Program.wire + 1, _, _): seen.insert("only the new wire")
                case .replaceDisk: lost += 1
                case .rot(_, let part):
                    lost += 1
                    seen.insert("rot: \(part.rawValue)")
                case .decay: if lost > 0 { seen.insert("decay after a loss") }
                default: break
                }
            }
            if lost > 1 { seen.insert("disks") }
        }
        #expect(
            seen == [
                "late", "grace", "clones", "minority: crash", "minority: pause", "minority: isolate", "shift", "lossy", "drift", "leave",
                "poison",
                "only the new wire", "disks", "decay after a loss", "rot: log", "rot: snapshots",
            ])
    }

    /// Counts what has happened in the runs. Worlds that plan too few of the faults to add a pair are skipped.
    @Test func everyFeatureMeetsEveryFault() {
        var table = CoverageTable()
        for seed in 1...2_000 as ClosedRange<UInt64> where !table.missingPairs.isEmpty {
            let scenario = Scenario.swarm(Self.map, seed: seed)
            var planned = Set(scenario.faults.compactMap { Self.kind(of: $0.fault) })
            if scenario.options.replicaGrace < .seconds(300) { planned.insert(.move) }
            let features = Coverage.Feature.allCases.filter { Self.mayUse($0, scenario) }
            let wanted = planned.filter { fault in features.contains { $0.faults.contains(fault) && table[$0, fault] == 0 } }
            guard planned.count >= 3, !wanted.isEmpty else { continue }
            let result = Simulation.run(scenario, seed: seed, storage: NodeStorage.maker())
            #expect(result.violations.isEmpty, "atoll simulate swarm --seed \(seed): \(result.violations.map(\.description))")
            table.add(result.statistics.coverage)
        }
        #expect(table.missingPairs == [])
    }

    private static func mayUse(_ feature: Coverage.Feature, _ scenario: Scenario) -> Bool {
        switch feature {
        case .mounts, .exclusiveWriters: !scenario.mounts.isEmpty
        case .directReads: scenario.clients.contains(where: \.readsDirectly)
        case .cutovers: scenario.cutoverSource != nil
        case .nfsClients: !scenario.nfsClients.isEmpty
        case .restores: scenario.clients.contains { $0.restorePercent > 0 }
        case .undoHistory: scenario.options.softVersionLimit != nil && scenario.filesystems.contains { $0.kind == .volume }
        default: true
        }
    }

    private static func kind(of fault: Fault) -> Coverage.FaultKind? {
        switch fault {
        case .replaceDisk, .rot: .lostDisk
        case .decay: .decay
        case .fillDisk: .fullDisk
        case .cut: .partition
        case .setRegions, .drain: .move
        default: nil
        }
    }

    /// In the first two, a restarted replica replays its log in small batches. Then a read waits for a relay during a move, a recovery
    /// meets a drain, a recovery meets a lagging voter, a proposal outlives its copies, a snapshot reaches a replica before it starts,
    /// a session is opened on a paused node, a recovery meets a node that is still loading, a node with corrupt chunks restarts during
    /// the final survey, a recovery counts a first voter that never had a replica, a lagging replica meets two attempts at a clone, a
    /// crash undoes the deletion of a replica, and a replica that a move has dropped is still loading.
    @Test(
        .enabled(if: Tier.isLong, "runs in make test-long"),
        arguments: [
            174, 637, 3_724, 10_796, 10_868, 71_189, 200_880, 201_546, 950_135, 3_000_236, 4_006_697, 6_009_258, 7_004_581, 7_007_587,
        ] as [UInt64])
    func worldsThatHaveFoundBugsStayClean(seed: UInt64) {
        #expect(Simulation.run(.swarm(Self.map, seed: seed), seed: seed, storage: NodeStorage.maker()).violations == [])
    }

    /// A follower hears its leader through a relay before it has one itself, so its request for a read index is lost.
    @Test func aSessionOpensOnceARelayServes() {
        #expect(Simulation.run(.swarm(Self.map, seed: 50_693), seed: 50_693, storage: NodeStorage.maker()).violations == [])
    }

    @Test func mostWorldsRunAtTheNewestLevel() {
        let levels = (1...600 as ClosedRange<UInt64>).map { Scenario.swarm(Self.map, seed: $0).options.firstLevel }
        #expect(levels.count { $0 == .newest } > 450)
        #expect(Set(levels) == [.floor, .newest])
    }

    @Test func theSameSeedGivesTheSameTrace() {
        let first = Simulation.run(.swarm(Self.map, seed: 7), seed: 7, storage: NodeStorage.maker())
        let second = Simulation.run(.swarm(Self.map, seed: 7), seed: 7, storage: NodeStorage.maker())
        #expect(first.traceHash == second.traceHash)
        #expect(first.statistics == second.statistics)
        #expect(first.traceHash != Simulation.run(.swarm(Self.map, seed: 8), seed: 8, storage: NodeStorage.maker()).traceHash)
    }

    /// Writing the event log changes nothing.
    @Test func theTraceIsTheSameWithAndWithoutItsText() {
        var lines = 0
        let told = Simulation.run(.swarm(Self.map, seed: 4), seed: 4, storage: NodeStorage.maker(), sink: { _ in lines += 1 })
        #expect(told.traceHash == Simulation.run(.swarm(Self.map, seed: 4), seed: 4, storage: NodeStorage.maker()).traceHash)
        #expect(lines > 1_000)
    }

    @Test func progressCountsChecks() {
        var told: [UInt64] = []
        let result = Simulation.run(
            .swarm(Self.map, seed: 2), seed: 2, storage: NodeStorage.maker(),
            onProgress: { progress in
                told.append(progress.checks)
                return true
            })
        let last = told.last ?? 0
        #expect(told == told.sorted() && last <= result.statistics.checks.checked)
        #expect(last > result.statistics.operations, "an operation is looked at by several checkers")
    }

    @Test func aRunCanBeStopped() {
        let result = Simulation.run(
            .swarm(Self.map, seed: 2), seed: 2, storage: NodeStorage.maker(), onProgress: { $0.simulated < .seconds(3) })
        #expect(result.wasStopped)
        #expect(result.simulated < .seconds(6))
        #expect(result.stop == RunStop(at: result.simulated, phase: "load"))
        // What was not looked at in the end has not held.
        #expect(result.violations.isEmpty && result.verdicts.allSatisfy { $0.word == .stopped }, "\(result.verdicts)")
    }
}
