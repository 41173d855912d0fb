import Comparison
import Consensus
import SettingsFiles
import Testing
import Workloads

@testable import Simulation

@Suite struct SizeLimitsTests {
    @Test func theSwarmDrawsBothExtremes() throws {
        let map = try SettingsLibrary.map("aws")
        let drawn = (1...400 as ClosedRange<UInt64>).map { Scenario.swarm(map, seed: $0).options.limits }
        #expect(drawn.contains { $0.raft == RaftSettings() })
        #expect(drawn.contains { $0.raft.maximumAppendEntries == 1 && $0.raft.maximumInflightMessages == 1 })
        #expect(drawn.contains { $0.largeChangeRecords == 4 } && drawn.contains { $0.writeBatch == 1 })
    }

    @Test func aClusterWorksWithTheSmallestLimits() throws {
        let text = """
            schema: 1
            name: tiny
            title: Tiny limits
            nodes: {us-east-1: 3}
            filesystems: [{name: data, kind: volume, home: us-east-1}]
            clients: [{filesystem: data}]
            duration_s: 8
            nodes_settings: {append_entries: 1, inflight_appends: 1, apply_entries: 1, write_batch: 1, large_change_records: 4}
            faults: [{at_s: 2, for_s: 3, crash: us-east-1/2}]
            expect: {commits_min: 1}
            """
        let scenario = try Scenario(settings: SettingsFile.parse(text, name: "tiny.yaml"), map: SettingsLibrary.map("aws"))
        #expect(scenario.options.limits.raft.maximumInflightMessages == 1)
        #expect(Simulation.run(scenario, seed: 1).violations == [])
    }
}
