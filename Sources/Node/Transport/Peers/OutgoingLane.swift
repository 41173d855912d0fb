internal import Logging
internal import NIOCore
internal import Primitives
internal import Synchronization

/// One lane to one peer: a bounded queue that any thread may fill, and the dialled connections that
/// empty it. A message goes, whole, to the connection that has the least to do.
///
/// Connections are dialled on demand: the first message dials the first one, and while all that are up
/// have work another is dialled, up to the lane's number of flows. A control lane that was ever wanted is
/// kept up from then on, with backoff; a bulk lane is dialled again when there is something to send.
///
/// Copies for which no reader waits (`BulkTraffic.copy`) have a queue of their own, and the last of several connections; the others of
/// the second half too while no reader is served. The flows of a link share it fairly: neither readers nor copies wait for the other to be
/// through, and readers have most of it. Repairs have a third queue and the first half: they take no flow from copies, and do not stand behind
/// them, where whoever asked would give them up and ask again.
///
/// When no connection is left and none is coming up, what was queued is dropped and counted, and
/// `send` says `unreachable` until the next attempt is due: the caller hears at once, and nothing stale
/// is delivered later.
///
/// The queue is under a lock; everything else belongs to `loop`, hence `@unchecked Sendable`.
///
/// A chunk that is in flight as a copy when a reader requests it crosses the link twice. Copies get an eighth of a link that a cold read is
/// saturating.
final class OutgoingLane: @unchecked Sendable {
    private struct Waiting {
        var messages = CircularBuffer<OutboundMessage>()
        var bytes = 0

        mutating func pop() -> OutboundMessage? {
            guard let message = messages.popFirst() else { return nil }
            bytes -= message.size
            return message
        }
    }
    private struct Queue {
        var messages = Waiting()
        var copies = Waiting()
        var repairs = Waiting()
        var isWakeScheduled = false
        var isUnreachable = false
        var isStopped = false

        var count: Int { messages.messages.count + copies.messages.count + repairs.messages.count }
    }

    /// Of what waits, each so many bytes are worth a connection: about what a flow carries in a round trip.
    private static let flowBytes = 1 << 20
    /// A reader that waits for so much is taken for one that will want more.
    private static let streamBytes = 128 << 10

    let peer: PeerAddress
    let lane: Lane
    let loop: any EventLoop
    let context: PeerContext
    let meter: LaneMeter
    private let messageLimit: Int
    private let byteLimit: Int
    private let hasOneFlow: Bool
    private let queue = Mutex(Queue())

    // Confined to `loop`.
    private var connections: [DialledConnection?]
    /// By flow: whether the last message that it was given is awaited.
    private var servesReader: [Bool]
    private var retryAt: [Instant]
    private var backoff: Backoff
    private var retryTimer: Scheduled<Void>?
    private var ticker: RepeatedTask?
    private var isWanted = false
    private var isStopped = false
    private var drained: [EventLoopPromise<Void>] = []

    init(peer: PeerAddress, lane: Lane, loop: any EventLoop, context: PeerContext, meter: LaneMeter) {
        self.peer = peer
        self.lane = lane
        self.loop = loop
        self.context = context
        self.meter = meter
        let settings = context.settings
        messageLimit = lane == .control ? settings.controlQueueMessages : settings.bulkQueueMessages
        byteLimit = lane == .control ? settings.controlQueueBytes : settings.bulkQueueBytes
        let flows = settings.flows(from: context.me.region, to: peer.region, lane: lane)
        connections = Array(repeating: nil, count: flows)
        hasOneFlow = flows == 1
        servesReader = Array(repeating: false, count: flows)
        retryAt = Array(repeating: .zero, count: flows)
        backoff = Backoff(settings)
    }

    // MARK: - From any thread

    func send(_ message: OutboundMessage) -> SendOutcome {
        let (outcome, wake): (SendOutcome, Bool) = queue.withLock { queue in
            if queue.isStopped { return (.refused(.stopped), false) }
            if queue.isUnreachable { return (.refused(.unreachable), false) }
            let kind = self.kind(of: message.traffic)
            let limit = kind == \.messages ? byteLimit : byteLimit / 2
            if queue[keyPath: kind].messages.count >= messageLimit || queue[keyPath: kind].bytes >= limit {
                return (.refused(.queueFull), false)
            }
            queue[keyPath: kind].messages.append(message)
            queue[keyPath: kind].bytes += message.size
            defer { queue.isWakeScheduled = true }
            return (.accepted, !queue.isWakeScheduled)
        }
        if case .refused(.queueFull) = outcome { meter.count { $0.refusedFull += 1 } }
        if wake { loop.execute { self.wake() } }
        return outcome
    }

