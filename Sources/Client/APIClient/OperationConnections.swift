internal import APISchema
internal import AsyncHTTPClient
internal import FileAPI
internal import Framing
internal import NIOCore
internal import NIOHTTP1
internal import NIOPosix
internal import NIOSSL
internal import Primitives
internal import Synchronization

/// The connections to a node that carry operations of sessions alone, made when they are wanted: one for content, and one for all else, which
/// would have to wait behind it. Both are on one event loop.
final class OperationConnections: Sendable {
    /// An address that refuses the upgrade, such as a proxy, is asked again after this time.
    private static let pause = Duration.seconds(60)

    /// How often a load balancer is asked for a connection to the session's own node. Any other node forwards each operation.
    private static let dialLimit = 16
    /// If one node has accepted this many connections in a row, and no other has ever answered, the address is that node's.
    private static let directDials = 3

    private struct Place: Hashable {
        /// The node that has the sessions, if known.
        let node: NodeID?
        let carriesContent: Bool
    }

    private struct Line {
        var connection: OperationConnection?
        var opening: EventLoopFuture<OperationConnection?>?
    }

    private struct State {
        var lines: [Place: Line] = [:]
        var notBefore: ContinuousClock.Instant?
        var isOver = false
        /// The token with which the lines were opened.
        var token = ""
    }

    private let state = Mutex(State())
    private let numbers = Atomic<UInt64>(0)
    private let loop: any EventLoop = MultiThreadedEventLoopGroup.singleton.next()
    private let (address, token): (String, BearerToken)
    private let trust: ClientTrust
    private let connectTimeout: TimeAmount

    init(address: String, token: BearerToken, trust: ClientTrust, connectTimeout: Duration) {
        self.address = address
        self.token = token
        self.trust = trust
        self.connectTimeout = .nanoseconds(connectTimeout.inNanoseconds)
    }

    /// Nil where the node has no such connections. Throws a `FileFailure`, `NeverSent`, or what the HTTP client would.
    func perform(
        _ operation: FileOperation, session: SessionID, payload: ByteBuffer?, within: Duration, deadline: NIODeadline
    ) async throws -> (outcome: FileOutcome, data: ByteBuffer?)? {
        guard let frame = try await ask(operation, session, payload, within, deadline) else { return nil }
        // Behind the number.
        var reader = XDRReader(frame.header.dropFirst(8))
        let outcome = try reader.value(StreamedAnswer.self).outcome()
        return (outcome, operation.returnsPayload ? frame.attachment ?? ByteBuffer() : nil)
    }

    private func ask(
        _ operation: FileOperation, _ session: SessionID, _ payload: ByteBuffer?, _ within: Duration, _ deadline: NIODeadline
    ) async throws -> Frame? {
        let number = numbers.add(1, ordering: .relaxed).newValue
        var writer = XDRWriter(reserving: 128)
        writer.write(number)
        writer.write(
            StreamedRequest.perform(
                StreamedOperation(operation), session: session,
                milliseconds: UInt32(clamping: max(1, within.inNanoseconds / 1_000_000))))
        guard writer.bytes.count <= APILimits.requestBytes else {
            throw FileFailure(
                .tooLarge, operation: operation.name, object: operation.object, cause: "it exceeds \(APILimits.requestBytes) bytes")
        }
        let content: ByteBuffer? = operation.takesPayload ? payload ?? ByteBuffer() : nil
        var head = ByteBuffer()
        head.reserveCapacity(Frame.prefixLength + writer.bytes.count)
        Frame.writeHead(.message, header: writer.bytes, attachment: content?.readableBytes, to: &head)
        func exchange() -> OperationExchange {
            OperationExchange(
                number: number, head: head, content: content, bytes: operation.contentBytes(payload: content?.readableBytes ?? 0),
                deadline: deadline)
        }
        let place = Place(node: NodeRoutes.node(of: session, at: address), carriesContent: operation.movesContent)
        guard let connection = try await connection(place, deadline) else { return nil }
        do { return try await connection.ask(exchange()) } catch is NeverSent {
            // It had just been closed, for nobody used it.
            return try await self.connection(place, deadline)?.ask(exchange())
        }
    }

    /// Ends all that waits for an answer. What comes after it has new connections.
    func breakOff() {
        for connection in state.withLock({ $0.lines.values.compactMap(\.connection) }) { connection.breakOff() }
    }

    func shutdown() {
        state.withLock { $0.isOver = true }
        breakOff()
    }

