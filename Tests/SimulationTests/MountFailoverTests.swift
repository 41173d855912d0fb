import Comparison
import NodeCore
import SettingsFiles
import TestSupport
import Testing

@testable import Simulation

@Suite struct MountFailoverTests {
    private func violations(seed: UInt64, mutant: NodeMutant? = nil) throws -> [Violation] {
        let scenario = try Scenario(settings: SettingsLibrary.scenario("mount-failover"), map: SettingsLibrary.map("aws"))
        var run = ClusterRun(scenario, seed: seed, mutant: nil, storage: nil, sink: nil)
        run.sim.world.nodeMutant = mutant
        return run.run().violations
    }

    @Test(arguments: Tier.cases(1...50 as ClosedRange<UInt64>, quick: 1))
    func mountsKeepWhatWasAcknowledged(seed: UInt64) throws { #expect(try violations(seed: seed) == []) }

    @Test(.enabled(if: Tier.isLong, "runs in make test-long")) func aFormerExclusiveWriterIsCaught() throws {
        var scenario = try Scenario(settings: SettingsLibrary.scenario("mount-failover"), map: SettingsLibrary.map("aws"))
        scenario.mounts[0].isExclusive = true
        #expect(Simulation.run(scenario, seed: 1).violations == [])
        // Only a writer whose node misses the revocation of its lease still commits.
        let isCaught = (1...30 as ClosedRange<UInt64>).contains { seed in
            var run = ClusterRun(scenario, seed: seed, mutant: nil, storage: nil, sink: nil)
            run.sim.world.nodeMutant = .formerWriterAdmitted
            return run.run().violations.contains { $0.kind == .volume }
        }
        #expect(isCaught)
    }

    @Test func aSyncWithoutALeaseIsCaught() throws {
        let text = """
            schema: 1
            name: writer-cut-off
            title: Exclusive writers are cut off for longer than their lease
            map: aws
            nodes: {us-east-1: 1, eu-west-1: 1, ap-northeast-1: 1}
            filesystems: [{name: data, kind: volume, home: us-east-1}]
            mounts: [{filesystem: data, per_region: 1}]
            duration_s: 80
            faults:
              - {at_s: 10, for_s: 25, isolate: eu-west-1/1}
              - {at_s: 45, for_s: 25, isolate: ap-northeast-1/1}
            """
        var scenario = try Scenario(settings: SettingsFile.parse(text, name: "s.yaml"), map: SettingsLibrary.map("aws"))
        scenario.mounts[0].isExclusive = true
        let seed = (1...200 as ClosedRange<UInt64>).first { seed in
            var run = ClusterRun(scenario, seed: seed, mutant: nil, storage: nil, sink: nil)
            run.sim.world.nodeMutant = .syncWithoutLease
            return run.run().violations.contains { $0.text.contains("was synced under claim") }
        }
        #expect(Simulation.run(scenario, seed: try #require(seed)).violations == [])
    }

    @Test(.enabled(if: Tier.isLong, "runs in make test-long"), arguments: [NodeMutant.attemptForgotten, .receiptsIgnored])
    func aFaultyFailoverIsCaught(mutant: NodeMutant) throws {
        #expect(try (1...10).contains { try violations(seed: $0, mutant: mutant).contains { $0.kind == .content } })
    }
}
