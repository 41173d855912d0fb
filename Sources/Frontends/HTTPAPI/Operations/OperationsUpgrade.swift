internal import APISchema
internal import FileAPI
internal import HummingbirdCore
internal import NIOCore
internal import NIOHTTP1
internal import NodeAPI
internal import Primitives

/// Turns a connection into one for operations or for direct reads, if its first request asks for that (RFC 9110 §7.8). Any other request
/// goes on to the routes, and so does one with a wrong token, which they refuse.
///
/// NIO's own handler loses a request that it does not upgrade (apple/swift-nio#2632), such as curl's request for HTTP/2.
final class OperationsUpgrade: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias InboundOut = HTTPServerRequestPart
    typealias OutboundOut = HTTPServerResponsePart

    private let gate: OperationsGate
    /// The head and the end of the request, while it is being authenticated.
    private var held: [HTTPServerRequestPart] = []
    /// The client has closed its side. The routes must learn that after the request.
    private var isInputClosed = false

    init(_ gate: OperationsGate) { self.gate = gate }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let part = unwrapInboundIn(data)
        if held.isEmpty {
            guard case .head(let head) = part, head.asksForOperations || head.asksForReads && gate.reads != nil else {
                context.fireChannelRead(data)
                return context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
            }
        }
        held.append(part)
        guard case .end = part, case .head(let head)? = held.first else { return }
        let authorization = head.headers.first(name: "authorization")
        if let reads = gate.reads, head.asksForReads {
            beginReads(context, reads, authorization)
        } else {
            beginOperations(context, authorization, head.headers)
        }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard !held.isEmpty, case .inputClosed? = event as? ChannelEvent else { return context.fireUserInboundEventTriggered(event) }
        isInputClosed = true
    }

    private func beginOperations(_ context: ChannelHandlerContext, _ authorization: String?, _ headers: HTTPHeaders) {
        let node = headers.first(name: APIHeader.node)
        let sender = ClientLevels.Sender(level: headers.first(name: APIHeader.featureLevel), node: node)
        let named: NodeID? = node.flatMap { UInt64($0) }.map { NodeID($0) }
        let hash = Authenticator.tokenHash(authorization)
        let token = String(authorization?.split(separator: " ", maxSplits: 1).last ?? "")
        context.eventLoop.makeFutureWithTask { [gate] in (await gate.authenticator.principal(tokenHash: hash), await gate.forwarder.ownID())
        }
        .assumeIsolated().whenSuccess { principal, own in
            guard context.channel.isActive else { return }
            guard let principal, let hash, !self.isInputClosed else { return self.passOn(context) }
            let headers: HTTPHeaders = ["connection": "upgrade", "upgrade": OperationStream.upgrade, APIHeader.node: String(own.rawValue)]
            let response = HTTPResponseHead(version: .http1_1, status: .switchingProtocols, headers: headers)
            let connection = OperationsConnection(
                self.gate, principal, token, hash, sessionNode: named == own ? nil : named, sender: sender)
            self.replaceHTTP(context, with: connection, after: response)
        }
    }

    private func beginReads(_ context: ChannelHandlerContext, _ server: DirectReadServer, _ authorization: String?) {
        context.eventLoop.makeFutureWithTask { await server.admit(authorization) }.assumeIsolated().whenSuccess { permit in
            guard context.channel.isActive else { return }
            guard let permit else { return self.refuseReads(context) }
            guard !self.isInputClosed else { return context.close(promise: nil) }
            guard self.gate.isSecure else { return server.takeOver(context, with: permit) }
            self.replaceHTTP(context, with: DirectReadConnection(server, permit, mayBlock: false), after: nil)
        }
    }

    private func refuseReads(_ context: ChannelHandlerContext) {
        var event = AuditEvent(.refusal, .api, action: "readChunks", address: context.remoteAddress?.ipAddress)
        (event.status, event.error) = (403, FileFailure.Code.permissionDenied.word)
        gate.service.audit?.recordLimited(event)
        let response = HTTPResponseHead(version: .http1_1, status: .forbidden, headers: ["connection": "close", "content-length": "0"])
        context.write(wrapOutboundOut(.head(response)), promise: nil)
        context.writeAndFlush(wrapOutboundOut(.end(nil))).assumeIsolated().whenComplete { _ in context.close(promise: nil) }
    }

    private func passOn(_ context: ChannelHandlerContext) {
        for part in held { context.fireChannelRead(wrapInboundOut(part)) }
        context.fireChannelReadComplete()
        if isInputClosed { context.fireUserInboundEventTriggered(ChannelEvent.inputClosed) }
        context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
    }

    /// The decoder is removed first. It has stopped after the request, and the client sends nothing before it has the response.
    private func replaceHTTP(_ context: ChannelHandlerContext, with handler: any ChannelHandler, after response: HTTPResponseHead?) {
        let pipeline = context.pipeline.syncOperations
        do {
            let decoder = try pipeline.handler(type: ByteToMessageHandler<HTTPRequestDecoder>.self)
            let encoder = try pipeline.handler(type: HTTPResponseEncoder.self)
            // It would close a connection without further HTTP requests as idle.
            let idle = try pipeline.handler(type: HTTPConnectionStateHandler.self)
            pipeline.removeHandler(decoder).assumeIsolated().whenSuccess {
                if let response { context.writeAndFlush(self.wrapOutboundOut(.head(response)), promise: nil) }
                pipeline.removeHandler(encoder, promise: nil)
                pipeline.removeHandler(idle, promise: nil)
                do { try pipeline.addHandler(handler, position: .after(self)) } catch { return context.close(promise: nil) }
                pipeline.removeHandler(context: context, promise: nil)
            }
        } catch { context.close(promise: nil) }
    }
}

extension HTTPRequestHead {
    fileprivate var asksForOperations: Bool { asks(for: OperationStream.upgrade, at: OperationStream.path) }
    fileprivate var asksForReads: Bool { asks(for: DirectRead.upgrade, at: DirectRead.path) }

    /// A request with a body is not upgraded, because the body would be lost.
    private func asks(for name: String, at path: String) -> Bool {
        method == .GET && uri == path && headers[canonicalForm: "upgrade"].contains { $0 == name }
            && headers[canonicalForm: "connection"].contains { $0.lowercased() == "upgrade" }
            && !headers.contains(name: "content-length") && !headers.contains(name: "transfer-encoding")
    }
}
