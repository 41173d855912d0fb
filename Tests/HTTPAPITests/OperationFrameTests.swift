import APISchema
import FileAPI
import Framing
import NIOCore
import NIOPosix
import Primitives
import Synchronization
import Testing

/// A connection for operations as no proper client uses it.
private struct RawStream {
    let outbound: NIOAsyncChannelOutboundWriter<ByteBuffer>
    var inbound: NIOAsyncChannelInboundStream<ByteBuffer>.AsyncIterator
    var rest = ByteBuffer()
    var decoder = FrameDecoder(limits: .open)

    func send(_ bytes: [UInt8]) async throws { try await outbound.write(ByteBuffer(bytes: bytes)) }

    func ask(_ number: UInt64, _ request: [UInt8], _ content: ByteBuffer? = nil) async throws {
        var frame = ByteBuffer()
        Frame(.message, header: number.xdrBytes + request, attachment: content).write(to: &frame)
        try await outbound.write(frame)
    }

    /// Nil where the connection has ended.
    mutating func next() async throws -> Frame? {
        while true {
            if let frame = try decoder.next(from: &rest) { return frame }
            guard let more = try await inbound.next() else { return nil }
            rest = more
        }
    }

    /// Of an operation, by its number.
    mutating func answer() async throws -> (number: UInt64, answer: StreamedAnswer)? {
        guard let frame = try await next(), frame.kind == .message else { return nil }
        var reader = XDRReader(frame.header)
        return (try reader.uint64(), try reader.value())
    }
}

extension UInt64 {
    fileprivate var xdrBytes: [UInt8] {
        var writer = XDRWriter()
        writer.write(self)
        return writer.bytes
    }
}

extension Fixture {
    fileprivate func raw<Result: Sendable>(_ body: @Sendable (inout RawStream) async throws -> Result) async throws -> Result {
        let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .connect(host: "127.0.0.1", port: server.port) { channel in
                channel.eventLoop.makeCompletedFuture { try NIOAsyncChannel<ByteBuffer, ByteBuffer>(wrappingChannelSynchronously: channel) }
            }
        return try await channel.executeThenClose { inbound, outbound in
            var stream = RawStream(outbound: outbound, inbound: inbound.makeAsyncIterator())
            let head = [
                "GET \(OperationStream.path) HTTP/1.1", "host: a", "authorization: Bearer \(Fixture.token)", "connection: Upgrade",
                "upgrade: \(OperationStream.upgrade)", "", "",
            ]
            try await stream.send(Array(head.joined(separator: "\r\n").utf8))
            var answer = ""
            while !answer.hasSuffix("\r\n\r\n"), let part = try await stream.inbound.next() { answer += String(buffer: part) }
            #expect(answer.hasPrefix("HTTP/1.1 101 "), "\(answer)")
            return try await body(&stream)
        }
    }
}

/// What a node does with what it is sent on a connection for operations.
@Suite struct OperationFrameTests {
    private static func request(_ operation: FileOperation, in session: SessionID, milliseconds: UInt32 = 30_000) -> [UInt8] {
        StreamedRequest.perform(StreamedOperation(operation), session: session, milliseconds: milliseconds).xdrBytes
    }
    private static func lock(_ session: SessionID) -> [UInt8] {
        let lock = FileOperation.lock(handle: HandleID(1), range: LockRange(start: 0, length: .max), exclusive: true, wait: true)
        return request(lock, in: session, milliseconds: 600_000)
    }

