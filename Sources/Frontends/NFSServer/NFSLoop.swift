import DequeModule
import Glibc
import Logging
package import NFSProtocol
import NIOCore
import NIOPosix
import NodeAPI
import Primitives
import Synchronization
import Transport

/// The one owner of the server's state: events are handled one after the other on one event loop, on which its connections are too.
final class NFSLoop: @unchecked Sendable {
    // Everything below but `told` is touched on `loop` only.
    private var state: NFSState
    private var nextRefusalLog = NIODeadline.distantPast
    private var handlers: [ConnectionID: NFSConnection] = [:]
    /// How many of them each address has.
    private var machines: [String: Int] = [:]
    /// Those that the server has made.
    private var dialled: [ConnectionID: any Channel] = [:]
    private var nextConnection: UInt64 = 1
    private var effects: [NFSEffect] = []
    /// Of calls that the node has answered before it returned from them.
    private var answers = Deque<(id: CallID, answer: SeamAnswer)>()
    private var takesAnswersAtOnce = false
    private var tick: RepeatedTask?
    private var isStopped = false
    /// Of all connections, on their way to clients.
    var replyBytes = 0 {
        didSet {
            let reserved = replyLimit + Self.reserveBytes
            if oldValue >= replyLimit && hasRoom || oldValue >= reserved && hasReserve { wakeAll() }
        }
    }
    private let replyLimit: Int
    private static let reserveBytes = 256 << 20
    /// As much as one stream lends to the store's cache, and has in flight.
    var ring = RecordRing(limit: 40 << 20)
    /// Connections whose handshake is over.
    private var secured: Set<ConnectionID> = []

    let loop: any EventLoop
    let tls: StreamTLS?
    let revocations: RevocationList?
    private let auditLog: AuditLog?
    /// Nil where the loop shall sleep whenever it can.
    let poller: Poller?
    private let seam: SeamSessions
    private let limit: Int
    private let logger: Logger
    /// What `counts` tells other threads.
    private let told = Mutex<NFSCounts>(NFSCounts())
    /// As of the last tick.
    private let toldFigures = Mutex<NFSFigures>(NFSFigures())

    init(state: NFSState, seam: SeamSessions, loop: any EventLoop, configuration: NFSServerConfiguration, logger: Logger) {
        self.state = state
        self.seam = seam
        self.loop = loop
        tls = configuration.tls
        revocations = configuration.revocations
        auditLog = configuration.audit
        poller = configuration.pollWindow > .zero ? Poller(window: configuration.pollWindow) : nil
        limit = configuration.connections
        replyLimit = configuration.replyBytes
        self.logger = logger
    }

    /// For more replies. Clients that are slow to take theirs must not cost the node its memory.
    var hasRoom: Bool { replyBytes < replyLimit }
    /// For those of clients that have taken all theirs.
    var hasReserve: Bool { replyBytes < replyLimit + Self.reserveBytes }

    /// Connections that wait for room, once the one that gave some is done.
    private func wakeAll() {
        loop.execute { for id in self.handlers.keys.sorted() { self.handlers[id]?.goOn() } }
    }

    var counts: NFSCounts { told.withLock { $0 } }
    var figures: NFSFigures { toldFigures.withLock { $0 } }

    func start() async {
        do { try await poller?.start(on: loop) } catch {
            logger.warning("NFS busy polling is unavailable; nearby clients see slightly higher latency", metadata: ["cause": "\(error)"])
        }
        loop.execute {
            self.tick = self.loop.scheduleRepeatedTask(initialDelay: .seconds(1), delay: .seconds(1)) { _ in self.handle(.tick) }
        }
    }

