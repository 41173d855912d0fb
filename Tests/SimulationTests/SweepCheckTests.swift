import Comparison
import NodeCore
import Primitives
import SettingsFiles
import StorageSimulation
import Testing

@testable import Simulation

/// No chunk is swept that a file names: seen at the sweep, on both kinds of disks.
@Suite struct SweepCheckTests {
    private func run(_ storage: String, mutant: Mutant? = nil) throws -> ClusterRun {
        let text = """
            schema: 1
            name: sweeps
            title: Sweeps
            map: toy
            storage: \(storage)
            nodes: {north: 3, south: 1}
            filesystems:
              - {name: share, kind: nfs, home: north}
            clients:
              - {filesystem: share, files: 12, large_one_in: 1, large_bytes: [5000, 9000], think_ms: [200, 400]}
            duration_s: 15
            nodes_settings: {upkeep_interval_s: 1, garbage_grace_s: 4}
            """
        let scenario = try Scenario(settings: SettingsFile.parse(text, name: "s.yaml"), map: SettingsLibrary.map("toy"))
        var run = ClusterRun(scenario, seed: 1, mutant: mutant, storage: NodeStorage.maker(), sink: nil)
        _ = run.run()
        #expect((run.sim.world.hosts[0].disk.storage != nil) == (storage == "real"))
        return run
    }

    /// The other replicas have the chunk and repair brings it back, so that no other checker sees anything.
    @Test(arguments: ["stand-in", "real"]) func oneCopyOfSeveralIsSeen(storage: String) throws {
        let found = try run(storage, mutant: .marksLost).sim.world.violations
        #expect(!found.isEmpty && found.allSatisfy { $0.kind == .content && $0.text.hasPrefix("n1 swept chunk") }, "\(found)")
    }

    @Test(arguments: ["stand-in", "real"]) func whoKnowsNoNameMaySweepAllButTheLastCopy(storage: String) throws {
        var world = try run(storage).sim.world
        #expect(world.violations == [] && world.statistics.swept > 0)
        let files = try #require(world.replica(of: 0))
        let chunk = try #require(try NamedChunks(files.namespace).chunks.first)
        let holders = world.hosts.indices.filter { world.liesDurably(chunk, $0) }
        #expect(holders.count > 1)
        world.now += 60_000_000_000
        for node in holders {
            #expect(world.violations == [])
            world.hosts[node].namesOfLastRound = [:]
            _ = world.sweep([chunk], .seconds(4), node)
        }
        #expect(world.violations.count == 1 && world.violations.allSatisfy { $0.text.contains("swept the last copy") })
    }
}
