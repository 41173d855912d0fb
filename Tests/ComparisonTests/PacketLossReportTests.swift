import Comparison
import Primitives
import Reports
import SettingsFiles
import Testing
import Workloads

@Suite struct PacketLossReportTests {
    private func summary(_ losses: [String], shaping: String = "simulated") throws -> ComparisonReport.MapSummary {
        let links = zip(["b", "c", "d", "e"], losses).map { "{between: [a, \($0)], rtt_ms: 70, loss_percent: \($1)}" }
        let map = try RegionMap(settings: SettingsFile.parse("links: [\(links.joined(separator: ", "))]", name: "t.yaml"))
        return ComparisonReport.MapSummary(map, primary: RegionID("a"), shaping: shaping) { _, _ in nil }
    }

    @Test func eachDirectionHasItsLoss() throws {
        let map = try summary(["2.5", "[0, 7]"])
        #expect(map.links.map(\.lossPercent) == [2.5, 0, 2.5, 7])
        #expect(map.packetLoss == "The packet loss is 2.5 % each way on a–b and 0 % from a to c (7 % back), modelled as TCP with CUBIC.")
    }

    @Test func theSentenceIsShortAndNamesRealTCP() throws {
        #expect(try summary(["0"]).packetLoss == nil)
        let sentence = try summary(["1", "1", "1", "1"], shaping: "shaped by a router between network namespaces").packetLoss
        #expect(sentence?.hasSuffix("a–d and on 1 more link, handled by the kernel's TCP with CUBIC.") == true)
    }
}
