import Comparison
import SettingsFiles
import Testing
import Workloads

@testable import Simulation

@Suite struct DiskSpaceTests {
    @Test func aSmallDiskFillsAndRefusesWrites() throws {
        let text = """
            schema: 1
            name: small
            title: A small disk
            nodes: {us-east-1: 1}
            disk_sizes: [{at: us-east-1/1, size: 256KiB}]
            filesystems: [{name: data, kind: volume, home: us-east-1}]
            clients: [{filesystem: data, large_one_in: 1}]
            duration_s: 8
            """
        let scenario = try Scenario(settings: SettingsFile.parse(text, name: "small.yaml"), map: SettingsLibrary.map("aws"))
        let result = Simulation.run(scenario, seed: 1)
        #expect(result.violations == [])
        #expect(result.statistics.coverage.faults.contains(.fullDisk) && result.statistics.failedOperations > 0)
    }
}
