import APIClient
import APISchema
import Catalog
import FileAPI
import FileService
import HTTPAPI
import NIOCore
import NIOPosix
import Primitives
import Synchronization
import Testing

/// A connection for direct reads, on which a test sends what no proper client does.
private struct RawReads {
    let outbound: NIOAsyncChannelOutboundWriter<ByteBuffer>
    var inbound: NIOAsyncChannelInboundStream<ByteBuffer>.AsyncIterator
    var rest = ByteBuffer()
    /// The head of the HTTP response.
    var response = ""

    /// Nil if the connection closes or is reset first.
    mutating func take(_ count: Int) async -> [UInt8]? {
        while rest.readableBytes < count {
            guard let more = try? await inbound.next() else { return nil }
            rest.writeImmutableBuffer(more)
        }
        return rest.readBytes(length: count)
    }

    func send(_ bytes: [UInt8], length: UInt32? = nil) async throws {
        var buffer = ByteBuffer(integer: length ?? UInt32(bytes.count))
        buffer.writeBytes(bytes)
        try await outbound.write(buffer)
    }

    /// The status of the reply. After `ok`, it checks the bytes.
    mutating func ask(_ permit: ReadPermit, _ spans: [SpanRead]) async throws -> DirectRead.Status? {
        try await send(DirectRead(permit: permit, spans: spans).xdrBytes)
        guard let word = await take(4) else { return nil }
        var reader = XDRReader(word)
        let status = DirectRead.Status(rawValue: try reader.uint32())
        for read in spans where status == .ok {
            let (start, length) = (Int(read.span.start + read.offset), Int(read.length))
            let found = await take(length)
            #expect(found == Array(FakeChunks.bytes[start..<start + length]))
        }
        return status
    }
}

/// A permit, and the one span that was signed with it.
private struct Grant: Sendable {
    let permit: ReadPermit
    let located: LocatedExtent

    init(_ layouts: ContentLayouts) throws {
        permit = try #require(layouts.permit)
        let layout = try #require(layouts.files[0])
        located = layout.extents[0]
    }

    /// Signs as another node of the cluster would, `age` seconds ago.
    init(
        _ volume: FilesystemID, token: UInt64, age: Int64 = 0, key: PermitKey = FakeChunks.key, chunk: ChunkReference = FakeChunks.chunk
    ) throws {
        var layouts = FakeChunks.layouts(of: volume, chunk: chunk)
        key.sign(&layouts, for: token, at: WallTime(nanoseconds: WallTime.now().nanoseconds - age * 1_000_000_000))
        try self.init(layouts)
    }

    var hex: String { Hex.encode(permit.xdrBytes) }
    var authorization: String { "\(DirectRead.scheme) \(hex)" }

    func read(offset: UInt32 = 0, length: UInt32 = 200) -> SpanRead {
        SpanRead(span: located.span, signature: located.signature, offset: offset, length: length)
    }
}

extension Fixture {
    fileprivate func connect<Value: Sendable>(_ authorization: String, _ body: @Sendable (inout RawReads) async throws -> Value)
        async throws -> Value
    {
        let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .connect(host: "127.0.0.1", port: server.port) { channel in
                channel.eventLoop.makeCompletedFuture { try NIOAsyncChannel<ByteBuffer, ByteBuffer>(wrappingChannelSynchronously: channel) }
            }
        return try await channel.executeThenClose { inbound, outbound in
            var reads = RawReads(outbound: outbound, inbound: inbound.makeAsyncIterator())
            let head = [
                "GET \(DirectRead.path) HTTP/1.1", "host: a", "authorization: \(authorization)", "connection: Upgrade",
                "upgrade: \(DirectRead.upgrade)", "", "",
            ]
            try await outbound.write(ByteBuffer(string: head.joined(separator: "\r\n")))
            var bytes: [UInt8] = []
            while !bytes.suffix(4).elementsEqual("\r\n\r\n".utf8), let byte = await reads.take(1) { bytes += byte }
            reads.response = String(decoding: bytes, as: UTF8.self)
            return try await body(&reads)
        }
    }

    /// The HTTP status of a request to open a connection.
    fileprivate func upgradeStatus(_ authorization: String) async throws -> String {
        try await connect(authorization) { reads in String(reads.response.dropFirst(9).prefix(3)) }
    }

