internal import APISchema
internal import FileAPI
internal import NIOCore
internal import NIOPosix
internal import NIOSSL
internal import Primitives
internal import Synchronization

/// A connection to a holder. It copies the bytes of each reply from the socket's buffer to their place in the read's result.
/// It is used only on its lane's event loop.
final class DirectReadLink: ChannelInboundHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer

    private static let (connectLimit, idleLimit) = (TimeAmount.seconds(5), TimeAmount.seconds(60))
    private static let responseLimit = 8 << 10

    let holder: ChunkHolder
    let token: UInt64
    /// Unanswered, in order. They are sent once the connection is open.
    private(set) var requests = CircularBuffer<DirectReadRequest>()
    /// Whether the holder has accepted the permit.
    private(set) var isOpen = false
    private(set) var lastHeard = NIODeadline.now()
    /// Nil once the connection has closed.
    private var lane: DirectReadLane?
    private var channel: (any Channel)?
    private var timer: RepeatedTask?
    /// What has arrived of the HTTP response, or of a reply's status.
    private var head: [UInt8] = []
    /// Where the next byte of the oldest request belongs; nil until its status has arrived.
    private var place: (piece: Int, offset: Int)?

    init(to holder: ChunkHolder, with permit: ReadPermit, in lane: DirectReadLane) {
        (self.holder, token, self.lane) = (holder, permit.token, lane)
        let (loop, origin) = (lane.loop, lane.shared.origin)
        timer = loop.scheduleRepeatedTask(initialDelay: Self.connectLimit, delay: Self.connectLimit) { _ in
            if !self.isOpen { self.fail() } else if self.requests.isEmpty, .now() - self.lastHeard > Self.idleLimit { self.close() }
        }
        loop.makeFutureWithTask { try await self.connect(like: origin, on: loop) }.whenComplete { result in
            guard case .success(let (channel, authority)) = result else { return self.fail() }
            guard self.lane != nil else { return channel.close(promise: nil) }
            self.channel = channel
            let request =
                "GET \(DirectRead.path) HTTP/1.1\r\nhost: \(authority)\r\nconnection: upgrade\r\nupgrade: \(DirectRead.upgrade)\r\n"
                + "authorization: \(DirectRead.scheme) \(Hex.encode(permit.xdrBytes))\r\n\r\n"
            channel.writeAndFlush(ByteBuffer(string: request), promise: nil)
        }
    }

    private func connect(like origin: APIClient, on loop: any EventLoop) async throws -> (any Channel, HostPort) {
        let endpoints = [("http", holder.http), ("https", holder.https)].compactMap { name, address in
            address.map { Endpoint(name: name, address: $0) }
        }
        guard let address = APIAddress.choose(from: endpoints, like: origin.address), let place = HostPort(APIAddress.authority(address))
        else { throw NeverSent() }
        // The list of members brings the cluster's CA to a client that has none.
        if APIAddress.isSecure(address), ClientTrust.learnedAuthorities(for: address) == nil,
            origin.trust.learnsAuthorities(from: origin.address)
        {
            _ = try? await origin.members()
        }
        let tls = try origin.trust.configuration(for: address).map { try NIOSSLContext(configuration: $0) }
        let bootstrap = ClientBootstrap(group: loop).connectTimeout(Self.connectLimit)
            .channelOption(.recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: 256 << 10))
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    guard let tls else { return }
                    try channel.pipeline.syncOperations.addHandler(NIOSSLClientHandler(context: tls, serverHostname: place.serverName))
                }
            }
        // A name with several addresses opens several channels. Only the one that connects may report to this handler.
        let channel = try await bootstrap.connect(host: place.host, port: place.port).get()
        try await channel.pipeline.addHandler(self).get()
        return (channel, place)
    }

    func send(_ request: DirectReadRequest) {
        requests.append(request)
        if isOpen { channel?.writeAndFlush(request.encoded, promise: nil) }
    }

    // MARK: Ending

    /// The connection is slow to open. Its requests go to other holders, and it goes on as a probe.
    func stopWaiting() {
        guard let lane else { return }
        lane.shared.table.withLock { $0.didFail(holder, now: .now()) }
        for request in exchange(&requests, with: []) { lane.didEnd(request, at: holder, nil) }
    }

    func fail() {
        lane?.shared.table.withLock { $0.didFail(holder, now: .now()) }
        close()
    }

    func close() {
        guard let lane = lane.take() else { return }
        isOpen = false
        timer.take()?.cancel()
        lane.didClose(self)
        channel.take()?.close(promise: nil)
        for request in exchange(&requests, with: []) { lane.didEnd(request, at: holder, nil) }
    }

    /// A holder may close an idle connection, which says nothing of the next one.
    func channelInactive(context: ChannelHandlerContext) { if isOpen, requests.isEmpty { close() } else { fail() } }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { channelInactive(context: context) }

    // MARK: Replies

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        lastHeard = .now()
        unwrapInboundIn(data).withUnsafeReadableBytes { bytes in
            var rest = bytes
            while lane != nil, !rest.isEmpty {
                let used = isOpen ? receiveReply(rest) : receiveResponse(rest)
                rest = UnsafeRawBufferPointer(rebasing: rest[used...])
            }
        }
    }

    /// Returns the number of bytes used. The holder sends nothing after its response until it has a request.
    private func receiveResponse(_ bytes: UnsafeRawBufferPointer) -> Int {
        head += bytes
        let accepted = "HTTP/1.1 101 ".utf8
        guard head.count <= Self.responseLimit, zip(head, accepted).allSatisfy(==) else {
            fail()
            return bytes.count
        }
        guard head.suffix(4).elementsEqual("\r\n\r\n".utf8) else { return bytes.count }
        (head, isOpen) = ([], true)
        lane?.shared.table.withLock { $0.didConnect(to: holder) }
        for request in requests { channel?.write(request.encoded, promise: nil) }
        channel?.flush()
        return bytes.count
    }

    /// Returns the number of bytes used.
    private func receiveReply(_ bytes: UnsafeRawBufferPointer) -> Int {
        guard let request = requests.first else {
            fail()
            return bytes.count
        }
        guard let (piece, offset) = place else { return receiveStatus(bytes) }
        let index = request.pieces[piece]
        let left = Int(request.read.pieces[index].span.length) - offset
        let count = min(left, bytes.count)
        request.read.store(UnsafeRawBufferPointer(rebasing: bytes[..<count]), at: offset, ofPiece: index)
        place = count < left ? (piece, offset + count) : (piece + 1, 0)
        if place?.piece == request.pieces.count { endOldest(.ok) }
        return count
    }

    private func receiveStatus(_ bytes: UnsafeRawBufferPointer) -> Int {
        let count = min(4 - head.count, bytes.count)
        head += bytes[..<count]
        guard head.count == 4 else { return count }
        let status = DirectRead.Status(rawValue: head.reduce(0) { $0 << 8 | UInt32($1) })
        head.removeAll(keepingCapacity: true)
        switch status {
        case .ok?: place = (0, 0)
        case let refusal?: endOldest(refusal)
        case nil: fail()
        }
        return count
    }

    private func endOldest(_ status: DirectRead.Status) {
        place = nil
        lane?.didEnd(requests.removeFirst(), at: holder, status)
    }
}
