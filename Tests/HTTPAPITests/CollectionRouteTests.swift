import APIClient
import APISchema
import NIOHTTP1
import Primitives
import Testing

@Suite struct CollectionRouteTests {
    @Test func onlyAdminsMayCollect() async throws {
        try await Fixture.run { fixture in
            let volume = try await fixture.volume()
            let token = try await fixture.client.createToken(about: "writer", filesystem: volume, write: true).secret
            let start = try await fixture.raw(.POST, "/v1/gc", token: token).status
            let status = try await fixture.raw(.GET, "/v1/gc", token: token).status
            #expect(start == 403 && status == 403)
        }
    }

    @Test func aReportSurvivesJSON() throws {
        var report = CollectionReport(state: "done")
        report.freedBytes = 1
        report.sweptChunks = 2
        report.protectedBytes = 3
        report.protectedSeconds = 4
        report.warnings = ["a warning"]
        let text = JSONWriter.text { report.write(to: &$0) }
        let decoded = try CollectionReport(json: try JSONParser.parse(Array(text.utf8)))
        #expect(decoded == report)
    }
}
