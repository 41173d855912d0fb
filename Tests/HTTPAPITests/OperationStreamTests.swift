import APIClient
import APISchema
import FileAPI
import NIOCore
import NIOPosix
import Primitives
import Synchronization
import Testing

extension Fixture {
    /// A client whose operations share connections.
    func streaming(_ token: String = Fixture.token) -> APIClient {
        var options = APIClientOptions(connectTimeout: .seconds(30), retryFor: .zero)
        options.streamsOperations = true
        return APIClient(address: address, token: token, options: options)
    }

    var submitted: Int { node.state.withLock { $0.submitted } }

    func eventually(_ what: String, _ condition: () async throws -> Bool) async throws {
        let end = ContinuousClock.now + .seconds(60)
        while try await !condition() {
            guard .now < end else { throw Timeout(what: what) }
            try await Task.sleep(for: .milliseconds(2))
        }
    }

    struct Timeout: Error { let what: String }

    /// A file and a session that has it open to read.
    func opened(_ client: APIClient, _ bytes: [UInt8]) async throws -> (session: SessionID, handle: HandleID) {
        let share = try await nfs("share-\(bytes.count)")
        _ = try await self.client.put(share, FilePath("f")!, ByteBuffer(bytes: bytes))
        let session = try await client.openSession(share)
        let answer = try await client.perform(.open(path: FilePath("f")!, mode: .read), session: session)
        guard case .opened(let handle, let attributes) = answer.outcome.value else { throw Timeout(what: "\(answer)") }
        #expect(attributes.size == UInt64(bytes.count))
        return (session, handle)
    }
}

/// Operations over connections of their own.
@Suite struct OperationStreamTests {
    private static let whole = LockRange(start: 0, length: .max)