    /// Answers come when they are there, not in the order of the questions; what is not known is said of its number, and all goes on.
    @Test func anyOrder() async throws {
        try await Fixture.run { fixture in
            let session = try await fixture.client.openSession(try await fixture.nfs())
            try await fixture.raw { stream in
                try await stream.ask(1, Self.lock(session))
                try await stream.ask(2, Self.request(.statistics, in: session))
                let second = try await stream.answer()
                #expect(second?.number == 2)
                #expect(try second?.answer.outcome().value == .statistics(FilesystemStatistics(files: 0, directories: 0, bytes: 0)))

                // An operation, and a request, of a later program.
                var later = XDRWriter()
                later.write(UInt32(1))
                later.write(session.rawValue)
                for word in [UInt32(1_000), 99, 5] { later.write(word) }
                for (number, request) in [(UInt64(3), later.bytes), (4, [0, 0, 0, 77])] {
                    try await stream.ask(number, request)
                    let refused = try await stream.answer()
                    guard refused?.number == number, case .failed(let failure)? = refused?.answer else {
                        Issue.record("\(refused.debugDescription)")
                        continue
                    }
                    #expect(failure.code == .notSupported && failure.cause.contains("that is known here"), "\(failure)")
                }
                // Nobody waits for what is not there.
                try await stream.ask(9, StreamedRequest.abandon.xdrBytes)
                try await stream.ask(1, StreamedRequest.abandon.xdrBytes)
                try await fixture.eventually("the lock is given up") { fixture.node.state.withLock { $0.givenUp } == 1 }
                var ping = ByteBuffer()
                Frame(.ping, header: [1, 2, 3]).write(to: &ping)
                try await stream.outbound.write(ping)
                // The abandoned one has no answer before it.
                #expect(try await stream.next() == Frame(.pong, header: [1, 2, 3]))
            }
        }
    }

    /// What can not be told apart any more ends the connection, with a reason, and nothing else.
    @Test func malformed() async throws {
        try await Fixture.run { fixture in
            let session = try await fixture.client.openSession(try await fixture.nfs())
            func frame(_ frame: Frame) -> [UInt8] {
                var buffer = ByteBuffer()
                frame.write(to: &buffer)
                return Array(buffer.readableBytesView)
            }
            let twice = frame(Frame(.message, header: UInt64(5).xdrBytes + Self.lock(session)))
            for (bytes, cause) in [
                (frame(Frame(.syncRequest)), "kind 6"), (frame(Frame(.message, header: [1, 2])), "has no number"),
                (Array("GET / HTTP/1.1\r\n".utf8), "wire version"), ([0, 0, 0, 8, 1, 99, 0, 0, 0, 0, 0, 0], "unknown frame kind 99"),
                // 4 MiB and a byte of content; a header of 1 MiB and a byte.
                ([0, 0x40, 0, 9, 1, 2, 0, 1, 0, 0, 0, 0], "attachment of 4194305"),
                ([0, 0x10, 0, 9, 1, 2, 0, 0, 0, 0x10, 0, 1], "header of 1048577"),
                (twice + twice, "5 is already in flight"),
            ] {
                try await fixture.raw { stream in
                    try await stream.send(bytes)
                    let last = try await stream.next()
                    #expect(last?.kind == .fatal)
                    let told = try last.map { try FileFailure(xdr: $0.header) }
                    #expect(told?.cause.contains(cause) == true, "\(told.debugDescription)")
                    // Where something of it was not read the connection ends with a reset.
                    #expect((try? await stream.next()) == nil)
                }
            }
        }
    }

    /// A client that is gone, in the midst of a frame or of its operations, holds no place of others.
    @Test func cutOff() async throws {
        try await Fixture.run(requestLimit: 16) { fixture in
            let session = try await fixture.client.openSession(try await fixture.nfs())
            for round in 1...4 {
                try await fixture.raw { stream in
                    for number in 0..<10 { try await stream.ask(UInt64(number), Self.lock(session)) }
                    try await fixture.eventually("they are under way") { fixture.submitted == round * 10 }
                    try await stream.send([0, 0, 1, 0, 1, 2, 0, 0, 0, 0])
                }
                try await fixture.eventually("they are given up") { fixture.node.state.withLock { $0.givenUp } == round * 10 }
            }
            // More than 16 at once are too many, as everywhere, and 64 MiB of content.
            try await fixture.raw { stream in
                for number in 0..<17 { try await stream.ask(UInt64(number), Self.lock(session)) }
                let refused = try await stream.answer()
                #expect(refused?.number == 16)
                #expect(throws: FileFailure.self) { try refused?.answer.outcome() }
            }
        }
    }
}
