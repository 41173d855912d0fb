import Comparison
import Foundation
import Reports
import SettingsFiles
import Testing

/// The maps of the reports, with all of their regions at once: what is written in them can be read.
@Suite struct MapDrawingTests {
    private struct Box {
        var text: String
        var left: Double
        var right: Double
        var top: Double
        var bottom: Double
    }

    /// What an SVG text covers in a common sans-serif: half of its size in width for a letter, three quarters above the baseline.
    private func boxes(_ svg: Substring) throws -> [Box] {
        let text = /<text x="([-0-9.]+)" y="([-0-9.]+)" text-anchor="([a-z]+)" font-size="([0-9]+)"[^>]* class="([a-z]*)"[^>]*>([^<]*)</
        return try svg.matches(of: text).filter { $0.5 != "pin" }.map { match in
            let x = try #require(Double(match.1))
            let y = try #require(Double(match.2))
            let size = try #require(Double(match.4))
            let width = Double(match.6.count) * size / 2
            let left = match.3 == "start" ? x : match.3 == "end" ? x - width : x - width / 2
            return Box(text: String(match.6), left: left, right: left + width, top: y - size * 0.75, bottom: y)
        }
    }

    @Test(arguments: ["aws", "azure", "gcp", "toy"]) func wordsDoNotOverlap(name: String) throws {
        let map = try SettingsLibrary.map(name)
        for home in map.regions.map(\.id) {
            let html = RegionDrawing(.init(map, primary: home, shaping: "simulated") { _, _ in nil }).html()
            let drawings = html.components(separatedBy: "<svg ").dropFirst().map { $0.prefix { $0 != "\n" } }
            #expect(drawings.count == 2, "a wide and a narrow one")
            for (drawing, width) in zip(drawings, [1_000.0, 360]) {
                let boxes = try boxes(drawing)
                let names = boxes.count { box in map.regions.contains { $0.id.name == box.text } }
                let numbers = drawing.components(separatedBy: "class=\"pin\"").count - 1
                #expect(name == "toy" ? names == 3 && numbers == 0 : names >= 4 && numbers == map.regions.count, "\(home): \(names) names")
                for (index, box) in boxes.enumerated() {
                    #expect(box.left >= 0 && box.right <= width, "\(home): “\(box.text)” leaves the drawing")
                    for other in boxes[..<index] {
                        let isApart =
                            box.right <= other.left || other.right <= box.left || box.bottom <= other.top || other.bottom <= box.top
                        #expect(isApart, "\(home): “\(box.text)” lies on “\(other.text)”")
                    }
                }
            }
            // What has no room in the drawings is in the table, which has each pair once.
            let cells = html.components(separatedBy: "<td>").dropFirst().count { !$0.hasPrefix("</td>") }
            #expect(cells == (name == "toy" ? 0 : map.regions.count * (map.regions.count - 1) / 2))
        }
    }
}
