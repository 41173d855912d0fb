import Comparison
import Primitives
import SettingsFiles
import Testing

@testable import Simulation

/// What a world may lose, or leave broken, so that the others can go on.
@Suite struct DiskLossesTests {
    /// Found by `atoll simulate swarm --seed 5299 --storage real`: the home of a network file system had one machine from the beginning and
    /// one that joined late. Either may be its only voter by the end, so that neither can be left out.
    @Test(arguments: [0, 3]) func whoJoinsLateMayVoteByTheEnd(leftOut: Int) throws {
        let regions = ["us-east-1", "eu-west-1", "ap-northeast-1", "us-east-1"].map { RegionID($0) }
        var options = WorldOptions(map: try SettingsLibrary.map("aws"), machines: regions.map { .init(region: $0, count: 1) })
        options.late = [3]
        var scenario = Scenario(name: "late", title: "Late", options: options)
        scenario.filesystems = [.init(name: "share", kind: .nfs, home: regions[0])]
        // Where the last machine never comes, the file system is away with the first, or whole without the last.
        #expect(DiskLosses(scenario).objection(leavingOut: [leftOut]) == nil)
        scenario.faults = [.init(at: .seconds(5), fault: .restart(3))]
        let objection = DiskLosses(scenario).objection(leavingOut: [leftOut])
        #expect(objection == "would leave share no majority: 1 of its 1 voters may be among them")
    }
}