    /// A volume that only the node's own region may use, and a token that may read it.
    fileprivate func regionalVolume(_ number: UInt64 = 1) async throws -> (id: FilesystemID, token: UInt64, secret: String) {
        var policy = ReplicationPolicy.volume
        policy.scope = RegionScope(stored: [node.home])
        let plan = ReplicaPlan(purpose: .volume, home: node.home, voters: [.init(node: NodeID(1), region: node.home)], learners: [])
        let request = FilesystemRequest(
            kind: .volume, name: "data\(number)", mode: .createFailIfExists, high: 1, low: number, region: node.home, policy: policy,
            plan: plan)
        let command = CatalogCommand(at: WallTime.now(), by: "test", action: .createFilesystem(request))
        let id = try await node.change(command, within: .seconds(30)).filesystem().id
        let token = try await client.createToken(about: "reader", filesystem: id, write: false)
        return (id, token.id, token.secret)
    }

    /// The layouts that a client with this token gets.
    fileprivate func locate(in volume: FilesystemID, as secret: String) async throws -> ContentLayouts {
        node.state.withLock { $0.holderAddress = address }
        let client = streaming(secret)
        let session = try await client.openSession(volume, options: SessionOptions(readOnly: true))
        let value = try await client.perform(.locate(.files([FilePath("f")!])), session: session).outcome.value
        await client.shutdown()
        guard case .layouts(let layouts) = value else { throw Timeout(what: "\(value)") }
        return layouts
    }
}

/// A holder serves what a permit covers, while its token may read the volume.
@Suite struct DirectReadTests {
    enum Withdrawal: CaseIterable { case revokedToken, deletedVolume, excludedRegion }
    enum Malformed: CaseIterable { case oversized, empty, trailingBytes, tooManySpans, tooMuchContent }

    @Test(arguments: [false, true]) func aClientReadsWhatItHasLocated(asAdministrator: Bool) async throws {
        try await Fixture.run { fixture in
            let volume = try await fixture.regionalVolume()
            let layouts = try await fixture.locate(in: volume.id, as: asAdministrator ? Fixture.token : volume.secret)
            let holders = try #require(fixture.client.directReadClient())
            defer { holders.shutdown() }
            let found = try await holders.locate { () async throws(FileFailure) -> FileValue in .layouts(layouts) }
            let file = try #require(found[0])
            var bytes: ByteBuffer?
            // A read does not wait for a connection that is slow to open.
            try await fixture.eventually("a direct read") {
                bytes = try? await holders.read(0..<220, of: file)
                return bytes != nil
            }
            let hole = [UInt8](repeating: 0, count: 10)
            let expected: [UInt8] = hole + Array(FakeChunks.bytes[100..<300]) + hole
            #expect(bytes == ByteBuffer(bytes: expected))
            #expect((file.permit.token == volume.token) != asAdministrator)
        }
    }

    @Test func aPermitOpensOnlyItsSpansAndItsVolume() async throws {
        try await Fixture.run { fixture in
            let (volume, other) = (try await fixture.regionalVolume(1), try await fixture.regionalVolume(2))
            let grant = try Grant(try await fixture.locate(in: volume.id, as: volume.secret))
            let wholeChunk = SpanRead(
                span: ChunkSpan(chunk: FakeChunks.chunk, start: 0, length: 1_000), signature: grant.located.signature, offset: 0, length: 1)
            let foreign = try Grant(other.id, token: other.token)
            let unusable = [
                foreign, try Grant(other.id, token: volume.token), try Grant(volume.id, token: other.token),
                try Grant(volume.id, token: volume.token, age: ReadPermit.lifetimeSeconds),
            ]
            let absent = try Grant(volume.id, token: volume.token, chunk: ChunkReference(id: Digest.zero, length: 1_000))
            try await fixture.connect(grant.authorization) { reads in
                var refusals: [DirectRead.Status?] = []
                for read in [grant.read(length: 201), grant.read(offset: 200, length: 1), wholeChunk, foreign.read()] {
                    refusals.append(try await reads.ask(grant.permit, [grant.read(), read]))
                }
                for other in unusable { refusals.append(try await reads.ask(other.permit, [other.read()])) }
                #expect(refusals == [DirectRead.Status?](repeating: .denied, count: 8))
                let missing = try await reads.ask(absent.permit, [absent.read()])
                let served = try await reads.ask(grant.permit, [grant.read(offset: 199, length: 1), grant.read()])
                #expect(missing == .missing)
                #expect(served == .ok)
            }
        }
    }

