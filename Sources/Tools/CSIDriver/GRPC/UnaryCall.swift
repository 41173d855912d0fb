import NIOCore
import NIOHPACK
import NIOHTTP2
import Primitives

/// Serves one unary gRPC call on an HTTP/2 stream (grpc/doc/PROTOCOL-HTTP2.md), without compression.
///
/// A call runs to its end even if the client gives up. CSI calls are idempotent, and the kubelet's retry finds the result.
///
/// It is written directly on SwiftNIO, because the gRPC and protobuf libraries would add over two minutes to a build.
final class UnaryCall: ChannelInboundHandler {
    typealias InboundIn = HTTP2Frame.FramePayload
    typealias Handler = @Sendable (_ method: String, ProtobufMessage) async throws -> [ProtobufField]

    private static let requestLimit = 1 << 20

    private let handler: Handler
    private var method: String?
    /// Nil once it has exceeded the limit.
    private var body: ByteBuffer? = ByteBuffer()

    private init(_ handler: @escaping Handler) { self.handler = handler }

    static func listen(at path: String, _ handler: @escaping Handler) async throws -> any Channel {
        try await UnixSocket.listen(at: path) { connection in
            _ = try connection.pipeline.syncOperations.configureHTTP2Pipeline(
                mode: .server, connectionConfiguration: .init(), streamConfiguration: .init()
            ) { stream in
                stream.eventLoop.makeCompletedFuture { try stream.pipeline.syncOperations.addHandler(UnaryCall(handler)) }
            }
            try connection.pipeline.syncOperations.addHandler(ConnectionErrors())
        }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch unwrapInboundIn(data) {
        case .headers(let frame):
            method = method ?? frame.headers.first(name: ":path")
            guard frame.endStream else { return }
        case .data(let frame):
            if case .byteBuffer(let bytes) = frame.data { body?.writeImmutableBuffer(bytes) }
            if body?.readableBytes ?? 0 > Self.requestLimit { body = nil }
            guard frame.endStream else { return }
        default: return
        }
        UnaryCall.answer(method ?? "", body, on: context.channel, handler)
    }

    private static func answer(_ method: String, _ body: ByteBuffer?, on stream: any Channel, _ handler: @escaping Handler) {
        Task { @Sendable in
            let frames = await reply { try await handler(method, try request(body)) }
            for frame in frames { stream.write(frame, promise: nil) }
            stream.flush()
        }
    }

    private static func request(_ body: ByteBuffer?) throws -> ProtobufMessage {
        guard let body else { throw RPCError(.resourceExhausted, "the request exceeds 1 MiB") }
        return try ProtobufMessage(framed: Array(buffer: body))
    }

    private static func reply(_ call: () async throws -> [ProtobufField]) async -> [HTTP2Frame.FramePayload] {
        var head: HPACKHeaders = [":status": "200", "content-type": "application/grpc"]
        do {
            let message = try await call().flatMap(\.bytes)
            var framed = ByteBuffer()
            framed.writeMultipleIntegers(UInt8(0), UInt32(message.count))
            framed.writeBytes(message)
            return [
                .headers(.init(headers: head)), .data(.init(data: .byteBuffer(framed))),
                .headers(.init(headers: ["grpc-status": "0"], endStream: true)),
            ]
        } catch {
            let failure = RPCError(error)
            head.add(name: "grpc-status", value: "\(failure.code.rawValue)")
            head.add(name: "grpc-message", value: failure.message.utf8.map(percentEncoded).joined())
            return [.headers(.init(headers: head, endStream: true))]
        }
    }

    private static func percentEncoded(_ byte: UInt8) -> String {
        byte > 0x20 && byte < 0x7f && byte != UInt8(ascii: "%") ? String(UnicodeScalar(byte)) : "%" + Hex.encode([byte])
    }
}

/// Closes a connection after an error that concerns more than one stream.
private final class ConnectionErrors: ChannelInboundHandler {
    typealias InboundIn = HTTP2Frame

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if !(error is NIOHTTP2Errors.StreamError) { context.close(promise: nil) }
    }
}
