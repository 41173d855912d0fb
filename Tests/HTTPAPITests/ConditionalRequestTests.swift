import APIClient
import FileAPI
import NIOHTTP1
import Primitives
import Synchronization
import Testing

/// RFC 9110 §13 on the file routes.
@Suite struct ConditionalRequestTests {
    private struct Target: Sendable {
        let fixture: Fixture
        let url: String

        init(_ fixture: Fixture, _ kind: FilesystemKind) async throws {
            let id: FilesystemID
            if kind == .nfs { id = try await fixture.nfs() } else { id = try await fixture.volume() }
            self.fixture = fixture
            url = "/v1/filesystems/\(id)/files/f"
        }

        func send(_ method: HTTPMethod, _ headers: [(String, String)] = [], body: String? = nil) async throws -> Fixture.Answer {
            try await fixture.raw(method, url, body: body, type: "application/octet-stream", headers: headers)
        }

        func expect(_ status: Int, _ method: HTTPMethod, _ name: String, _ value: String, body: String? = nil) async throws {
            let answer = try await send(method, [(name, value)], body: body)
            #expect(answer.status == status, "\(method) with \(name): \(value): \(answer.text)")
        }

        /// Checks the content and returns the ETag.
        func tag(of content: String) async throws -> String {
            let answer = try await send(.GET)
            #expect(answer.text == content)
            let tag: String? = answer.headers.first(name: "etag")
            return try #require(tag)
        }
    }

    @Test(arguments: [FilesystemKind.nfs, .volume]) func reads(kind: FilesystemKind) async throws {
        try await Fixture.run { fixture in
            let file = try await Target(fixture, kind)
            try await file.expect(404, .GET, "if-match", "*")
            _ = try await file.send(.PUT, body: "0123456789")
            let tag = try await file.tag(of: "0123456789")
            for method in [HTTPMethod.GET, .HEAD] {
                try await file.expect(200, method, "if-match", "\"a,b\", \(tag)")
                try await file.expect(200, method, "if-match", "*")
                try await file.expect(412, method, "if-match", "\"other\"")
                try await file.expect(412, method, "if-match", "W/\(tag)")
                try await file.expect(304, method, "if-none-match", "W/\(tag)")
                try await file.expect(304, method, "if-none-match", "*")
                try await file.expect(200, method, "if-none-match", "\"other\"")
            }
            let part = try await file.send(.GET, [("range", "bytes=8-"), ("if-range", tag)])
            #expect(part.status == 206 && part.text == "89")
            for stale in ["\"other\"", "W/\(tag)", "Tue, 14 Nov 2023 22:13:20 GMT"] {
                let whole = try await file.send(.GET, [("range", "bytes=8-"), ("if-range", stale)])
                #expect(whole.status == 200 && whole.text == "0123456789", "\(stale)")
            }
            let leftOpen: Int = fixture.node.state.withLock { $0.sessions.count }
            #expect(leftOpen == 0)
        }
    }

    @Test(arguments: [FilesystemKind.nfs, .volume]) func changes(kind: FilesystemKind) async throws {
        try await Fixture.run { fixture in
            let file = try await Target(fixture, kind)
            try await file.expect(412, .PUT, "if-match", "*", body: "no")
            try await file.expect(404, .DELETE, "if-match", "*")
            try await file.expect(200, .PUT, "if-none-match", "*", body: "one")
            try await file.expect(412, .PUT, "if-none-match", "*", body: "no")
            try await file.expect(412, .PUT, "if-match", "\"other\"", body: "no")
            let first = try await file.tag(of: "one")
            try await file.expect(200, .PUT, "if-match", first, body: "two")
            let isGuarded: Bool = fixture.node.state.withLock { $0.opened.last?.expectedFile != nil }
            #expect(isGuarded == (kind == .nfs))
            try await file.expect(412, .PUT, "if-match", first, body: "no")
            try await file.expect(412, .DELETE, "if-match", first)
            let second = try await file.tag(of: "two")
            try await file.expect(412, .DELETE, "if-none-match", second)
            try await file.expect(200, .DELETE, "if-match", second)
            try await file.expect(404, .GET, "if-none-match", second)
            let leftOpen: Int = fixture.node.state.withLock { $0.sessions.count }
            #expect(leftOpen == 0)
        }
    }
}
