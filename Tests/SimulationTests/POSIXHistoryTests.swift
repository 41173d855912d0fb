import Comparison
import Primitives
import SettingsFiles
import TestSupport
import Testing
import Workloads

@testable import Simulation

/// Random histories of calls against a small model file system.
@Suite struct POSIXHistoryTests {
    /// Batches of 50 histories of three clients on the namespace machine itself.
    @Test(arguments: Tier.cases(0..<8 as Range<UInt64>, quick: 2))
    func theNamespaceBehavesAsTheModel(batch: UInt64) {
        for seed in (batch * 50 + 1)...(batch * 50 + 50) {
            if let failure = POSIXHistory.checkNamespace(seed: seed, count: 250) { Issue.record("\(failure)") }
        }
    }

    /// Says that it has cut a file, and has not: only a later call shows it.
    private struct Forgetful: POSIXBackend {
        var namespace = POSIXNamespace()

        mutating func perform(_ call: POSIXCall) -> POSIXAnswer? {
            guard case .truncate = call.kind else { return namespace.perform(call) }
            var copy = namespace
            return copy.perform(call)
        }
    }

    @Test func aWrongAnswerIsFoundAndShrunk() throws {
        let failures = (1...10 as ClosedRange<UInt64>).compactMap { POSIXHistory.check(seed: $0, count: 250, on: Forgetful()) }
        let shortest = try #require(failures.min { $0.shrunk.calls.count < $1.shrunk.calls.count })
        // The file is made, cut and looked at.
        #expect(shortest.shrunk.calls.count == 3 && shortest.description.hasSuffix(shortest.shrunk.text), "\(shortest)")
        for failure in failures {
            var (wrong, right) = (Forgetful(), POSIXNamespace())
            let (there, here) = (failure.shrunk.check(&wrong), failure.shrunk.check(&right))
            #expect(there != nil && here == nil && failure.shrunk.calls.count <= 10, "\(failure)")
        }
    }

    /// Batches of 50 histories of three clients in three regions, through a simulated cluster.
    @Test(arguments: Tier.cases(0..<4 as Range<UInt64>, quick: 1))
    func aClusterBehavesAsTheModel(batch: UInt64) throws {
        let map = try SettingsLibrary.map("toy")
        let machines = map.regions.prefix(3).map { WorldOptions.Machines(region: $0.id, count: 1) }
        var cluster = try POSIXCluster(map: map, machines: machines, clients: 3, seed: batch + 1)
        for seed in (batch * 50 + 1)...(batch * 50 + 50) {
            if let failure = cluster.check(seed: seed, count: 60) {
                Issue.record("\(failure)")
                return
            }
        }
    }

    /// Batches of 25 histories on a volume: each client stages in a session of its own, which is committed when another goes on.
    @Test(arguments: Tier.cases(0..<4 as Range<UInt64>, quick: 1))
    func aVolumeBehavesAsTheModel(batch: UInt64) throws {
        let map = try SettingsLibrary.map("toy")
        let machines = map.regions.prefix(3).map { WorldOptions.Machines(region: $0.id, count: 1) }
        var cluster = try POSIXCluster(map: map, machines: machines, kind: .volume, clients: 3, seed: batch + 1)
        for seed in (batch * 25 + 1)...(batch * 25 + 25) {
            if let failure = cluster.check(seed: seed, count: 60) {
                Issue.record("\(failure)")
                return
            }
        }
    }
}
