internal import HTTPTypes
package import HummingbirdCore
package import NIOCore
internal import NIOHTTP1
internal import Primitives

/// Marks a change that arrives before its connection's previous response has ended, so that its wait counts towards its timeout.
package enum PipelinedChanges {
    /// Nanoseconds since `origin`. A value from the network is discarded.
    private static let header = HTTPField.Name("atoll-queued-at")!
    private static let origin = ContinuousClock.now

    package static func watch(_ pipeline: ChannelPipeline.SynchronousOperations) throws {
        let decoder = try pipeline.handler(type: ByteToMessageHandler<HTTPRequestDecoder>.self)
        try pipeline.addHandler(Marker(), position: .after(decoder))
    }

    /// How long the request has waited for earlier ones.
    package static func wait(of request: Request) -> Duration {
        request.headers[header].flatMap { Int64($0) }.map { origin.duration(to: .now) - .nanoseconds($0) } ?? .zero
    }

    private final class Marker: ChannelDuplexHandler {
        typealias InboundIn = HTTPServerRequestPart
        typealias InboundOut = HTTPServerRequestPart
        typealias OutboundIn = HTTPServerResponsePart

        private var unanswered = 0

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            guard case .head(var head) = unwrapInboundIn(data) else { return context.fireChannelRead(data) }
            head.headers.remove(name: header.canonicalName)
            if unanswered > 0, head.method != .GET, head.method != .HEAD {
                head.headers.add(name: header.canonicalName, value: String(origin.duration(to: .now).inNanoseconds))
            }
            unanswered += 1
            context.fireChannelRead(wrapInboundOut(.head(head)))
        }

        func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
            if case .end = unwrapOutboundIn(data) { unanswered -= 1 }
            context.write(data, promise: promise)
        }
    }
}