    @Test func manyAtOnce() async throws {
        try await Fixture.run { fixture in
            let client = fixture.streaming()
            let bytes = (0..<400_000).map { UInt8(truncatingIfNeeded: $0 ^ $0 >> 8) }
            let (session, handle) = try await fixture.opened(client, bytes)
            try await withThrowingTaskGroup(of: Void.self) { group in
                for number in 0..<200 {
                    group.addTask {
                        let range = number * 2_000..<(number + 1) * 2_000
                        let read = try await client.perform(
                            .read(handle: handle, offset: UInt64(range.lowerBound), length: 2_000), session: session)
                        #expect(read.data.map { Array($0.readableBytesView) } == Array(bytes[range]))
                        #expect(read.outcome.value == .data(length: 2_000, endOfFile: number == 199))
                    }
                    group.addTask {
                        let found = try await client.perform(.stat(path: FilePath("f")!, followLinks: true), session: session).outcome
                        #expect(
                            found.cost == OperationCost(wideAreaRoundTrips: 1, wideAreaBytes: 100, chunksFromRegion: 2, chunksFromAfar: 3))
                    }
                }
                try await group.waitForAll()
            }
            #expect(fixture.submitted == 401)
            await client.shutdown()
        }
    }

    @Test func bytesGoAndFailuresAreTheAPIs() async throws {
        try await Fixture.run { fixture in
            let client = fixture.streaming()
            let share = try await fixture.nfs()
            let session = try await client.openSession(share)
            let path = FilePath([0x66, 0xff])!
            let mode = OpenMode.replace(mode: 0o600, refuseExisting: true)
            guard case .opened(let handle, _) = try await client.perform(.open(path: path, mode: mode), session: session).outcome.value
            else {
                Issue.record("not open")
                return
            }
            // The most that one may have.
            let window = ByteBuffer(repeating: 7, count: Int(APILimits.windowBytes))
            let written = try await client.perform(.write(handle: handle, offset: 0), session: session, payload: window).outcome.value
            #expect(written == .written(length: APILimits.windowBytes))
            _ = try await client.perform(.close(handle: handle, abandon: false), session: session)
            let size = try await fixture.client.bytes(share, path).readableBytes
            #expect(size == window.readableBytes)

            func fails(_ operation: FileOperation, in session: SessionID) async -> (FileFailure?, FileFailure?) {
                let streamed = await failure { _ = try await client.perform(operation, session: session) }
                return (streamed, await failure { _ = try await fixture.client.perform(operation, session: session) })
            }
            for operation in [
                FileOperation.stat(path: FilePath("none")!, followLinks: true), .list(path: .root, cookie: 0, limit: 0),
                .read(handle: handle, offset: 0, length: APILimits.windowBytes + 1), .read(handle: handle, offset: 0, length: 1),
                .open(path: path, mode: mode), .commit(CommitOptions(message: String(repeating: "x", count: 5_000))),
            ] {
                let (streamed, plain) = await fails(operation, in: session)
                #expect(streamed != nil && streamed == plain)
            }
            let (streamed, plain) = await fails(.statistics, in: SessionID(999))
            #expect(streamed?.code == .badHandle && streamed == plain)
            await client.shutdown()
        }
    }

    /// Whoever gives up is answered at once, and the node is told. So it is where the connection is broken off.
    @Test func givenUp() async throws {
        try await Fixture.run { fixture in
            let client = fixture.streaming()
            let (session, handle) = try await fixture.opened(client, [1])
            let lock = FileOperation.lock(handle: handle, range: Self.whole, exclusive: true, wait: true)
            for round in 1...2 {
                let before = fixture.submitted
                let waiting = Task { await failure { _ = try await client.perform(lock, session: session, within: .seconds(600)) } }
                try await fixture.eventually("it is under way") { fixture.submitted > before }
                if round == 1 { waiting.cancel() } else { client.breakOff() }
                #expect(await waiting.value?.code == (round == 1 ? .timedOut : .unavailable))
                try await fixture.eventually("the node gives it up") { fixture.node.state.withLock { $0.givenUp } == round }
            }
            // What comes later has a new connection.
            _ = try await client.perform(.statistics, session: session)
            let never = Task {
                withUnsafeCurrentTask { $0?.cancel() }
                return await failure { _ = try await client.perform(.statistics, session: session) }
            }
            #expect(await never.value?.cause == "cancelled")
            await client.shutdown()
        }
    }

    @Test func tokensReachTheirOwn() async throws {
        try await Fixture.run { fixture in
            let share = try await fixture.nfs()
            let token = try await fixture.client.createToken(about: "reader", filesystem: share, write: false)
            let others = try await fixture.client.openSession(share)
            let client = fixture.streaming(token.secret)
            let own = try await client.openSession(share)
            _ = try await client.perform(.statistics, session: own)
            #expect(fixture.submitted == 1)
            #expect(await failure { _ = try await client.perform(.statistics, session: others) }?.code == .permissionDenied)
            await client.shutdown()
            let stranger = fixture.streaming("wrong")
            #expect(await failure { _ = try await stranger.perform(.statistics, session: own) }?.cause == "the token is not valid here")
            await stranger.shutdown()
        }
    }

    /// Every other request is served as if there were no such connections, those with which nothing else can be done too.
    @Test func otherUpgrades() async throws {
        try await Fixture.run { fixture in
            let plain = try await fixture.raw(.GET, OperationStream.path)
            #expect(plain.status == 426 && plain.headers.first(name: "upgrade") == OperationStream.upgrade)
            func answer(_ path: String, _ upgrade: String, token: String = Fixture.token) async throws -> String {
                let head =
                    "GET \(path) HTTP/1.1\r\nhost: a\r\nauthorization: Bearer \(token)\r\nconnection: upgrade\r\nupgrade: \(upgrade)\r\n\r\n"
                return String(try await fixture.bytes(head).prefix(12))
            }
            #expect(try await answer("/v1/status", "h2c") == "HTTP/1.1 200")
            #expect(try await answer("/v1/status", OperationStream.upgrade) == "HTTP/1.1 200")
            #expect(try await answer(OperationStream.path, "atoll-operations/9") == "HTTP/1.1 426")
            #expect(try await answer(OperationStream.path, OperationStream.upgrade, token: "wrong") == "HTTP/1.1 401")
            // The second request would hang if it reused the connection.
            for _ in 0..<2 {
                let declined = try await fixture.raw(.GET, "/v1/status", headers: [("connection", "upgrade"), ("upgrade", "h2c")])
                #expect(declined.status == 200 && declined.headers.first(name: "connection") == "close")
            }
        }
    }

    /// A proxy may not pass an upgrade on. The client asks once, and then sends each operation as a request.
    @Test func withoutAnUpgradeOperationsAreRequests() async throws {
        let node = try await PlainHTTPServer.start()
        var options = APIClientOptions(connectTimeout: .seconds(30), retryFor: .zero)
        options.streamsOperations = true
        let client = APIClient(address: "127.0.0.1:\(node.port)", token: "t", options: options)
        for _ in 0..<3 {
            let value = try await client.perform(.sync(handle: HandleID(1)), session: SessionID(1)).outcome.value
            #expect(value == .done)
        }
        #expect(node.asked.withLock { $0 } == ["GET /v1/operations"] + Array(repeating: "POST /v1/sessions/1/operations", count: 3))
        await client.shutdown()
        try await node.channel.close()
    }

    /// A node that takes connections and says nothing: whoever asks it waits no longer for a connection than for an answer.
    @Test func aSilentNode() async throws {
        let node = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelInitializer { $0.eventLoop.makeSucceededVoidFuture() }
            .bind(host: "127.0.0.1", port: 0).get()
        var options = APIClientOptions(connectTimeout: .seconds(10), retryFor: .zero)
        options.streamsOperations = true
        let client = APIClient(address: "127.0.0.1:\(node.localAddress?.port ?? 0)", token: "t", options: options)
        let began = ContinuousClock.now
        let late = await failure {
            _ = try await client.stream(.statistics, session: SessionID(1), within: .milliseconds(50), slack: .milliseconds(50))
        }
        #expect(late?.code == .unavailable)
        let waiting = Task { await failure { _ = try await client.stream(.statistics, session: SessionID(1), within: .seconds(600)) } }
        waiting.cancel()
        #expect(await waiting.value?.cause == "cancelled")
        #expect(.now - began < .seconds(10))
        await client.shutdown()
        try await node.close()
    }

    @Test func nobodyListens() async throws {
        // Any port that a test had just closed could be given to another test.
        let address = "127.0.0.1:1"
        var options = APIClientOptions(connectTimeout: .seconds(30), retryFor: .zero)
        options.streamsOperations = true
        let client = APIClient(address: address, token: "t", options: options)
        let found = await failure { _ = try await client.perform(.statistics, session: SessionID(1)) }
        #expect(found?.code == .unavailable)
        #expect(found?.cause == "nothing listens at \(address)")
        #expect(found?.hint.contains("\u{1}") == false)
        await client.shutdown()
    }
}
