import Foundation
import Logging
import NFSServer
import NIOCore
import NIOPosix
import NodeAPI
import Primitives
import Transport

/// A server on a port of loopback, in front of a node that answers when it is let to.
struct Fixture {
    struct Late: Error { let what: String }

    let node: HeldNode
    let server: NFSServer

    static func run(
        rules: [NFSSettings.Rule] = [], with change: (inout NFSServerConfiguration) -> Void = { _ in },
        _ body: (Fixture) async throws -> Void
    ) async throws {
        var settings = NFSSettings(port: 0)
        settings.tls = "off"
        settings.rules = rules
        let folder = FileManager.default.temporaryDirectory.appendingPathComponent("nfs-server-\(UUID())").path
        var configuration = try NFSServerConfiguration(
            host: "127.0.0.1", settings: settings, node: NodeID(1), dataDirectory: folder, identity: "test", scope: "test",
            certificate: try ClusterAuthority.create(clusterID: "test").issue(node: NodeID(1)))
        change(&configuration)
        let node = HeldNode()
        let server = try await NFSServer.start(service: node, configuration: configuration, logger: Logger(label: "nfs"))
        let result: Result<Void, any Error>
        do { result = .success(try await body(Fixture(node: node, server: server))) } catch { result = .failure(error) }
        node.letGo()
        await server.stop()
        try result.get()
    }

    func connect<Value>(
        from machine: String = "127.0.0.1", _ body: (inout Answers, NIOAsyncChannelOutboundWriter<ByteBuffer>) async throws -> Value
    ) async throws -> Value {
        let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .bind(to: SocketAddress(ipAddress: machine, port: 0))
            .channelOption(.allowRemoteHalfClosure, value: true)
            .connect(host: "127.0.0.1", port: server.port) { channel in
                channel.eventLoop.makeCompletedFuture {
                    try NIOAsyncChannel<ByteBuffer, ByteBuffer>(
                        wrappingChannelSynchronously: channel, configuration: .init(isOutboundHalfClosureEnabled: true))
                }
            }
        return try await channel.executeThenClose { inbound, outbound in
            var answers = Answers(inbound.makeAsyncIterator())
            return try await body(&answers, outbound)
        }
    }

    func eventually(_ what: String, _ isSo: () -> Bool) async throws {
        let deadline = ContinuousClock.now + .seconds(20)
        while !isSo() {
            guard .now < deadline else { throw Late(what: what) }
            try await Task.sleep(for: .milliseconds(5))
        }
    }
}

/// The records that come over a connection.
struct Answers {
    private var parts: NIOAsyncChannelInboundStream<ByteBuffer>.AsyncIterator
    private var buffer = ByteBuffer()

    init(_ parts: NIOAsyncChannelInboundStream<ByteBuffer>.AsyncIterator) { self.parts = parts }

    /// The number of the call that the next one answers; nil at the end of the connection.
    mutating func next() async throws -> UInt32? {
        while true {
            if let mark = buffer.getInteger(at: buffer.readerIndex, as: UInt32.self), buffer.readableBytes >= 4 + Int(mark & 0x7fff_ffff) {
                buffer.moveReaderIndex(forwardBy: 4)
                return buffer.readSlice(length: Int(mark & 0x7fff_ffff))?.getInteger(at: 0)
            }
            guard var part = try await parts.next() else { return nil }
            buffer.writeBuffer(&part)
        }
    }
}

/// Records as clients send them (RFC 5531, RFC 7530).
enum Call {
    static func record(_ words: [UInt32]) -> ByteBuffer {
        var buffer = ByteBuffer()
        for word in [1 << 31 | UInt32(words.count * 4)] + words { buffer.writeInteger(word) }
        return buffer
    }

    /// NULL, which asks nobody.
    static func null(_ number: UInt32) -> ByteBuffer { record([number, 0, 2, 100_003, 4, 0, 0, 0, 0, 0]) }

    /// PUTROOTFH and LOOKUP of `s`, for which the node is asked.
    static func lookup(_ number: UInt32) -> ByteBuffer {
        record([number, 0, 2, 100_003, 4, 1, 0, 0, 0, 0] + [0, 0, 2] + [24, 15, 1, 0x7300_0000])
    }

    /// The same in the root of a network file system, by its handle.
    static func lookupInside(_ number: UInt32) -> ByteBuffer {
        let handle: [UInt32] = [26, 0x0101_0000, 0, 0, 0, 0, 0, 0x0001_0000]
        return record([number, 0, 2, 100_003, 4, 1, 0, 0, 0, 0] + [0, 0, 2] + [22] + handle + [15, 1, 0x7300_0000])
    }
}
