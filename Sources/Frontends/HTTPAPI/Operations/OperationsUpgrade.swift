internal import APISchema
internal import HummingbirdCore
internal import NIOCore
internal import NIOHTTP1
internal import Primitives

/// Makes a connection one for operations where its first request asks for that (RFC 9110 §7.8). Every other request goes on as if this were not
/// there; so does one with a wrong token, which the routes refuse.
///
/// NIO's own handler for upgrades loses the request that it does not upgrade (apple/swift-nio#2632), be it for HTTP/2 as curl asks for it.
final class OperationsUpgrade: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias InboundOut = HTTPServerRequestPart
    typealias OutboundOut = HTTPServerResponsePart

    private let gate: OperationsGate
    /// The request while it is looked at: a head and an end.
    private var held: [HTTPServerRequestPart] = []
    /// The client will say nothing more: to be told behind the request.
    private var isInputClosed = false

    init(_ gate: OperationsGate) { self.gate = gate }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let part = unwrapInboundIn(data)
        if held.isEmpty {
            guard case .head(let head) = part, Self.isMeant(head) else {
                context.fireChannelRead(data)
                return context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
            }
        }
        held.append(part)
        guard case .end = part, case .head(let head)? = held.first else { return }
        let authorization = head.headers.first(name: "authorization")
        let hash = Authenticator.tokenHash(authorization)
        let token = String(authorization?.split(separator: " ", maxSplits: 1).last ?? "")
        context.eventLoop.makeFutureWithTask { [gate] in await gate.authenticator.principal(tokenHash: hash) }
            .assumeIsolated().whenSuccess { principal in
                guard context.channel.isActive else { return }
                if let principal, let hash, !self.isInputClosed {
                    self.begin(context, principal, token, hash)
                } else {
                    self.passOn(context)
                }
            }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard !held.isEmpty, case .inputClosed? = event as? ChannelEvent else { return context.fireUserInboundEventTriggered(event) }
        isInputClosed = true
    }

    /// Without a body, of which nothing would become.
    private static func isMeant(_ head: HTTPRequestHead) -> Bool {
        head.method == .GET && head.uri == OperationStream.path
            && head.headers[canonicalForm: "upgrade"].contains { $0 == OperationStream.upgrade }
            && head.headers[canonicalForm: "connection"].contains { $0.lowercased() == "upgrade" }
            && !head.headers.contains(name: "content-length") && !head.headers.contains(name: "transfer-encoding")
    }

    private func passOn(_ context: ChannelHandlerContext) {
        for part in held { context.fireChannelRead(wrapInboundOut(part)) }
        context.fireChannelReadComplete()
        if isInputClosed { context.fireUserInboundEventTriggered(ChannelEvent.inputClosed) }
        context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
    }

    /// The decoder leaves first: it has stopped behind the request, and the client says nothing before it has the answer.
    private func begin(_ context: ChannelHandlerContext, _ principal: Principal, _ token: String, _ tokenHash: Digest) {
        let pipeline = context.pipeline.syncOperations
        do {
            let decoder = try pipeline.handler(type: ByteToMessageHandler<HTTPRequestDecoder>.self)
            let encoder = try pipeline.handler(type: HTTPResponseEncoder.self)
            // It would take a connection without further requests for an idle one.
            let idle = try pipeline.handler(type: HTTPConnectionStateHandler.self)
            pipeline.removeHandler(decoder).assumeIsolated().whenSuccess {
                let headers: HTTPHeaders = ["connection": "upgrade", "upgrade": OperationStream.upgrade]
                let answer = HTTPResponseHead(version: .http1_1, status: .switchingProtocols, headers: headers)
                context.writeAndFlush(self.wrapOutboundOut(.head(answer)), promise: nil)
                pipeline.removeHandler(encoder, promise: nil)
                pipeline.removeHandler(idle, promise: nil)
                let connection = OperationsConnection(self.gate, principal, token, tokenHash)
                do { try pipeline.addHandler(connection, position: .after(self)) } catch { return context.close(promise: nil) }
                pipeline.removeHandler(context: context, promise: nil)
            }
        } catch { context.close(promise: nil) }
    }
}
