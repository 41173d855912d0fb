import APIClient
import APISchema
import FileAPI
import NIOHTTP1
import Primitives
import Synchronization
import Testing

/// Session ownership, and request fields that must not be ignored.
@Suite struct AccessTests {
    private static func open(_ fixture: Fixture, _ share: FilesystemID, token: String, succeeding old: SessionID) async throws
        -> Fixture.Answer
    {
        let body = "{\"succeeds_node\":7,\"succeeds_session\":\"\(old.rawValue)\"}"
        return try await fixture.raw(.POST, "/v1/filesystems/\(share)/sessions", body: body, token: token)
    }

    /// The server keeps no table from which an owner could be evicted: it recognises a session that it never saw being opened.
    @Test func ownershipDoesNotDependOnServerState() async throws {
        try await Fixture.run { fixture in
            let share = try await fixture.nfs()
            let mine = try await fixture.client.createToken(about: "mine", filesystem: share, write: true)
            let other = try await fixture.client.createToken(about: "other", filesystem: share, write: true)
            var options = SessionOptions()
            options.owner = SessionOwner(token: mine.id)
            let session = try await fixture.node.openSession(share, options: options, within: .seconds(5))
            let path = "/v1/sessions/\(session.rawValue)/operations"
            let own = try await fixture.raw(.POST, path, body: "{\"op\":\"statistics\"}", token: mine.secret)
            let foreign = try await fixture.raw(.POST, path, body: "{\"op\":\"statistics\"}", token: other.secret)
            let closing = try await fixture.raw(.DELETE, "/v1/sessions/\(session.rawValue)", token: other.secret)
            #expect([own.status, foreign.status, closing.status] == [200, 403, 403])
        }
    }

    @Test func onlyTheOwnerSucceedsASession() async throws {
        try await Fixture.run { fixture in
            let share = try await fixture.nfs()
            let writer = try await fixture.client.createToken(about: "writer", filesystem: share, write: true)
            let other = try await fixture.client.createToken(about: "other", filesystem: share, write: true)
            let reader = try await fixture.client.createToken(about: "reader", filesystem: share, write: false)
            // A session of a node that this server cannot query.
            let lost = SessionID(counter: 99, owner: SessionOwner(token: writer.id))
            let ofAdmin = try await fixture.client.openSession(share)
            let nfsClient = SessionID(1 << 63)
            let ownerless = SessionID(0x12_3456_0001)
            let cases: [(token: String, old: SessionID, status: Int, ends: Bool)] = [
                (writer.secret, lost, 201, true), (Fixture.token, lost, 201, true), (other.secret, lost, 403, false),
                (reader.secret, lost, 403, false), (writer.secret, ofAdmin, 403, false), (writer.secret, nfsClient, 403, false),
                (writer.secret, ownerless, 403, false), (reader.secret, ownerless, 403, false),
            ]
            for (index, one) in cases.enumerated() {
                fixture.node.state.withLock { $0.opened = [] }
                let answer = try await Self.open(fixture, share, token: one.token, succeeding: one.old)
                let ended: SessionID? = fixture.node.state.withLock { $0.opened.last?.succeeds?.session }
                let expected: SessionID? = one.ends ? one.old : nil
                #expect(answer.status == one.status, "case \(index): \(answer.text)")
                #expect(ended == expected, "case \(index)")
            }
        }
    }

    @Test func misspeltFieldsAreRefused() async throws {
        try await Fixture.run { fixture in
            let share = try await fixture.nfs()
            let cases: [(path: String, body: String, wrong: String, nearest: String)] = [
                ("/v1/tokens", #"{"scopes":[{"environment":"main"}],"expires_in":60}"#, "expires_in", "expires_in_s"),
                ("/v1/tokens", #"{"scopes":[{"environment":"main"}],"expires":60}"#, "expires", "expires_in_s"),
                ("/v1/tokens", #"{"scopes":[{"environment":"main","file_system":"x"}]}"#, "file_system", "filesystem"),
                ("/v1/apps", #"{"name":"a","lease":5}"#, "lease", "lease_s"),
                ("/v1/apps/a/heartbeat", #"{"lease_s":5}"#, "lease_s", "tasks"),
                ("/v1/filesystems/\(share)/sessions", #"{"idleLimitMs":5000}"#, "idleLimitMs", "idle_limit_ms"),
            ]
            for one in cases {
                let answer = try await fixture.raw(.POST, one.path, body: one.body)
                #expect(answer.status == 400, "\(one.body)")
                #expect(answer.text.contains("unknown field \\\"\(one.wrong)\\\""), "\(answer.text)")
                #expect(answer.text.contains("did you mean \\\"\(one.nearest)\\\""), "\(answer.text)")
            }
            let tokens = try await fixture.raw(.GET, "/v1/tokens")
            #expect(!tokens.text.contains("expires_at_ns"))
        }
    }

    @Test func documentedFieldsAreAccepted() async throws {
        try await Fixture.run { fixture in
            let share = try await fixture.nfs()
            let text = try await fixture.raw(.GET, "/v1/openapi.json").text
            let document = try JSONParser.parse(Array(text.utf8), valueLimit: 100_000)
            let routes: [(schema: String, path: String)] = [
                ("TokenRequest", "/v1/tokens"), ("AppRequest", "/v1/apps"), ("Heartbeat", "/v1/apps/a/heartbeat"),
                ("SessionOptions", "/v1/filesystems/\(share)/sessions"),
            ]
            for route in routes {
                let schema: JSON? = document["components"]?["schemas"]?[route.schema]
                guard case .object(let members)? = schema?["properties"] else {
                    Issue.record("no schema \(route.schema)")
                    continue
                }
                let fields: [String] = members.map { "\"\($0.name)\":null" }
                let answer = try await fixture.raw(.POST, route.path, body: "{\(fields.joined(separator: ","))}")
                #expect(!answer.text.contains("unknown field"), "\(route.schema): \(answer.text)")
            }
        }
    }
}
