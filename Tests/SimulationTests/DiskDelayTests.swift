import Comparison
import Primitives
import SettingsFiles
import Testing

@testable import Simulation

@Suite struct DiskDelayTests {
    /// A workload's largest file is 16 GiB, and a node stores it in one write.
    @Test func theLargestFileTakesItsSizeOverTheThroughput() throws {
        var options = WorldOptions(map: try SettingsLibrary.map("toy"), machines: [.init(region: RegionID("north"), count: 1)])
        options.disk.bytesPerSecond = 1 << 30
        var world = World(options, seed: 1)
        let nanoseconds = world.diskDelay(0, bytes: 16 << 30)
        #expect(nanoseconds / 1_000_000_000 == 16)
    }
}
