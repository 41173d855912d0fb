import Foundation
import NodeCore
import TestSupport
import Testing

/// Threads on one mount of a volume, with lost replies, node deaths, failed commits, pruning and reloads. See `MountStackRun`.
@Suite struct MountStackTests {
    private static let seeds = UInt64(Tier.count("ATOLL_STACK_SEEDS", quick: 3, long: 6))

    @Test func everyReadAndEveryVersionIsExact() async throws {
        var (steps, deaths) = (0, 0)
        for seed in 1...Self.seeds {
            let run = try await MountStackRun.run(seed: seed, steps: 150)
            #expect(run.violations == [])
            (steps, deaths) = (steps + run.steps, deaths + run.deaths)
        }
        #expect(deaths >= Self.seeds, "the faults must include failovers")
        print("\(Self.seeds) seeds, \(steps) steps, \(deaths) node deaths")
    }

    @Test(arguments: [NodeMutant.syncForgotten, .restoredOnNewest, .attemptForgotten])
    func theCheckerCatches(_ mutant: NodeMutant) async throws {
        for seed in 1...UInt64(40) where try await !MountStackRun.run(seed: seed, steps: 150, mutant: mutant).violations.isEmpty { return }
        Issue.record("40 seeds did not catch it")
    }

    @Test(arguments: [1, 3]) func severalHostsAreExact(nodes: Int) async throws {
        var counts: [String: Int] = [:]
        for seed in 1...Self.seeds {
            let run = try await HostsRun.run(seed: seed, steps: 60, nodes: nodes)
            #expect(run.violation == nil)
            counts.merge(run.counts, uniquingKeysWith: +)
        }
        #expect(counts.keys.sorted() == ["mount deaths", "moves", "reads", "refused writes", "reloads", "restarts under a lock"])
    }

    @Test(arguments: [NodeMutant.changesUnnoticed, .lockNotReclaimed]) func theCheckerOfHostsCatches(_ mutant: NodeMutant) async throws {
        for seed in 1...UInt64(20) where try await HostsRun.run(seed: seed, steps: 60, nodes: 1, mutant: mutant).violation != nil { return }
        Issue.record("20 seeds did not catch it")
    }
}
