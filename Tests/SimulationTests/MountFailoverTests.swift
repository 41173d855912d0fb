import Comparison
import NodeCore
import TestSupport
import Testing

@testable import Simulation

@Suite struct MountFailoverTests {
    private func violations(seed: UInt64, mutant: NodeMutant? = nil) throws -> [Violation] {
        let scenario = try Scenario(settings: SettingsLibrary.scenario("mount-failover"), map: SettingsLibrary.map("aws"))
        var run = ClusterRun(scenario, seed: seed, mutant: nil, storage: nil, sink: nil)
        run.world.nodeMutant = mutant
        return run.run().violations
    }

    @Test(arguments: Tier.cases(1...50 as ClosedRange<UInt64>, quick: 3))
    func mountsKeepWhatWasAcknowledged(seed: UInt64) throws { #expect(try violations(seed: seed) == []) }

    @Test func aFormerExclusiveWriterIsCaught() throws {
        var scenario = try Scenario(settings: SettingsLibrary.scenario("mount-failover"), map: SettingsLibrary.map("aws"))
        scenario.mounts[0].isExclusive = true
        #expect(Simulation.run(scenario, seed: 1).violations == [])
        var run = ClusterRun(scenario, seed: 1, mutant: nil, storage: nil, sink: nil)
        run.world.nodeMutant = .formerWriterAdmitted
        let found = run.run().violations
        #expect(found.contains { $0.kind == .volume })
    }

    @Test(arguments: [NodeMutant.attemptForgotten, .receiptsIgnored])
    func aFaultyFailoverIsCaught(mutant: NodeMutant) throws {
        #expect(try (1...10).contains { try violations(seed: $0, mutant: mutant).contains { $0.kind == .content } })
    }
}