    @Test func onlyAValidPermitOpensAConnection() async throws {
        try await Fixture.run { fixture in
            let (volume, other) = (try await fixture.regionalVolume(1), try await fixture.regionalVolume(2))
            let valid = try Grant(volume.id, token: volume.token)
            let accepted = try await fixture.upgradeStatus(valid.authorization)
            #expect(accepted == "101")
            let invalid: [String: Grant] = [
                "expired": try Grant(volume.id, token: volume.token, age: ReadPermit.lifetimeSeconds),
                "another volume's token": try Grant(volume.id, token: other.token),
                "unknown token": try Grant(volume.id, token: 9_999),
                "unknown administrator": try Grant(volume.id, token: UInt64.max),
                "another secret": try Grant(volume.id, token: volume.token, key: PermitKey(id: 1, derivedFrom: Digest.zero)),
                "unknown key": try Grant(volume.id, token: volume.token, key: PermitKey(id: 2, derivedFrom: SHA256.hash([1]))),
            ]
            var headers: [String: String] = invalid.mapValues(\.authorization)
            headers["a token"] = "Bearer \(Fixture.token)"
            headers["another scheme"] = "Bearer \(valid.hex)"
            headers["cut short"] = String(valid.authorization.dropLast(8))
            for (name, header) in headers {
                let status = try await fixture.upgradeStatus(header)
                #expect(status == "403", "\(name)")
            }
        }
    }

    @Test(.timeLimit(.minutes(1)), arguments: Withdrawal.allCases) func aWithdrawnRightEndsOpenConnections(how: Withdrawal) async throws {
        try await Fixture.run { fixture in
            let volume = try await fixture.regionalVolume()
            let grant = try Grant(volume.id, token: volume.token)
            try await fixture.connect(grant.authorization) { reads in
                let before = try await reads.ask(grant.permit, [grant.read()])
                #expect(before == .ok)
                switch how {
                case .revokedToken: try await fixture.client.revokeToken(volume.token)
                case .deletedVolume: try await fixture.client.delete(volume.id)
                case .excludedRegion: fixture.node.disk.place.withLock { $0 = RegionID("eu-west-1") }
                }
                let status = try await fixture.upgradeStatus(grant.authorization)
                let more = await reads.take(1)
                #expect(status == "403")
                #expect(more == nil)
            }
        }
    }

    @Test func aPermitIsNotAToken() async throws {
        try await Fixture.run { fixture in
            let volume = try await fixture.regionalVolume()
            let grant = try Grant(try await fixture.locate(in: volume.id, as: Fixture.token))
            for authorization in [grant.authorization, "Bearer \(grant.hex)"] {
                for path in ["/v1/filesystems", "/v1/filesystems/\(volume.id)", "/v1/tokens"] {
                    let answer = try await fixture.raw(.GET, path, headers: [("authorization", authorization)], token: nil)
                    #expect(answer.status == 401, "\(path)")
                }
                let upgrade = [("authorization", authorization), ("connection", "upgrade"), ("upgrade", OperationStream.upgrade)]
                let answer = try await fixture.raw(.GET, OperationStream.path, headers: upgrade, token: nil)
                #expect(answer.status == 401)
            }
        }
    }

    @Test(.timeLimit(.minutes(1)), arguments: Malformed.allCases) func aMalformedRequestClosesTheConnection(kind: Malformed) async throws {
        try await Fixture.run { fixture in
            let volume = try await fixture.regionalVolume()
            let grant = try Grant(volume.id, token: volume.token)
            try await fixture.connect(grant.authorization) { reads in
                func request(_ spans: [SpanRead]) -> [UInt8] { DirectRead(permit: grant.permit, spans: spans).xdrBytes }
                let response = reads.response
                #expect(response.hasPrefix("HTTP/1.1 101 "))
                switch kind {
                case .oversized: try await reads.send([], length: UInt32(DirectRead.encodedLimit + 1))
                case .empty: try await reads.send([])
                case .trailingBytes: try await reads.send(request([grant.read()]) + [0, 0, 0, 0])
                case .tooManySpans: try await reads.send(request([SpanRead](repeating: grant.read(), count: DirectRead.spanLimit + 1)))
                case .tooMuchContent: try await reads.send(request([grant.read(length: UInt32(DirectRead.contentLimit + 1))]))
                }
                let more = await reads.take(1)
                #expect(more == nil)
            }
        }
    }
}
