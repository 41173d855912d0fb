internal import APISchema
internal import FileAPI
internal import NIOCore

/// Answers a client that speaks plain HTTP to the HTTPS port, or TLS to the plain port, with an error in plain HTTP. A connection that
/// is only closed looks like a node that is restarting, and clients would retry.
final class SchemeCheck: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// The first byte of a TLS handshake record (RFC 8446 §5.1). No HTTP method starts with it.
    private static let handshake: UInt8 = 22

    private let expectsTLS: Bool
    private var hasRefused = false

    init(expectsTLS: Bool) { self.expectsTLS = expectsTLS }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !hasRefused, let first = unwrapInboundIn(data).readableBytesView.first else { return }
        guard (first == Self.handshake) != expectsTLS else {
            context.fireChannelRead(data)
            return context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
        }
        hasRefused = true
        context.writeAndFlush(wrapOutboundOut(refusal), promise: nil)
        // Closing while the request still arrives would reset the connection, and the client could lose the response.
        context.eventLoop.assumeIsolated().scheduleTask(in: .seconds(1)) { context.close(promise: nil) }
    }

    private var refusal: ByteBuffer {
        let failure = FileFailure(
            .invalid, operation: "connect", object: "API", cause: "this port serves \(expectsTLS ? "HTTPS" : "plain HTTP") only",
            hint: "begin the address with \(expectsTLS ? "https" : "http")://")
        var writer = JSONWriter()
        failure.write(to: &writer)
        var response = ByteBuffer(string: "HTTP/1.1 400 Bad Request\r\nconnection: close\r\ncontent-type: application/json\r\n")
        response.writeString("content-length: \(writer.bytes.count)\r\n\r\n")
        response.writeBytes(writer.bytes)
        return response
    }
}
