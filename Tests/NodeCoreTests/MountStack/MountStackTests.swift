import AtollClient
import FileAPI
import Foundation
import NIOCore
import NodeCore
import Primitives
import TestSupport
import Testing

@testable import FUSEMount

/// Threads on one mount of a volume, with lost replies, node deaths, failed commits, pruning, reloads and token rotations.
/// See `MountStackRun`.
@Suite struct MountStackTests {
    private static let seeds = UInt64(Tier.count("ATOLL_STACK_SEEDS", quick: 3, long: 6))

    @Test func everyReadAndEveryVersionIsExact() async throws {
        var (steps, deaths, rotations, directReads) = (0, 0, 0, 0)
        for seed in 1...Self.seeds {
            let run = try await MountStackRun.run(seed: seed, steps: 150)
            #expect(run.violations == [])
            (steps, deaths, rotations) = (steps + run.steps, deaths + run.deaths, rotations + run.rotations)
            directReads += run.directReads
        }
        #expect(deaths >= Self.seeds && rotations >= Self.seeds, "the faults must include failovers and token rotations")
        #expect(directReads >= 3 * Self.seeds, "the mount must read from the holders")
        print("\(Self.seeds) seeds, \(steps) steps, \(deaths) node deaths, \(rotations) token rotations, \(directReads) direct reads")
    }

    @Test func theCheckerCatchesOutdatedLayouts() async throws {
        for seed in 1...UInt64(10) {
            let run = try await MountStackRun.run(seed: seed, steps: 150, holders: .outdatedLayouts)
            if run.violations.contains(where: { $0.contains("a read of") }) { return }
        }
        Issue.record("10 seeds did not catch it")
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
        #expect(
            counts.keys.sorted() == [
                "direct reads", "late requests", "lost replies", "mount deaths", "moves", "reads", "refused writes", "reloads",
                "restarts under a lock",
                "rotations", "rotations under a lock",
            ])
    }

    @Test(arguments: [NodeMutant.changesUnnoticed, .lockNotReclaimed, .predecessorNotFenced, .receiptsIgnored])
    func theCheckerOfHostsCatches(
        _ mutant: NodeMutant
    ) async throws {
        for seed in 1...UInt64(20) where try await HostsRun.run(seed: seed, steps: 60, nodes: 1, mutant: mutant).violation != nil { return }
        Issue.record("20 seeds did not catch it")
    }

    @Test func theCheckerOfHostsCatchesARotationThatForgetsTheOldToken() async throws {
        for seed in 1...UInt64(20) where try await HostsRun.run(seed: seed, steps: 60, nodes: 1, forgetsOldTokens: true).violation != nil {
            return
        }
        Issue.record("20 seeds did not catch it")
    }

    /// The leader's restart loses the uncommitted writes, and the first attempt to send them again fails too.
    @Test(arguments: 1...seeds) func concurrentWritesOutlastTheLossOfTheLeader(seed: UInt64) async throws {
        let cluster = try InProcessCluster(seed: seed)
        defer { cluster.stop() }
        let endpoint = try await cluster.endpoint(of: try cluster.createNetworkFileSystem(quota: 1 << 20))
        let mount = TestMount(endpoint, kind: .nfs)
        try await mount.put([], as: "file")
        let (handle, _) = try await endpoint.perform(.open(path: FilePath("file")!, mode: .write), payload: nil).outcome.value.opened()
        @Sendable func write(_ number: Int) async throws {
            let record = ByteBuffer(repeating: UInt8(number + 1), count: 100)
            _ = try await endpoint.perform(.write(handle: handle, offset: UInt64(100 * number)), payload: record)
        }
        for number in 0..<4 { try await write(number) }
        cluster.paused { nodes in
            nodes.run(for: .seconds(1))
            nodes.fail(cluster.nearNodes)
            nodes.restart(cluster.nearNodes)
        }
        cluster.injectOnce(.lostReply) { if case .open = $0 { true } else { false } }
        async let flushed = endpoint.perform(.flush(handle: handle), payload: nil)
        for number in 4..<40 { try await write(number) }
        _ = try await flushed
        _ = try await endpoint.perform(.flush(handle: handle), payload: nil)
        #expect(try await mount.get("file") == (1...40).flatMap { [UInt8](repeating: $0, count: 100) })
        await endpoint.end(closes: false)
    }
}