    private func kind(of traffic: BulkTraffic) -> WritableKeyPath<Queue, Waiting> {
        switch traffic {
        case .awaited: \.messages
        case .copy: \.copies
        // Where there are no flows to share out, answers go in their order.
        case .repair: hasOneFlow ? \.messages : \.repairs
        }
    }

    /// Dials the first connection without having anything to send.
    func want() {
        loop.execute {
            self.isWanted = true
            self.dialWhereNeeded()
        }
    }

    /// Stops waiting for the next attempt, because the peer is known to be up. `send` accepts messages once this has returned.
    func endBackoff() {
        guard queue.withLock({ exchange(&$0.isUnreachable, with: false) }) else { return }
        loop.execute { self.retry() }
    }

    var depth: (messages: Int, bytes: Int) {
        queue.withLock { ($0.count, $0.messages.bytes + $0.copies.bytes + $0.repairs.bytes) }
    }

    /// Done when everything accepted so far has been handed to the kernel, or is lost.
    func drain() -> EventLoopFuture<Void> {
        loop.flatSubmit {
            let promise = self.loop.makePromise(of: Void.self)
            self.drained.append(promise)
            self.checkDrained()
            return promise.futureResult
        }
    }

    func stop(_ reason: String) {
        queue.withLock { $0.isStopped = true }
        loop.execute {
            self.isStopped = true
            self.retryTimer?.cancel()
            for connection in self.connections { connection?.fail(reason) }
            self.dropQueue()
            self.stopTicking()
            self.checkDrained()
        }
    }

    // MARK: - On the loop

    private func wake() {
        queue.withLock { $0.isWakeScheduled = false }
        isWanted = true
        pump()
    }

    /// Hands queued messages to connections that take them, and dials more where all are busy.
    func pump() {
        guard !isStopped else { return }
        while true {
            // First, or readers could keep them off every flow; who asks for both asks for few of these.
            let hasRepair = !hasOneFlow && assign(from: \.repairs)
            let hasMessage = assign(from: \.messages)
            let hasCopy = assign(from: \.copies)
            guard hasRepair || hasMessage || hasCopy else { break }
        }
        for connection in connections { connection?.write() }
        dialWhereNeeded()
        checkDrained()
    }

    /// The connections that the messages of a queue may take.
    private func flows(for kind: WritableKeyPath<Queue, Waiting>) -> Range<Int> {
        let count = connections.count
        guard count > 1 else { return 0..<count }
        if kind == \.repairs { return 0..<count / 2 }
        guard kind == \.copies else { return 0..<count - 1 }
        let isShared =
            queue.withLock { !$0.messages.messages.isEmpty }
            || connections.indices.contains { servesReader[$0] && (connections[$0]?.load ?? 0) > 0 }
        return (isShared ? count - 1 : count / 2)..<count
    }

    /// Gives the next message of a queue to the least loaded of its connections; false where either is missing.
    private func assign(from kind: WritableKeyPath<Queue, Waiting>) -> Bool {
        var best: DialledConnection?
        for case let connection? in connections[flows(for: kind)] where connection.takesMessages {
            if best.map({ connection.load < $0.load }) ?? true { best = connection }
        }
        guard let best, let message = queue.withLock({ $0[keyPath: kind].pop() }) else { return false }
        meter.count { counters in
            counters.messagesOut += 1
            counters.bytesOut += message.size
        }
        servesReader[best.flow] = kind == \.messages
        best.assign(message)
        return true
    }

    private func dialWhereNeeded() {
        guard !isStopped else { return }
        for kind in [\Queue.messages, \Queue.copies, \Queue.repairs] where !hasOneFlow || kind != \.repairs {
            while let free = missingFlow(for: kind, .now) {
                let connection = DialledConnection(flow: free, lane: self)
                connections[free] = connection
                startTicking()
                connection.dial()
            }
        }
    }

