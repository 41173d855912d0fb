import DequeModule
import Logging
import NFSProtocol
import NIOCore
import NIOTLS
import Primitives
import Transport

/// One connection: records in, replies out. It reads no more while too much of what it has read is not answered.
final class NFSConnection: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// Requests, and bytes of replies, that are under way at once.
    private static let requestLimit = 128
    private static let replyLimit = 16 << 20
    private static let ownRequests = 2
    /// The size of a reply that denies a call for its authentication (RFC 5531 §9). All accepted replies are longer.
    private static let denialBytes = 20

    private(set) var address = ""
    /// When it was made, or its last whole record came.
    private var lastHeard = NIODeadline.now()

    private let owner: NFSLoop
    /// Requests that have come and wait for others to be answered: what one read brought.
    private var waiting = Deque<[UInt8]>()
    private var assembler: RecordAssembler
    private var id: ConnectionID?
    private var context: ChannelHandlerContext?
    private var requests = 0
    private var replyBytes = 0
    private var isPaused = false
    private var isClosing = false
    /// A write can complete at once and call `goOn` again. Without this flag, each waiting request would add to the stack.
    private var isStartingRequests = false
    /// Nothing has come with the record that is being handled and is behind it.
    private var isLastRecord = false
    /// TLS has been begun, and its handshake is not over.
    private var isShakingHands = false
    /// Set if the client presented a node's certificate. It is checked at every read, because the node may be removed later.
    private var certifiedNode: NodeID?
    private var certificate: WatchedCertificate?
    /// Set once the client sends nothing more: the end of the connection, where its answers take too long.
    private var end: Scheduled<Void>?
    private let halfClosedLimit: Duration

    init(owner: NFSLoop, recordLimit: Int, halfClosedLimit: Duration) {
        self.owner = owner
        self.halfClosedLimit = halfClosedLimit
        assembler = RecordAssembler(limit: recordLimit)
    }

    func channelActive(context: ChannelHandlerContext) {
        self.context = context
        address = context.remoteAddress?.ipAddress ?? ""
        id = owner.connected(self, address: address, port: context.remoteAddress?.port ?? 65_535)
        guard id != nil else { return context.close(promise: nil) }
        // Turned away before it had its number.
        guard self.context != nil else { return channelInactive(context: context) }
        context.read()
    }

    func channelInactive(context: ChannelHandlerContext) {
        self.context = nil
        end?.cancel()
        if let id { owner.disconnected(id) }
        id = nil
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard let id, !isClosing else { return }
        if let certifiedNode, !owner.accepts(certifiedNode, address: address) { return close() }
        if let reason = certificate?.refusal() {
            owner.refusedCertificate(address, reason)
            return close()
        }
        do throws(RecordError) {
            for record in try take(unwrapInboundIn(data)) {
                lastHeard = .now()
                // What answers a call of the server's is not answered itself, and what waits may wait for it.
                if RPCCall.isAnswer(record) { owner.received(record, on: id, isLast: false) } else { waiting.append(record) }
            }
        } catch {
            return close()
        }
        goOn()
    }

    /// Begins what waits, as far as there is room for the answers. The first may end the connection: what has come with it is not carried
    /// out.
    func goOn() {
        guard !isStartingRequests else { return }
        isStartingRequests = true
        while let id, !isClosing, hasRoom, let record = waiting.popFirst() {
            requests += 1
            isLastRecord = waiting.isEmpty
            owner.received(record, on: id, isLast: isLastRecord)
        }
        isStartingRequests = false
        if end != nil, requests == 0, waiting.isEmpty { close() }
        readOn()
    }

    /// Where others have taken all room and do not read their replies, one that does goes on, if only with few requests at once.
    private var hasRoom: Bool {
        guard owner.hasRoom else { return owner.hasReserve && replyBytes == 0 && requests < Self.ownRequests }
        return requests < Self.requestLimit && replyBytes < Self.replyLimit
    }

    private func take(_ buffer: ByteBuffer) throws(RecordError) -> [[UInt8]] {
        var result = Result<[[UInt8]], RecordError>.success([])
        buffer.withUnsafeReadableBytes { bytes in
            do throws(RecordError) { result = .success(try assembler.append(bytes, ring: &owner.ring)) } catch { result = .failure(error) }
        }
        return try result.get()
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        isPaused = true
        readOn()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if isShakingHands { owner.refused(address, error) }
        isShakingHands = false
        close()
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case .handshakeCompleted? = event as? TLSUserEvent, let id {
            isShakingHands = false
            let client = StreamTLS.client(context.pipeline.syncOperations)
            certifiedNode = client.flatMap { PeerName(uri: $0) }?.node
            certificate = owner.revocations?.watch(context.pipeline.syncOperations)
            owner.secured(id, address: address, by: client)
        }
        // The client has closed its side (shutdown(2)), and waits for the answers to what it has sent.
        if case .inputClosed? = event as? ChannelEvent, end == nil {
            end = context.eventLoop.assumeIsolated().scheduleTask(in: TimeAmount(halfClosedLimit)) { self.close() }
            goOn()
        }
        context.fireUserInboundEventTriggered(event)
    }

    private func readOn() {
        guard isPaused, end == nil, let context, waiting.isEmpty, hasRoom else { return }
        isPaused = false
        context.read()
    }

    /// Where one has to make room.
    func goesBefore(_ other: NFSConnection) -> Bool { (min(requests, 1), lastHeard) < (min(other.requests, 1), other.lastHeard) }

    func close() {
        isClosing = true
        context?.close(promise: nil)
    }

    /// The reply is the last that goes out in the clear. Whoever has other requests under way, or has sent more than this one, did not
    /// wait for it: what came in the clear must not count as if it had come through TLS (RFC 9289 §5.1.1). What is still in the socket
    /// is read as the beginning of a handshake, which it is or which fails.
    func beginTLS(_ reply: [UInt8]) {
        guard let context, let tls = owner.tls, requests == 1, isLastRecord, assembler.isBetweenRecords else { return close() }
        send([reply])
        isShakingHands = true
        do { try tls.begin(context.pipeline.syncOperations) } catch { close() }
    }

    /// A call to the client.
    func call(_ record: [UInt8]) { context?.writeAndFlush(wrapOutboundOut(ByteBuffer(record: record)), promise: nil) }

    func send(_ parts: [any OpaqueBytes]) {
        guard let context else { return }
        let length = parts.reduce(0) { $0 + $1.count }
        if length == Self.denialBytes { owner.auditIfDenied(parts.flatMap { $0.array }, address: address) }
        replyBytes += length
        owner.replyBytes += length
        let promise = context.eventLoop.makePromise(of: Void.self)
        promise.futureResult.assumeIsolated().whenComplete { _ in
            self.requests -= 1
            self.replyBytes -= length
            self.owner.replyBytes -= length
            self.goOn()
        }
        let pieces = pieces(of: parts, length, context.channel.allocator)
        for piece in pieces.dropLast() { context.write(wrapOutboundOut(piece), promise: nil) }
        context.writeAndFlush(wrapOutboundOut(pieces[pieces.count - 1]), promise: promise)
        owner.poller?.replied(bytes: length)
    }

    /// What the machine wrote is gathered. What was read stays where it is: the system takes all pieces with one call (writev).
    private func pieces(of parts: [any OpaqueBytes], _ length: Int, _ allocator: ByteBufferAllocator) -> [ByteBuffer] {
        var pieces = [allocator.buffer(capacity: 512)]
        pieces[0].writeInteger(RecordAssembler.mark(length))
        for part in parts where part.count > 0 {
            // The types are compared first: a cast that fails is dear.
            if type(of: part) == ReadBuffer.self, let read = part as? ReadBuffer {
                pieces += [read.buffer, ByteBuffer()]
            } else {
                pieces[pieces.count - 1].writeBytes(part.array)
            }
        }
        if pieces[pieces.count - 1].readableBytes == 0 { pieces.removeLast() }
        return pieces
    }
}
