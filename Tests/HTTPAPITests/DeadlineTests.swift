import AsyncHTTPClient
import FileAPI
import NIOCore
import NIOHTTP1
import NIOPosix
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

    @Test(arguments: [false, true]) func aRequestWhoseBodyArrivesLateIsRefused(opensSession: Bool) async throws {
        try await Fixture.run { fixture in
            let share = try await fixture.nfs()
            let file = "/v1/filesystems/\(share)/files/file"
            _ = try await fixture.raw(.PUT, file, body: "content", type: "application/octet-stream")
            let session = try await fixture.client.openSession(share)
            let (body, input) = AsyncStream.makeStream(of: ByteBuffer.self)
            let route = opensSession ? "filesystems/\(share)/sessions" : "sessions/\(session.rawValue)/operations"
            var request = HTTPClientRequest(url: "http://\(fixture.address)/v1/\(route)")
            (request.method, request.body) = (.POST, .stream(body, length: .unknown))
            request.headers = ["authorization": "Bearer \(Fixture.token)", "content-type": "application/json"]
            request.headers.add(name: "atoll-expiry-ns", value: "\(WallTime.now().nanoseconds + 2_000_000_000)")
            input.yield(ByteBuffer(string: "{"))
            let response = Task { [request] in try await HTTPClient.shared.execute(request, timeout: .seconds(60)) }
            try await Task.sleep(for: .seconds(3))
            input.yield(ByteBuffer(string: opensSession ? "}" : #""op": "remove", "path": "/file"}"#))
            input.finish()
            #expect(try await response.value.status == .gatewayTimeout)
            #expect(try await fixture.raw(.GET, file).text == "content")
        }
    }

    @Test func anUploadIsNotStoredAfterItsClientHasGivenUp() async throws {
        try await Fixture.run { fixture in
            let path = "/v1/filesystems/\(try await fixture.nfs())/files/file"
            fixture.node.state.withLock { $0.openingTime = .milliseconds(100) }
            let bytes = "application/octet-stream"
            let late = try await fixture.raw(.PUT, path, body: "late", type: bytes, headers: [("atoll-upload-timeout-ms", "50")])
            #expect(late.code == "timed_out", "\(late.text)")
            #expect(try await fixture.raw(.GET, path).status == 404)
            // The ordinary timeout bounds only each step.
            _ = try await fixture.raw(.PUT, path, body: "slow", type: bytes, headers: [("atoll-timeout-ms", "50")])
            #expect(try await fixture.raw(.GET, path).text == "slow")
        }
    }

    @Test func aRequestThatArrivesAfterItsExpiryIsRefused() async throws {
        try await Fixture.run { fixture in
            let path = "/v1/filesystems/\(try await fixture.volume())"
            let now = WallTime.now().nanoseconds
            let late = try await fixture.raw(.DELETE, path, headers: [("atoll-expiry-ns", "\(now)")])
            #expect(late.code == "timed_out" && late.headers.first(name: "atoll-clock-ns").flatMap { Int64($0) } ?? 0 >= now)
            #expect(try await fixture.raw(.DELETE, path, headers: [("atoll-expiry-ns", "-1")]).status == 400)
            #expect(try await fixture.client.filesystems().count == 1)
            #expect(try await fixture.raw(.DELETE, path, headers: [("atoll-expiry-ns", "\(Int64.max)")]).code == nil)
            #expect(try await fixture.client.filesystems().isEmpty)
        }
    }

    @Test(arguments: [Int64(0), 86_400]) func aForwardedChangeExpiresOnTheReceiversClock(secondsAhead: Int64) async throws {
        let peer = PeerWithClock(ahead: secondsAhead * 1_000_000_000)
        let listener = try await peer.listen()
        defer { listener.close(promise: nil) }
        let port = try #require(listener.localAddress?.port)
        try await Fixture.run { fixture in
            let path = "/v1/filesystems/\(try await fixture.volume())/tags/prod"
            fixture.node.state.withLock { $0.peerAddress = "127.0.0.1:\(port)" }
            let answer = try await fixture.raw(.PUT, path, body: "{}", headers: [("atoll-node", "2")])
            #expect(answer.status == 204, "\(answer.text)")
        }
        #expect(peer.wereInTime == (secondsAhead == 0 ? [true] : [false, true]))
    }

    @Test func anUploadThatArrivesLateIsRefused() async throws {
        try await Fixture.run { fixture in
            let (path, bytes) = ("/v1/filesystems/\(try await fixture.nfs())/files/file", "application/octet-stream")
            func put(arrivingBy time: Int64) async throws -> String? {
                try await fixture.raw(.PUT, path, body: "content", type: bytes, headers: [("atoll-arrive-by-ns", "\(time)")]).code
            }
            #expect(try await put(arrivingBy: WallTime.now().nanoseconds) == "timed_out")
            #expect(try await put(arrivingBy: -1) == "invalid")
            #expect(try await fixture.raw(.GET, path).status == 404)
            #expect(try await put(arrivingBy: .max) == nil)
        }
    }

    /// A streamed body cannot be sent again, so the first upload to a node whose clock is ahead fails.
    @Test(arguments: [Int64(0), 86_400], [[], ["atoll-upload-timeout-ms"]])
    func aForwardedUploadHasADeadline(secondsAhead: Int64, limits: [String]) async throws {
        let peer = PeerWithClock(ahead: secondsAhead * 1_000_000_000)
        let listener = try await peer.listen()
        defer { listener.close(promise: nil) }
        let port = try #require(listener.localAddress?.port)
        try await Fixture.run { fixture in
            let path = "/v1/filesystems/\(try await fixture.nfs())/files/file"
            fixture.node.state.withLock { $0.peerAddress = "127.0.0.1:\(port)" }
            let headers = [("atoll-node", "2")] + limits.map { ($0, "30000") }
            for status in [secondsAhead == 0 ? 204 : 504, 204] {
                let answer = try await fixture.raw(.PUT, path, body: "content", type: "application/octet-stream", headers: headers)
                #expect(answer.status == status, "\(answer.text)")
            }
        }
        #expect(peer.wereInTime == [secondsAhead == 0, true])
    }

    @Test(arguments: [Int64(0), 86_400]) func aForwardedOperationHasADeadline(secondsAhead: Int64) async throws {
        let peer = PeerWithClock(ahead: secondsAhead * 1_000_000_000)
        let listener = try await peer.listen()
        defer { listener.close(promise: nil) }
        let port = try #require(listener.localAddress?.port)
        try await Fixture.run { fixture in
            let path = "/v1/filesystems/\(try await fixture.volume())/sessions"
            fixture.node.state.withLock { $0.peerAddress = "127.0.0.1:\(port)" }
            try #require(try await fixture.raw(.POST, path, body: "{}", headers: [("atoll-node", "2")]).status == 201)
            peer.timesLeft.withLock { $0 = [] }
            peer.ahead.withLock { $0 *= 2 }
            let client = fixture.streaming()
            // The peer's empty response is no valid outcome.
            _ = try? await client.stream(.sync(handle: HandleID(1)), session: SessionID(7))
            await client.shutdown()
        }
        #expect(peer.wereInTime == (secondsAhead == 0 ? [true] : [false, true]))
    }

    @Test func aForwardedUploadEndsAtItsLimitIfTheReceiverIsSilent() async throws {
        let listener = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton).bind(host: "127.0.0.1", port: 0).get()
        defer { listener.close(promise: nil) }
        let port = try #require(listener.localAddress?.port)
        try await Fixture.run { fixture in
            let path = "/v1/filesystems/\(try await fixture.nfs())/files/file"
            fixture.node.state.withLock { $0.peerAddress = "127.0.0.1:\(port)" }
            let headers = [("atoll-node", "2"), ("atoll-upload-timeout-ms", "50")]
            let answer = try await fixture.raw(.PUT, path, body: "content", type: "application/octet-stream", headers: headers)
            // On a busy machine the connection may not open in that time.
            #expect(answer.code == "timed_out" || answer.code == "unavailable", "\(answer.text)")
        }
    }

    @Test(arguments: [HTTPMethod.GET, .PUT, .PATCH, .DELETE]) func onlyAChangeThatTimesOutHasAnUnknownOutcome(method: HTTPMethod) {
        let call = APIClient.Call(method, "/v1/filesystems", object: "file system", isRepeatable: true)
        let failure = FileFailure(HTTPClientError.deadlineExceeded, call: call, address: "127.0.0.1:1")
        #expect(failure.code == .timedOut && failure.hint.hasPrefix("outcome unknown") == (method != .GET))
    }
}