    func stop() async {
        await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
            loop.execute {
                self.isStopped = true
                self.tick?.cancel()
                self.poller?.stop()
                for (_, handler) in self.handlers { handler.close() }
                for (_, channel) in self.dialled { channel.close(promise: nil) }
                continuation.resume()
            }
        }
    }

    /// Nil where there are too many already.
    func connected(_ handler: NFSConnection, address: String, port: Int) -> ConnectionID? {
        let isAdmitted = state.admits(address, port: port)
        if !isAdmitted { logRefusal(of: address, port: port) }
        guard !isStopped, handlers.count < limit || isAdmitted && makeRoom(for: address) else { return nil }
        let id = ConnectionID(nextConnection)
        nextConnection += 1
        handlers[id] = handler
        machines[address, default: 0] += 1
        handle(.connected(id, address: address, port: port))
        return id
    }

    /// The client sees only AUTH_TOOWEAK, so the log names the setting. At most one line in 10 seconds.
    private func logRefusal(of address: String, port: Int) {
        let cause =
            state.admits(address) ? "nfs.privileged_ports requires a source port below 1024" : "nfs.rules or nfs.default_access denies it"
        audit(address, cause)
        guard NIODeadline.now() >= nextRefusalLog else { return }
        nextRefusalLog = .now() + .seconds(10)
        logger.notice("refused an NFS client", metadata: ["address": "\(address)", "port": "\(port)", "cause": "\(cause)"])
    }

    /// No address keeps others out: of the one that has most connections, and at least two more than this one, one is closed: that which has been
    /// silent for longest, and one without requests under way before others. Its client connects and asks again (RFC 8881 §2.9.2).
    private func makeRoom(for address: String) -> Bool {
        guard let most = machines.max(by: { $0.value < $1.value }), most.value >= (machines[address] ?? 0) + 2,
            let (id, handler) = handlers.filter({ $0.value.address == most.key }).min(by: { $0.value.goesBefore($1.value) })
        else { return false }
        logger.debug(
            "an NFS connection was closed",
            metadata: ["cause": "\(handler.address) holds the largest share of \(limit), and another host needs one"])
        forget(id)
        handler.close()
        return true
    }

    private func forget(_ id: ConnectionID) {
        guard let address = handlers.removeValue(forKey: id)?.address, let count = machines[address] else { return }
        machines[address] = count > 1 ? count - 1 : nil
    }

    /// `isLast`: no other has come behind it.
    func received(_ record: [UInt8], on id: ConnectionID, isLast: Bool) {
        poller?.requested(bytes: record.count)
        handle(.record(id, record), isLast: isLast)
    }

    func disconnected(_ id: ConnectionID) {
        forget(id)
        secured.remove(id)
        handle(.disconnected(id))
    }

    /// `client`: what its certificate says. Which connections are secured is for the log to keep (RFC 9289 §7.1).
    func secured(_ id: ConnectionID, address: String, by client: String?) {
        secured.insert(id)
        logger.info("an NFS client connected with TLS", metadata: ["address": "\(address)", "certificate": "\(client ?? "none")"])
    }

    /// False, with a line in the log, if the node whose certificate a client presented has been removed.
    func accepts(_ node: NodeID, address: String) -> Bool {
        guard revocations?.contains(node) == true else { return true }
        logger.info("refused an NFS client with a removed node's certificate", metadata: ["address": "\(address)", "peer": "\(node)"])
        audit(address, "\(node) has been removed")
        return false
    }

    func refusedCertificate(_ address: String, _ reason: String) {
        logger.info("refused an NFS client's certificate", metadata: ["address": "\(address)", "cause": "\(reason)"])
        audit(address, reason)
    }

    /// Audits a reply of AUTH_TOOWEAK to a host that the rules admit, which therefore lacks TLS or a usable credential.
    func auditIfDenied(_ reply: [UInt8], address: String) {
        guard reply.suffix(16) == [0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 5], state.admits(address) else { return }
        audit(address, "the call lacks TLS, a privileged port or AUTH_SYS")
    }

    private func audit(_ address: String, _ reason: String) {
        var event = AuditEvent(.refusal, .nfs, action: "connect", address: address)
        event.error = reason
        auditLog?.recordLimited(event)
    }

    func refused(_ address: String, _ error: any Error) {
        logger.info("an NFS client's TLS handshake failed", metadata: ["address": "\(address)", "cause": "\(error)"])
        audit(address, "the TLS handshake failed")
    }

    /// What the node knows at once goes on at once, without another turn of the loop. Of many requests that have come together each but the last
    /// takes its turn, so that others of the loop have theirs.
    private func handle(_ event: NFSEvent, isLast: Bool = true) {
        guard !isStopped else { return }
        carryOut(event, isLast)
        while let (id, answer) = answers.popFirst() { carryOut(.answered(id, answer), true) }
        if case .tick = event {
            ring.tick()
            let figures = state.figures
            toldFigures.withLock { $0 = figures }
        }
        let (counts, delegations) = Self.counts(&state)
        told.withLock {
            $0.clients = counts.clients
            $0.sessions = counts.sessions
            $0.states = counts.states
            $0.connections = handlers.count
            $0.delegations = delegations
            $0.secured = secured.count
            $0.replyBytes = replyBytes
            if case .record = event { $0.calls += 1 }
        }
        poller?.idle()
    }

    private func carryOut(_ event: NFSEvent, _ takesAnswers: Bool) {
        state.handle(event, now: Self.now, civil: Self.civil, into: &effects)
        var batch: [NFSEffect] = []
        swap(&batch, &effects)
        for effect in batch { interpret(effect, takesAnswers) }
    }

    /// By reference: to ask a property of a class would copy the state, table by table, for each event.
    private static func counts(_ state: inout NFSState) -> (
        counts: (clients: Int, sessions: Int, states: Int, connections: Int), delegations: NFSDelegationFigures
    ) { (state.counts, state.delegationFigures) }

    private func interpret(_ effect: NFSEffect, _ takesAnswers: Bool) {
        switch effect {
        case .reply(let id, let parts): handlers[id]?.send(parts)
        case .callBack(let id, let record):
            handlers[id]?.call(record)
            dialled[id]?.writeAndFlush(ByteBuffer(record: record), promise: nil)
        case .dial(let id, let host, let port): dial(id, host, port)
        case .beginTLS(let id, let reply): handlers[id]?.beginTLS(reply)
        case .close(let id, let why):
            logger.debug("an NFS connection was closed", metadata: ["cause": "\(why)"])
            handlers[id]?.close()
            dialled[id]?.close(promise: nil)
        case .call(let id, let call):
            takesAnswersAtOnce = takesAnswers
            seam.carryOut(call) { [loop] answer in
                guard loop.inEventLoop, self.takesAnswersAtOnce else { return loop.execute { self.handle(.answered(id, answer)) } }
                self.answers.append((id, answer))
            }
            takesAnswersAtOnce = false
        case .endSession(let user): Task { [seam] in await seam.end(user) }
        }
    }

    /// Whatever comes of it is an event of a later turn.
    private func dial(_ id: ConnectionID, _ host: String, _ port: Int) {
        let bootstrap = ClientBootstrap(group: loop)
            .connectTimeout(TimeAmount(NFSState.callPatience))
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(CallbackConnection(owner: self, id: id))
                }
            }
        loop.assumeIsolated().submit { bootstrap.connect(to: try SocketAddress(ipAddress: host, port: port)) }.flatMap { $0 }
            .whenComplete { result in
                guard case .success(let channel) = result else { return self.handle(.disconnected(id)) }
                guard !self.isStopped else { return channel.close(promise: nil) }
                self.dialled[id] = channel
                self.handle(.connected(id, address: host))
                channel.closeFuture.whenComplete { _ in
                    self.dialled[id] = nil
                    self.handle(.disconnected(id))
                }
            }
    }

    /// CLOCK_BOOTTIME goes on while the machine is suspended: leases do not outlive that.
    static var now: Instant {
        var time = timespec()
        clock_gettime(CLOCK_BOOTTIME, &time)
        return Instant(nanoseconds: Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec))
    }

    static var civil: WallTime {
        var time = timespec()
        clock_gettime(CLOCK_REALTIME, &time)
        return WallTime(nanoseconds: Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec))
    }
}

/// What the server has, for metrics.
package struct NFSCounts: Hashable, Sendable {
    package var connections = 0
    /// Those of them that are inside TLS.
    package var secured = 0
    /// Of replies that their clients have not taken yet.
    package var replyBytes = 0
    package var clients = 0
    package var sessions = 0
    /// Opens, and lock owners with their files.
    package var states = 0
    package var delegations = NFSDelegationFigures()
    /// Records received.
    package var calls: UInt64 = 0
}
