import APISchema
import NIOHTTP1
import Primitives
import Testing

/// Programs below the floor are refused, and the refusal names the release to install.
@Suite struct ClientLevelTests {
    private static let mount = #"{"keep_numbers":true,"ask_once":true}"#

    @Test(arguments: [Release.floor - 1, Release.floor]) func aStatedLevelMustReachTheFloor(level: UInt16) async throws {
        try await Fixture.run { fixture in
            let answer = try await fixture.raw(.GET, "/v1/filesystems", headers: [(APIHeader.featureLevel, "\(level)")])
            #expect(answer.text.contains("install atoll \(Release.number)") == (level < Release.floor), "\(answer.text)")
        }
    }

    /// An old mount, a mount of level 24, a current mount, and a script.
    @Test(arguments: [(mount, "", true), (mount, APIHeader.node, false), (mount, APIHeader.featureLevel, false), ("{}", "", false)])
    func onlyAnOldMountIsRefused(options: String, header: String, isRefused: Bool) async throws {
        try await Fixture.run { fixture in
            let level = header == APIHeader.featureLevel ? [(header, "\(Release.featureLevel)")] : []
            let opened = try await fixture.raw(.POST, "/v1/filesystems/\(try await fixture.nfs())/sessions", body: options, headers: level)
            let json = try JSONParser.parse(Array(opened.text.utf8))
            let node = header == APIHeader.node ? [(header, "\(try json.unsigned("node"))")] : []
            let path = "/v1/sessions/\(try json.identifier("session"))/operations"
            let answer = try await fixture.raw(.POST, path, body: #"{"op":"statistics"}"#, headers: level + node)
            #expect(isRefused ? answer.text.contains(#""code":"read_only""#) : answer.status == 200, "\(answer.text)")
            #expect(answer.text.contains("install atoll \(Release.number)") == isRefused)
        }
    }
}
