internal import FileAPI
internal import FileService
internal import NIOCore
internal import Synchronization

/// Carries out direct reads on one event loop, with one connection to each holder. It splits each read among the holders, repeats the
/// pieces of a failed request on others, and hedges slow requests.
final class DirectReadLane: TaskExecutor, @unchecked Sendable {
    private static let tick = TimeAmount.milliseconds(20)
    /// A holder that sends nothing for this long, or for two hedge delays, is down.
    private static let silenceLimit = TimeAmount.seconds(1)
    /// A request that is not answered in full within this time fails its connection.
    private static let requestLimit = TimeAmount.seconds(30)

    let loop: any EventLoop
    let shared: DirectReadClient.Shared
    private let load = Atomic(0)
    // The rest is used only on `loop`.
    private var connections: [ChunkHolder: DirectReadLink] = [:]
    private var isWatching = false
    private var isShutDown = false

    init(on loop: any EventLoop, _ shared: DirectReadClient.Shared) { (self.loop, self.shared) = (loop, shared) }

    var bytesInFlight: Int { load.load(ordering: .relaxed) }

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        loop.execute { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }

    func read(_ range: Range<UInt64>, of file: LocatedFile) async -> PendingDirectRead.Outcome {
        load.add(range.count, ordering: .relaxed)
        defer { load.subtract(range.count, ordering: .relaxed) }
        let read = PendingDirectRead(range, of: file)
        return await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in loop.execute { self.begin(read, continuation) } }
        } onCancel: {
            self.loop.execute { read.end() }
        }
    }

    func shutdown() {
        loop.execute {
            self.isShutDown = true
            for connection in self.connections.values { connection.close() }
        }
    }

    private func begin(_ read: PendingDirectRead, _ continuation: CheckedContinuation<PendingDirectRead.Outcome, Never>) {
        guard !read.isOver else { return continuation.resume(returning: .failure(.unreachable)) }
        read.continuation = continuation
        if read.isComplete || !request(Array(read.pieces.indices), of: read, isHedge: false) { end(read) }
    }

    private func end(_ read: PendingDirectRead) {
        guard !read.isOver else { return }
        if read.isComplete || read.wasRefused { shared.table.withLock { $0.didRead(wasRefused: !read.isComplete, now: .now()) } }
        read.end()
    }

    // MARK: Requests

    /// Asks a further holder for each piece. Returns false, and asks none, if some piece has no holder left.
    private func request(_ pieces: [Int], of read: PendingDirectRead, isHedge: Bool) -> Bool {
        guard !isShutDown else { return false }
        let (holders, now) = (read.file.holders, NIODeadline.now())
        var (choices, probes): ([UInt32], [ChunkHolder]) = ([], [])
        shared.table.withLock { table in
            for piece in pieces.lazy.map({ read.pieces[$0] }) {
                let choice = table.choose(
                    among: piece.candidates, of: holders, bytes: Int(piece.span.length), chosen: choices, isHedge: isHedge, probes: &probes,
                    now: now)
                guard let choice else {
                    for (index, holder) in zip(pieces, choices) {
                        table.release(Int(read.pieces[index].span.length), of: holders[Int(holder)])
                    }
                    return
                }
                choices.append(choice)
            }
        }
        for holder in probes {
            connections[holder]?.close()
            _ = connection(to: holder, read.file.permit)
        }
        guard choices.count == pieces.count else { return false }
        for (index, holder) in zip(pieces, choices) {
            read.pieces[index].candidates.removeAll { $0 == holder }
            read.pieces[index].requests += 1
        }
        for (place, holder) in choices.enumerated() where !choices[..<place].contains(holder) {
            let request = DirectReadRequest(read, pieces: zip(pieces, choices).filter { $1 == holder }.map(\.0))
            connection(to: holders[Int(holder)], read.file.permit).send(request)
        }
        watch()
        return true
    }

    private func connection(to holder: ChunkHolder, _ permit: ReadPermit) -> DirectReadLink {
        if let open = connections[holder], open.token == permit.token { return open }
        let new = DirectReadLink(to: holder, with: permit, in: self)
        connections.updateValue(new, forKey: holder)?.close()
        return new
    }

    /// `status` is nil if the holder has not answered.
    func didEnd(_ request: DirectReadRequest, at holder: ChunkHolder, _ status: DirectRead.Status?) {
        let read = request.read
        shared.table.withLock { table in
            table.release(request.length, of: holder, took: status == .ok && !request.isHedged ? .now() - request.sent : nil)
            if status != nil { table.didAnswer(holder) }
        }
        for index in request.pieces {
            read.pieces[index].requests -= 1
            if status == .ok { read.pieces[index].hasArrived = true }
        }
        guard !read.isOver else { return }
        if status != nil, status != .ok { read.wasRefused = true }
        let orphans = request.pieces.filter { !read.pieces[$0].hasArrived && read.pieces[$0].requests == 0 }
        if read.isComplete || !orphans.isEmpty && !self.request(orphans, of: read, isHedge: false) { end(read) }
    }

    func didClose(_ connection: DirectReadLink) {
        if connections[connection.holder] === connection { connections[connection.holder] = nil }
    }

    // MARK: Slow and silent holders

    /// One timer for all requests costs less than one for each.
    private func watch() {
        guard !exchange(&isWatching, with: true) else { return }
        loop.scheduleTask(in: Self.tick) {
            self.isWatching = false
            for connection in self.connections.values { self.check(connection) }
            if self.connections.values.contains(where: { !$0.requests.isEmpty }) { self.watch() }
        }
    }

    private func check(_ connection: DirectReadLink) {
        guard let oldest = connection.requests.first else { return }
        let now = NIODeadline.now()
        let (delay, reachesAny) = shared.table.withLock { ($0.hedgeDelay, $0.hasHolderUp) }
        // A client that has reached no holder may be behind a firewall, and turns to its session sooner.
        let patience = connection.isOpen || reachesAny ? max(Self.silenceLimit, delay * 2) : delay
        guard now - max(oldest.sent, connection.lastHeard) <= patience, now - oldest.sent <= Self.requestLimit else {
            return connection.isOpen ? connection.fail() : connection.stopWaiting()
        }
        for overdue in connection.requests where now - overdue.sent > delay && !overdue.isHedged && !overdue.read.isOver {
            shared.table.withLock { $0.didHedge(connection.holder, now: now) }
            let missing = overdue.pieces.filter { !overdue.read.pieces[$0].hasArrived }
            overdue.isHedged = request(missing, of: overdue.read, isHedge: true)
        }
    }
}