/// Opens session 7 and answers other requests with 204, unless they are late on a clock that is ahead.
private final class PeerWithClock: ChannelInboundHandler, Sendable {
    typealias InboundIn = HTTPServerRequestPart
    typealias OutboundOut = HTTPServerResponsePart

    /// For each request, the nanoseconds until its expiry.
    let timesLeft = Mutex<[Int64]>([])
    let ahead: Mutex<Int64>
    private let isOpening = Mutex(false)

    init(ahead: Int64) { self.ahead = Mutex(ahead) }

    /// For each request, whether its deadline was within the next 30 seconds.
    var wereInTime: [Bool] { timesLeft.withLock { $0 }.map { (1...30_000_000_000).contains($0) } }

    func listen() async throws -> any Channel {
        try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.configureHTTPServerPipeline()
                    try channel.pipeline.syncOperations.addHandler(self)
                }
            }
            .bind(host: "127.0.0.1", port: 0).get()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let now = WallTime.now().nanoseconds + ahead.withLock { $0 }
        switch unwrapInboundIn(data) {
        case .head(let head):
            let text = head.headers.first(name: "atoll-expiry-ns") ?? head.headers.first(name: "atoll-arrive-by-ns")
            let expiry = text.flatMap { Int64($0) } ?? .max
            isOpening.withLock { $0 = head.uri.hasSuffix("/sessions") }
            timesLeft.withLock { $0.append(expiry - now) }
        case .body: break
        case .end:
            var reply = HTTPResponseHead(version: .http1_1, status: .noContent)
            if timesLeft.withLock({ $0.last ?? 0 }) <= 0 {
                reply.status = .gatewayTimeout
                reply.headers = ["atoll-clock-ns": "\(now)", "content-length": "0"]
            } else if isOpening.withLock({ $0 }) {
                reply.status = .created
            }
            context.write(wrapOutboundOut(.head(reply)), promise: nil)
            if reply.status == .created {
                context.write(wrapOutboundOut(.body(.byteBuffer(ByteBuffer(string: #"{"session": "7"}"#)))), promise: nil)
            }
            context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: nil)
        }
    }
}
