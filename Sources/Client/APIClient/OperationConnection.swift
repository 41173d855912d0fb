internal import APISchema
internal import AsyncHTTPClient
internal import FileAPI
internal import Framing
internal import Glibc
internal import NIOCore
internal import Primitives
internal import Synchronization

/// A connection to a node that carries operations of sessions alone, many at once. All but `ask` and `isOver` happens on its event loop, from
/// which whoever asked is woken.
final class OperationConnection: ChannelInboundHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// Without a word while operations are under way: after that the node is asked whether it is there, and is taken for gone.
    private static let (silence, silenceLimit) = (TimeAmount.seconds(10), TimeAmount.seconds(30))
    /// Without operations. The node waits longer, so that it does not close while something is on its way.
    private static let idleLimit = TimeAmount.seconds(60)

    /// The node that accepted the connection.
    let node: NodeID?
    private let loop: any EventLoop
    private let over = Atomic(false)
    private var context: ChannelHandlerContext?
    private var decoder = FrameDecoder(limits: FrameLimits(header: APILimits.replyBytes, attachment: Int(APILimits.windowBytes)))
    private var waiting: [UInt64: OperationExchange] = [:]
    private var bytesUnderWay = 0
    /// For those before them to end, which have too much content under way.
    private var held = CircularBuffer<OperationExchange>()
    private var heard = NIODeadline.now()
    private var checks: RepeatedTask?

    init(_ loop: any EventLoop, node: NodeID? = nil) {
        self.node = node
        self.loop = loop
        decoder.trustsLengths = true
    }

    var isOver: Bool { over.load(ordering: .relaxed) }

    /// Until it has ended, or the task is cancelled, which the node is told.
    func ask(_ exchange: OperationExchange) async throws -> Frame {
        let end = await withTaskCancellationHandler {
            await withCheckedContinuation { (continuation: CheckedContinuation<OperationExchange.End, Never>) in
                exchange.wait(continuation)
                loop.execute { self.begin(exchange) }
            }
        } onCancel: {
            exchange.end(.failure(CancellationError()))
            loop.execute { self.giveUp(exchange.number) }
        }
        return try end.get()
    }

    /// Whoever waits for an answer hears that there will be none.
    func breakOff() { loop.execute { self.close(HTTPClientError.remoteConnectionClosed) } }

    // MARK: Operations

    private func begin(_ exchange: OperationExchange) {
        guard !exchange.isOver else { return }
        guard context != nil else { return exchange.end(.failure(NeverSent())) }
        held.append(exchange)
        sendHeld()
    }

    private func sendHeld() {
        while let next = held.first, let context {
            guard next.isOver || bytesUnderWay + next.bytes <= OperationStream.bytesUnderWay else { return }
            held.removeFirst()
            guard !next.isOver else { continue }
            // Silence is counted from here.
            if waiting.isEmpty { heard = .now() }
            waiting[next.number] = next
            bytesUnderWay += next.bytes
            context.write(wrapOutboundOut(next.head), promise: nil)
            if let content = next.content { context.write(wrapOutboundOut(content), promise: nil) }
            context.flush()
        }
    }

    private func release(_ number: UInt64) -> OperationExchange? {
        guard let found = waiting.removeValue(forKey: number) else { return nil }
        bytesUnderWay -= found.bytes
        return found
    }

    private func giveUp(_ number: UInt64) {
        guard release(number) != nil else { return }
        var writer = XDRWriter(reserving: 12)
        writer.write(number)
        writer.write(StreamedRequest.abandon)
        write(.message, writer.bytes)
        sendHeld()
    }

    // MARK: The connection

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        try? context.channel.syncOptions?.setOption(
            .recvAllocator, value: AdaptiveRecvByteBufferAllocator(minimum: 1_024, initial: 4_096, maximum: 256 << 10))
        checks = loop.scheduleRepeatedTask(initialDelay: .seconds(1), delay: .seconds(1)) { _ in self.check() }
    }

    func handlerRemoved(context: ChannelHandlerContext) { end(HTTPClientError.remoteConnectionClosed) }

    func channelInactive(context: ChannelHandlerContext) {
        end(HTTPClientError.remoteConnectionClosed)
        context.fireChannelInactive()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { close(error) }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        heard = .now()
        var input = unwrapInboundIn(data)
        do throws(FrameError) {
            while self.context != nil, let frame = try decoder.next(from: &input) { receive(frame) }
        } catch { close(Self.failure("\(error)")) }
        sendHeld()
    }

    private func receive(_ frame: Frame) {
        switch frame.kind {
        case .message:
            var reader = XDRReader(frame.header)
            guard let number = try? reader.uint64() else { return close(Self.failure("a response without a request number")) }
            release(number)?.end(.success(frame))
        case .pong: break
        case .fatal: close((try? FileFailure(xdr: frame.header)) ?? Self.failure("the node closed the connection without a readable error"))
        default: close(Self.failure("unexpected frame of kind \(frame.kind.rawValue)"))
        }
    }

    private static func failure(_ cause: String) -> FileFailure {
        FileFailure(.ioError, operation: "receive", object: "operations", cause: cause)
    }

    private func write(_ kind: FrameKind, _ header: [UInt8]) {
        guard let context else { return }
        var frame = context.channel.allocator.buffer(capacity: Frame.prefixLength + header.count)
        Frame.writeHead(kind, header: header, attachment: nil, to: &frame)
        context.writeAndFlush(wrapOutboundOut(frame), promise: nil)
    }

    private func close(_ cause: any Error) {
        let context = context
        // What is on its way must not arrive later, behind what is sent over the next connection: it is dropped (SO_LINGER in socket(7)).
        if !waiting.isEmpty, let channel = context?.channel as? any SocketOptionProvider {
            _ = channel.setSoLinger(linger(l_onoff: 1, l_linger: 0))
        }
        end(cause)
        context?.close(promise: nil)
    }

    private func end(_ cause: any Error) {
        guard context != nil else { return }
        context = nil
        over.store(true, ordering: .relaxed)
        checks?.cancel()
        let (waiting, held) = (waiting.values, held)
        (self.waiting, self.held) = ([:], [])
        for exchange in waiting { exchange.end(.failure(cause)) }
        for exchange in held { exchange.end(.failure(NeverSent())) }
    }

    /// Each second. A node ends what it is asked in time; where it did not, nobody waits for more than a moment longer.
    private func check() {
        let now = NIODeadline.now()
        for exchange in waiting.values where exchange.deadline < now {
            exchange.end(.failure(HTTPClientError.deadlineExceeded))
            giveUp(exchange.number)
        }
        for exchange in held where exchange.deadline < now { exchange.end(.failure(HTTPClientError.getConnectionFromPoolTimeout)) }
        sendHeld()
        if waiting.isEmpty {
            if now - heard > Self.idleLimit { close(HTTPClientError.remoteConnectionClosed) }
        } else if now - heard > Self.silenceLimit {
            close(HTTPClientError.remoteConnectionClosed)
        } else if now - heard > Self.silence {
            write(.ping, [])
        }
    }
}
