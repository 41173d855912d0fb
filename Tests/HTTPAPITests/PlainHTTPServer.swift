import NIOCore
import NIOHTTP1
import NIOPosix
import Synchronization

/// Answers operations of sessions, each with success, and knows nothing else.
final class PlainHTTPServer: Sendable {
    let channel: any Channel
    let asked: Mutex<[String]>
    var port: Int { channel.localAddress?.port ?? 0 }

    private init(_ channel: any Channel, _ handler: Handler) {
        self.channel = channel
        self.asked = Mutex([])
        handler.owner.withLock { $0 = self }
    }

    static func start() async throws -> PlainHTTPServer {
        let handler = Handler()
        let channel = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.configureHTTPServerPipeline()
                    try channel.pipeline.syncOperations.addHandler(handler)
                }
            }
            .bind(host: "127.0.0.1", port: 0).get()
        return PlainHTTPServer(channel, handler)
    }

    /// One for all connections: it has no state of any.
    final class Handler: ChannelInboundHandler, Sendable {
        typealias InboundIn = HTTPServerRequestPart
        typealias OutboundOut = HTTPServerResponsePart
        let owner = Mutex<PlainHTTPServer?>(nil)

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            guard case .head(let head) = unwrapInboundIn(data) else { return }
            owner.withLock { $0 }?.asked.withLock { $0.append("\(head.method.rawValue) \(head.uri)") }
            let isKnown = head.uri.hasSuffix("/operations") && head.method == .POST
            let body = ByteBuffer(
                string: isKnown
                    ? #"{"type":"done","cost":{"wan_round_trips":0,"wan_bytes":0,"chunks_from_region":0,"chunks_from_afar":0}}"#
                    : #"{"error":{"code":"not_found","operation":"GET","object":"x","cause":"there is no such route","hint":""}}"#)
            let headers: HTTPHeaders = ["content-type": "application/json", "content-length": "\(body.readableBytes)"]
            context.write(
                wrapOutboundOut(.head(HTTPResponseHead(version: .http1_1, status: isKnown ? .ok : .notFound, headers: headers))),
                promise: nil)
            context.write(wrapOutboundOut(.body(.byteBuffer(body))), promise: nil)
            context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: nil)
        }
    }
}