    /// The next connection to be dialled for a queue: the first, another one where all that are up have work, and as many at the same time
    /// as what waits can use, since each takes some round trips to come up.
    private func missingFlow(for kind: WritableKeyPath<Queue, Waiting>, _ now: Instant) -> Int? {
        let flows = flows(for: kind)
        let present = connections[flows].compactMap { $0 }
        let (messages, bytes) = queue.withLock { ($0[keyPath: kind].messages.count, $0[keyPath: kind].bytes) }
        let isNeeded: Bool
        if kind == \.messages, bytes >= Self.streamBytes, present.allSatisfy({ $0.phase == .dialling }) {
            // It asks for the rest when this has come, and would wait for the other connections as long again.
            isNeeded = true
        } else if present.isEmpty {
            isNeeded = messages > 0 || (isWanted && lane == .control && kind == \.messages)
        } else {
            let comingUp = present.count { $0.phase == .dialling }
            let hasIdle = present.contains { $0.takesMessages && $0.load == 0 }
            let hasWork = messages > 0 || kind != \.repairs && present.contains { $0.load > 0 }
            isNeeded = hasWork && comingUp == 0 && !hasIdle || comingUp < min(messages, bytes / Self.flowBytes)
        }
        return isNeeded ? flows.first { connections[$0] == nil && retryAt[$0] <= now } : nil
    }

    func opened(_ connection: DialledConnection) {
        backoff.succeeded()
        context.forget(peer.description)
        let isFirst = !connections.contains { $0 !== connection && $0?.phase == .open }
        meter.count { counters in
            counters.connects += 1
            counters.flowsUp += 1
        }
        context.logger.debug("connected", metadata: ["peer": "\(peer)", "lane": "\(lane)", "flow": "\(connection.flow)"])
        if isFirst { context.delegate?.connected(peer.id, lane: lane, direction: .outgoing, incarnation: connection.incarnation) }
        pump()
    }

    func closed(_ connection: DialledConnection, reason: String, lost: Int) {
        guard connections.indices.contains(connection.flow), connections[connection.flow] === connection else { return }
        connections[connection.flow] = nil
        meter.count { counters in
            counters.dropped += lost
            if connection.wasOpen { counters.flowsUp -= 1 } else { counters.failures += 1 }
        }
        var next = backoff
        let delay = context.random { next.failed(random: &$0) }
        // Those that were dialled together are one attempt.
        if !connections.contains(where: { $0?.phase == .dialling }) { backoff = next }
        retryAt[connection.flow] = .now + delay
        let isAlone = connections.allSatisfy { $0 == nil }
        if !isStopped {
            context.say(.warning, "the connection to {peer} was lost or failed; retrying", about: peer.description, reason: reason)
        }
        if isAlone { lostAll(retryIn: delay) }
        context.delegate?.disconnected(peer.id, lane: lane, direction: .outgoing, reason: reason)
        checkDrained()
    }

    /// Nothing is up: what waits is dropped, and `send` refuses until the next attempt.
    private func lostAll(retryIn delay: Duration) {
        stopTicking()
        dropQueue()
        guard !isStopped else { return }
        queue.withLock { $0.isUnreachable = true }
        retryTimer?.cancel()
        retryTimer = loop.assumeIsolated().scheduleTask(in: TimeAmount(delay)) { self.retry() }
    }

    private func retry() {
        retryTimer?.cancel()
        queue.withLock { $0.isUnreachable = false }
        for flow in retryAt.indices { retryAt[flow] = .zero }
        dialWhereNeeded()
    }

    private func dropQueue() {
        let count = queue.withLock { queue in
            defer {
                (queue.messages, queue.copies, queue.repairs) = (Waiting(), Waiting(), Waiting())
            }
            return queue.count
        }
        if count > 0 { meter.count { $0.dropped += count } }
    }

    private func checkDrained() {
        guard !drained.isEmpty, isStopped || (depth.messages == 0 && !connections.contains { ($0?.load ?? 0) > 0 }) else { return }
        let promises = drained
        drained = []
        for promise in promises { promise.succeed(()) }
    }

    // MARK: - Keepalive

    private func startTicking() {
        guard ticker == nil else { return }
        let interval = TimeAmount(min(max(context.settings.keepalive / 2, .milliseconds(20)), .seconds(1)))
        ticker = loop.scheduleRepeatedTask(initialDelay: interval, delay: interval) { _ in
            let now = Instant.now
            for connection in self.connections { connection?.tick(now: now) }
        }
    }

    private func stopTicking() {
        ticker?.cancel()
        ticker = nil
    }
}
