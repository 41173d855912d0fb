import AsyncHTTPClient
import FileAPI
import NIOHTTP1
import Primitives
import Synchronization
import Testing

@testable import APIClient

/// The timeout of a request covers all of its steps.
@Suite struct DeadlineTests {
    @Test(arguments: ["files/file", "tags/prod"]) func noDeletionBeginsAfterTheTimeout(object: String) async throws {
        try await Fixture.run { fixture in
            let root = "/v1/filesystems/\(try await fixture.volume())"
            let stored = try await fixture.raw(.PUT, "\(root)/files/file", body: "content", type: "application/octet-stream")
            try #require(stored.code == nil, "\(stored.text)")
            fixture.node.state.withLock { $0.openingTime = .milliseconds(100) }
            let answer = try await fixture.raw(.DELETE, "\(root)/\(object)", headers: [("atoll-timeout-ms", "50")])
            #expect(answer.code == "timed_out", "\(answer.text)")
            #expect(try await fixture.raw(.GET, "\(root)/files/file").text == "content")
        }
    }

    @Test(arguments: [HTTPMethod.GET, .PUT, .PATCH, .DELETE]) func onlyAChangeThatTimesOutHasAnUnknownOutcome(method: HTTPMethod) {
        let call = APIClient.Call(method, "/v1/filesystems", object: "file system")
        let failure = FileFailure(HTTPClientError.deadlineExceeded, call: call, address: "127.0.0.1:1")
        #expect(failure.code == .timedOut && failure.hint.hasPrefix("outcome unknown") == (method != .GET))
    }
}
