import Comparison
import Foundation
import Primitives
import Reports
import SettingsFiles
import Testing

@Suite struct RingLayoutTests {
    @Test func regionsWithoutCoordinatesFillThePicture() throws {
        let map = try RegionMapSource(Array("fra,nyc,85\nfra,sao,205\nnyc,sao,115".utf8), path: "t.csv").map()
        let html = RegionDrawing(.init(map, primary: RegionID("fra"), shaping: "simulated") { _, _ in nil }).html()
        let wide = try #require(html.components(separatedBy: "<svg ").dropFirst().first)
        let positions = wide.matches(of: /<text x="([-0-9.]+)"[^>]*>(?:fra|nyc|sao)</).compactMap { Double($0.1) }.sorted()
        try #require(positions.count == 3)
        #expect(positions[2] - positions[0] > 400)
    }
}