    private func connection(_ place: Place, _ deadline: NIODeadline) async throws -> OperationConnection? {
        let current = token.value
        if state.withLock({ exchange(&$0.token, with: current) != current }) { breakOff() }
        let (open, opening) = state.withLock { state -> (OperationConnection?, EventLoopFuture<OperationConnection?>?) in
            if let open = state.lines[place]?.connection, !open.isOver { return (open, nil) }
            if let opening = state.lines[place]?.opening { return (nil, opening) }
            guard !state.isOver, state.notBefore.map({ $0 < .now }) ?? true else { return (nil, nil) }
            let opening = loop.makeFutureWithTask { try await self.open(place) }
            state.lines[place] = Line(opening: opening)
            return (nil, opening)
        }
        guard let opening else { return open }
        // It goes on for whoever comes next; this one waits no longer than for an answer.
        let made = loop.makePromise(of: OperationConnection?.self)
        opening.cascade(to: made)
        let end = loop.scheduleTask(deadline: deadline) { made.fail(HTTPClientError.getConnectionFromPoolTimeout) }
        defer { end.cancel() }
        return try await withTaskCancellationHandler {
            try await made.futureResult.get()
        } onCancel: {
            made.fail(CancellationError())
        }
    }

    private func open(_ place: Place) async throws -> OperationConnection? {
        let made: Result<OperationConnection?, any Error>
        do { made = .success(try await connect(to: place.node)) } catch let error as NIOConnectionError { made = .failure(error) } catch {
            made = .failure(NeverSent(cause: error))
        }
        let isOver = state.withLock { state in
            state.lines[place] = nil
            if case .success(let connection) = made {
                state.lines[place] = Line(connection: connection)
                state.notBefore = connection == nil ? .now + Self.pause : nil
            }
            return state.isOver
        }
        if isOver { breakOff() }
        return try made.get()
    }

    private func connect(to node: NodeID?) async throws -> OperationConnection? {
        var dials = 0
        while let connection = try await dial(node) {
            dials += 1
            if let accepted = connection.node { NodeRoutes.noteAnswer(of: accepted, at: address) }
            guard let node, connection.node != node else { return connection }
            if dials >= (NodeRoutes.isBalanced(address) ? Self.dialLimit : Self.directDials) { return connection }
            connection.breakOff()
        }
        return nil
    }

    private func dial(_ node: NodeID?) async throws -> OperationConnection? {
        let authority = APIAddress.authority(address)
        let place = HostPort(authority) ?? HostPort(host: authority, port: 80)
        let tls = try trust.configuration(for: address).map { try NIOSSLContext(configuration: $0) }
        var request = HTTPRequestHead(
            version: .http1_1, method: .GET, uri: OperationStream.path,
            headers: ["host": authority, "authorization": "Bearer \(token.value)", APIHeader.featureLevel: String(Release.featureLevel)])
        if let node { request.headers.add(name: APIHeader.node, value: String(node.rawValue)) }
        let upgrade = NIOTypedHTTPClientUpgradeConfiguration(upgradeRequestHead: request, upgraders: [Upgrader()]) { channel in
            channel.close(promise: nil)
            return channel.eventLoop.makeSucceededFuture(nil)
        }
        let limit = connectTimeout
        let upgraded = try await ClientBootstrap(group: loop).connectTimeout(limit).connect(host: place.host, port: place.port) { channel in
            channel.eventLoop.makeCompletedFuture {
                if let tls {
                    try channel.pipeline.syncOperations.addHandler(NIOSSLClientHandler(context: tls, serverHostname: place.serverName))
                }
                let upgraded = try channel.pipeline.syncOperations.configureUpgradableHTTPClientPipeline(
                    configuration: NIOUpgradableHTTPClientPipelineConfiguration(upgradeConfiguration: upgrade))
                // A node that takes connections may say nothing.
                let end = channel.eventLoop.scheduleTask(in: limit * 2) { channel.close(promise: nil) }
                upgraded.whenComplete { _ in end.cancel() }
                return upgraded
            }
        }
        return try await upgraded.get()
    }
}

/// What becomes of the connection once the node agrees.
private struct Upgrader: NIOTypedHTTPClientProtocolUpgrader {
    let supportedProtocol = OperationStream.upgrade
    let requiredUpgradeHeaders: [String] = []

    func addCustom(upgradeRequestHeaders: inout HTTPHeaders) {}
    func shouldAllowUpgrade(upgradeResponse: HTTPResponseHead) -> Bool { true }
    func upgrade(channel: any Channel, upgradeResponse: HTTPResponseHead) -> EventLoopFuture<OperationConnection?> {
        let node: NodeID? = upgradeResponse.headers.first(name: APIHeader.node).flatMap { UInt64($0) }.map { NodeID($0) }
        return channel.eventLoop.makeCompletedFuture {
            let connection = OperationConnection(channel.eventLoop, node: node)
            try channel.pipeline.syncOperations.addHandler(connection)
            return connection
        }
    }
}

extension FileOperation {
    /// Bytes of a file go with it, or come.
    fileprivate var movesContent: Bool { takesPayload || returnsPayload }
}
