internal import APISchema
internal import FileAPI
internal import Framing
internal import NIOCore
internal import NodeAPI
internal import Primitives

/// A connection that carries operations of sessions and nothing else: many at once, each answered when it is over, without a task for any
/// (docs/formats/wire.md#operations-connection). All of it happens on the connection's event loop.
final class OperationsConnection: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// How often a token is looked up again, and whether anybody is there.
    private static let checkEvery = TimeAmount.seconds(10)
    /// Answers that wait for a client to take them. Beyond that nothing more is read from it.
    private static let unsent = ChannelOptions.Types.WriteBufferWaterMark(low: 1 << 20, high: 8 << 20)

    private struct Pending {
        let bytes: Int
        var giveUp: (@Sendable () -> Void)?
    }

    private struct Received {
        let number: UInt64
        let operation: StreamedOperation
        let session: SessionID
        let content: ByteBuffer?
        let timeout: Duration
        /// Of the frame's first byte.
        let arrival: ContinuousClock.Instant
    }

    private let gate: OperationsGate
    /// For operations that are forwarded to another node.
    private let token: String
    private let tokenHash: Digest
    /// The node that has the client's sessions, if a load balancer has connected it to another.
    private let sessionNode: NodeID?
    private let sender: ClientLevels.Sender
    private var principal: Principal
    private var decoder = FrameDecoder(limits: FrameLimits(header: APILimits.requestBytes, attachment: Int(APILimits.windowBytes)))
    /// Of the frame that is partly decoded.
    private var frameArrival: ContinuousClock.Instant?
    /// These begin when the current read ends, so that one whose `abandon` has arrived too never begins.
    private var received: [Received] = []
    private var pending: [UInt64: Pending] = [:]
    private var bytesUnderWay = 0
    /// Nil when the connection is over.
    private var context: ChannelHandlerContext?
    private var checks: RepeatedTask?
    private var heard = NIODeadline.now()
    private var waitsToRead = false
    private var isLeaving = false

    init(
        _ gate: OperationsGate, _ principal: Principal, _ token: String, _ tokenHash: Digest, sessionNode: NodeID?,
        sender: ClientLevels.Sender
    ) {
        (self.sessionNode, self.sender) = (sessionNode, sender)
        self.gate = gate
        self.principal = principal
        self.token = token
        self.tokenHash = tokenHash
    }

    // MARK: The connection

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        let options = context.channel.syncOptions
        try? options?.setOption(.writeBufferWaterMark, value: Self.unsent)
        try? options?.setOption(.recvAllocator, value: AdaptiveRecvByteBufferAllocator(minimum: 1_024, initial: 4_096, maximum: 256 << 10))
        let connection = NIOLoopBound(self, eventLoop: context.eventLoop)
        checks = context.eventLoop.scheduleRepeatedTask(initialDelay: Self.checkEvery, delay: Self.checkEvery) { _ in
            connection.value.check()
        }
    }

    func handlerRemoved(context: ChannelHandlerContext) { end() }

    func channelInactive(context: ChannelHandlerContext) {
        end()
        context.fireChannelInactive()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event is ChannelShouldQuiesceEvent {
            isLeaving = true
            if pending.isEmpty { context.close(promise: nil) }
        }
        // Whoever asks no more is gone.
        if case .inputClosed? = event as? ChannelEvent { context.close(promise: nil) }
        context.fireUserInboundEventTriggered(event)
    }

    func read(context: ChannelHandlerContext) {
        waitsToRead = !context.channel.isWritable
        if !waitsToRead { context.read() }
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        if waitsToRead, context.channel.isWritable {
            waitsToRead = false
            context.read()
        }
        context.fireChannelWritabilityChanged()
    }

    /// What nobody waits for any more is given up.
    private func end() {
        context = nil
        checks?.cancel()
        checks = nil
        received = []
        for number in Array(pending.keys) { release(number)?.giveUp?() }
    }

    private func check() {
        guard let context else { return }
        if pending.isEmpty, .now() - heard > .seconds(Int64(gate.idleSeconds)) { return context.close(promise: nil) }
        context.eventLoop.makeFutureWithTask { [gate, tokenHash] in await gate.authenticator.principal(tokenHash: tokenHash) }
            .assumeIsolated().whenSuccess { found in
                if let found { return self.principal = found }
                self.auditRefusal(nil, Principal.denied("use", "connection"))
                self.refuse(.permissionDenied, "the token is no longer valid")
            }
    }

    // MARK: Frames

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        heard = .now()
        var input = unwrapInboundIn(data)
        do throws(FrameError) {
            while self.context != nil, input.readableBytes > 0 {
                let arrival = frameArrival.take() ?? .now
                if let frame = try decoder.next(from: &input) { receive(frame, arrival) } else { frameArrival = arrival }
            }
        } catch { refuse(.invalid, "\(error)") }
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        for request in exchange(&received, with: []) { perform(request) }
        context.fireChannelReadComplete()
    }

    private func receive(_ frame: Frame, _ arrival: ContinuousClock.Instant) {
        switch frame.kind {
        case .message: break
        case .ping: return write(.pong, Array(frame.header.prefix(16)))
        default: return refuse(.notSupported, "unexpected frame kind \(frame.kind.rawValue)")
        }
        var reader = XDRReader(frame.header)
        guard let number = try? reader.uint64() else { return refuse(.invalid, "the request has no number") }
        do throws(XDRError) {
            let request: StreamedRequest = try reader.value()
            try reader.finish()
            switch request {
            case .abandon:
                if let index = received.lastIndex(where: { $0.number == number }) { received.remove(at: index) }
                release(number)?.giveUp?()
            case .perform(let operation, let session, let milliseconds):
                let timeout = Duration.milliseconds(min(max(Int64(milliseconds), 1), APILimits.timeoutMillisecondsMaximum))
                received.append(
                    Received(
                        number: number, operation: operation, session: session, content: frame.attachment, timeout: timeout,
                        arrival: arrival))
            }
        } catch {
            answer(
                number,
                .failed(
                    FileFailure(
                        .notSupported, operation: "decode", object: "operation", cause: "\(error)",
                        hint: "the node may run an older version than this client")))
        }
    }

    private func refuse(_ code: FileFailure.Code, _ cause: String) {
        write(.fatal, FileFailure(code, operation: "receive", object: "operations", cause: cause).xdrBytes)
        context?.close(promise: nil)
    }

    private func answer(_ number: UInt64, _ answer: StreamedAnswer, _ content: ByteBuffer? = nil) {
        var writer = XDRWriter(reserving: 256)
        writer.write(number)
        writer.write(answer.encodingReasons(sender.readsReasons))
        write(.message, writer.bytes, content)
    }

    private func write(_ kind: FrameKind, _ header: [UInt8], _ content: ByteBuffer? = nil) {
        guard let context else { return }
        var head = context.channel.allocator.buffer(capacity: Frame.prefixLength + header.count)
        Frame.writeHead(kind, header: header, attachment: content?.readableBytes, to: &head)
        context.write(wrapOutboundOut(head), promise: nil)
        if let content, content.readableBytes > 0 { context.write(wrapOutboundOut(content), promise: nil) }
        context.flush()
    }

    // MARK: Operations

    private func perform(_ request: Received) {
        guard let context else { return }
        let (number, session) = (request.number, request.session)
        guard pending[number] == nil else { return refuse(.invalid, "operation \(number) is already in flight") }
        let operation: FileOperation
        let within: Duration
        var payload: ByteBuffer?
        do throws(FileFailure) {
            operation = try request.operation.checked()
            try principal.requireOwnership(of: session)
            try gate.clientLevels.admitOperation(in: session, from: sender)
            within = try Self.timeLeft(for: operation, of: request)
            if operation.takesPayload { payload = request.content ?? ByteBuffer() }
            try admit(operation.contentBytes(payload: payload?.readableBytes ?? 0), number, operation)
        } catch {
            if error.code == .permissionDenied { auditRefusal("session \(session.rawValue)", error) }
            return answer(number, .failed(error))
        }
        let (loop, connection) = (context.eventLoop, NIOLoopBound(self, eventLoop: context.eventLoop))
        let respond: @Sendable (FileAnswer) -> Void = { answer in loop.execute { connection.value.ended(number, answer) } }
        let finish = operation.rollbackTarget == nil ? respond : auditing(operation, in: session, then: respond)
        let giveUp =
            gate.forwarder.submit(
                operation, session: session, on: sessionNode, payload: payload, within: within, token: token, isSecure: gate.isSecure,
                then: finish)
            ?? gate.service.submit(operation, session: session, payload: payload, within: within, then: finish)
        pending[number]?.giveUp = giveUp
    }

    /// Refuses a change that may be past its timeout: its client has given up, and may have made others.
    private static func timeLeft(for operation: FileOperation, of request: Received) throws(FileFailure) -> Duration {
        if operation.changesNothing { return request.timeout }
        if case .close(_, abandon: true) = operation { return request.timeout }
        try PauseGuard(limit: request.timeout).admit(operation.name)
        let left = request.timeout - request.arrival.duration(to: .now)
        guard left > .zero else {
            throw FileFailure(
                .timedOut, operation: operation.name, object: operation.object, cause: "the request timed out before it was read",
                hint: "nothing was changed; send it again")
        }
        return left
    }

    private func auditEvent(_ kind: AuditEvent.Kind) -> AuditEvent {
        var event = AuditEvent(kind, .api, action: "performOperation", address: context?.remoteAddress?.ipAddress)
        principal.identify(in: &event)
        return event
    }

    private func auditRefusal(_ object: String?, _ failure: FileFailure) {
        var event = auditEvent(.refusal)
        (event.object, event.status, event.error) = (object, failure.httpStatus, failure.code.word)
        gate.service.audit?.recordLimited(event)
    }

    /// Records an administrative operation before `respond` is called. A forwarded one is recorded by the node that has its session.
    private func auditing(_ operation: FileOperation, in session: SessionID, then respond: @escaping @Sendable (FileAnswer) -> Void)
        -> @Sendable (FileAnswer) -> Void
    {
        let (service, base) = (gate.service, auditEvent(.change))
        let change = Task { await service.auditedChange(operation, in: session) }
        return { answer in
            Task {
                if let (object, detail) = await change.value {
                    var event = base
                    (event.object, event.detail, event.status) = (object, detail, 200)
                    if case .failure(let failure) = answer { (event.status, event.error) = (failure.httpStatus, failure.code.word) }
                    await service.audit?.record(event)
                }
                respond(answer)
            }
        }
    }

    /// Takes its place among those under way.
    private func admit(_ bytes: Int, _ number: UInt64, _ operation: FileOperation) throws(FileFailure) {
        guard !isLeaving else {
            throw FileFailure(
                .unavailable, operation: operation.name, object: "API", cause: "the node is stopping", hint: "try another node")
        }
        guard bytesUnderWay + bytes <= OperationStream.bytesUnderWay else {
            throw FileFailure(
                .overloaded, operation: operation.name, object: "API",
                cause: "over \(OperationStream.bytesUnderWay) bytes are in flight on this connection", hint: "wait for pending responses")
        }
        guard gate.load.begin() else {
            gate.load.end()
            throw gate.load.refusal(of: operation.name)
        }
        bytesUnderWay += bytes
        pending[number] = Pending(bytes: bytes)
    }

    private func release(_ number: UInt64) -> Pending? {
        guard let found = pending.removeValue(forKey: number) else { return nil }
        bytesUnderWay -= found.bytes
        gate.load.end()
        return found
    }

    private func ended(_ number: UInt64, _ result: FileAnswer) {
        guard release(number) != nil else { return }
        switch result {
        case .success(var done):
            if case .layouts(var layouts) = done.outcome.value {
                gate.reads?.permits.sign(&layouts, for: principal, tokenHash: tokenHash)
                done.outcome.value = .layouts(layouts)
            }
            answer(number, StreamedAnswer(done.outcome), done.data)
        case .failure(let failure): answer(number, .failed(failure))
        }
        if isLeaving, pending.isEmpty { context?.close(promise: nil) }
    }
}
