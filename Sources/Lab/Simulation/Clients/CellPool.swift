import FileAPI
import NodeCore
import Primitives
import Workloads

/// A client that carries out one cell of a workload at one node: the simulated counterpart of a program
/// that speaks to the node of its region.
struct WorkloadCell {
    var cursor: any ClientCursor
    let node: Int
    let filesystem: FilesystemID
    let kind: FilesystemKind
    /// Tells this run's content from that of all others.
    let stamp: UInt64
    var session: SessionID?
    var samples: [Sample] = []
    var isDone = false
    /// Counts what it waits for; whatever comes for an earlier turn is void.
    var turn: UInt64 = 0
    /// When the step under way began.
    var began: Int64 = 0
    var operation: FileOperation?
    var payloadBytes: UInt64 = 0
    /// What a read is to bring.
    var expected: Workloads.Payload?
    /// What its node has been asked and has not answered yet.
    var request: RequestID?
    var meter = CallMeter()
    /// What the step came to, until its local cost is paid.
    var result: StepResult?
    var opensLeft = 100
    /// Set if the client works through a mount, with the mount's requests in flight.
    var mount: MountModel?
    var mountRequests: [RequestID: MountModel.Request] = [:]  // looked up only
    var holderConnections = HolderConnections()

    init(_ cursor: any ClientCursor, node: Int, filesystem: FilesystemID, kind: FilesystemKind, stamp: UInt64) {
        self.cursor = cursor
        self.node = node
        self.filesystem = filesystem
        self.kind = kind
        self.stamp = stamp
    }
}

/// The clients that run workloads: turns their steps into requests to nodes, and replies into results.
struct CellPool {
    var cells: [WorkloadCell] = []
    /// What calls cost beside the model.
    var costs = WorkloadCosts.none

    /// Far above the live client's two minutes: a plan is to say how long a commit of much content takes over
    /// a long way, not that it is too long.
    private static var operationLimit: Int64 { 3_000_000_000_000 }
    private static var openPause: Int64 { 100_000_000 }
    /// After its bound a call that the node has not answered is given up.
    private static var answerSlack: Int64 { 500_000_000 }

    /// Gives the next step of a cell to its node.
    mutating func beginStep(_ index: Int, _ world: inout World) {
        let step = cells[index].cursor.next(now: Instant(nanoseconds: world.now))
        cells[index].began = world.now
        cells[index].turn += 1
        cells[index].operation = nil
        cells[index].expected = nil
        cells[index].request = nil
        switch step {
        case .finished: cells[index].isDone = true
        case .openSession(let own):
            let options: SessionOptions = cells[index].mount?.sessionOptions(replacing: own) ?? own
            let filesystem = cells[index].filesystem
            issueStep(index, &world) { request, _ in .openSession(request, filesystem, options) }
        case .closeSession:
            if let session = cells[index].session { world.complete(.closeSession(session), cells[index].node, after: 1_000) }
            cells[index].session = nil
            cells[index].result = .sessionClosed
            world.after(1_000, .cell(index, turn: cells[index].turn))
        case .pause(let span):
            cells[index].result = .paused
            world.after(max(1_000, span.inNanoseconds), .cell(index, turn: cells[index].turn))
        case .perform(let operation, let payload):
            cells[index].operation = operation
            guard let session = cells[index].session else {
                return failStep(
                    index, FileFailure(.stale, operation: "call", object: "session", cause: "the node has started anew"), &world)
            }
            var written: Workloads.Payload?
            if case .read = operation { cells[index].expected = payload } else { written = payload }
            cells[index].payloadBytes = UInt64(written?.length ?? 0)
            if cells[index].mount?.models(operation) == true {
                let programTime = cells[index].cursor.programTime
                cells[index].mount?.begin(operation, payload: written, now: Instant(nanoseconds: world.now), programTime: programTime)
                return advanceMount(index, &world)
            }
            let buffer = written.map { world.hosts[cells[index].node].insert(content(of: $0, stamp: cells[index].stamp)) }
            issueStep(index, &world) { request, deadline in .operation(request, session, operation, payload: buffer, deadline: deadline) }
        }
    }

    private mutating func issueStep(_ index: Int, _ world: inout World, _ make: (RequestID, Instant) -> Event) {
        let node = cells[index].node
        guard world.hosts[node].isUp else { return failStep(index, Self.refused(world.hosts[node].region), &world) }
        let limit = cells[index].cursor.callLimit?.inNanoseconds ?? Self.operationLimit
        cells[index].request = world.sendRequest(to: node, from: -1 - index, limit: limit, make)
        guard cells[index].cursor.callLimit != nil else { return }
        world.after(limit + Self.answerSlack, .cellOverdue(index, turn: cells[index].turn))
    }

    /// Sends the requests of a cell's mount until it has to wait, or the step is done.
    private mutating func advanceMount(_ index: Int, _ world: inout World) {
        let time = Instant(nanoseconds: world.now)
        while let session = cells[index].session, let next = cells[index].mount?.next(now: time) {
            switch next {
            case .wait: return
            case .pause(let span): world.after(span.inNanoseconds, .cell(index, turn: cells[index].turn))
            case .send(let own):
                if let layouts = own.layouts {
                    sendToHolders(own, layouts, index, &world)
                    continue
                }
                // A volume's readahead may continue while the client waits for a request of its own.
                let awaited: RequestID? = cells[index].request.take()
                let buffer = own.payload.map { world.hosts[cells[index].node].insert(content(of: $0, stamp: cells[index].stamp)) }
                issueStep(index, &world) { request, deadline in
                    .operation(request, session, own.operation, payload: buffer, deadline: deadline)
                }
                if let request = cells[index].request.take() { cells[index].mountRequests[request] = own }
                cells[index].request = awaited
            case .done(let result):
                var delay: Int64 = 1_000
                if case .done(let outcome) = result { delay += localCost(index, outcome) }
                cells[index].result = result
                world.after(delay, .cell(index, turn: cells[index].turn))
            }
        }
    }

    private mutating func sendToHolders(_ own: MountModel.Request, _ layouts: ContentLayouts, _ index: Int, _ world: inout World) {
        guard case .read(_, let offset, let length) = own.operation else { preconditionFailure("holders serve only reads") }
        let node: Int = cells[index].node
        let (bytes, delay) = world.readFromHolders(
            offset..<offset + UInt64(length), of: layouts, at: node, over: &cells[index].holderConnections)
        var reply = Reply.failed(MountModel.holderFailure)
        if let bytes {
            let value = FileValue.data(length: UInt32(bytes.length), endOfFile: bytes.length < UInt64(length))
            reply = .outcome(FileOutcome(value: value, cost: OperationCost()), data: nil)
        }
        let request = world.hosts[node].newRequest()
        cells[index].mountRequests[request] = own
        world.after(delay, .holdersAnswered(cell: index, node: node, request, reply))
    }

    /// In nanoseconds.
    private mutating func localCost(_ index: Int, _ outcome: FileOutcome) -> Int64 {
        guard let operation = cells[index].operation else { preconditionFailure("an outcome of no operation") }
        let (call, units) = cells[index].meter.note(operation, payload: cells[index].payloadBytes, outcome.value)
        return costs.cost(cells[index].kind, call, units: units).inNanoseconds
    }

    /// Nobody listens where the node was.
    private static func refused(_ region: RegionID) -> FileFailure {
        FileFailure(.unavailable, operation: "call", object: region.name, cause: "the node there does not answer")
    }

    private mutating func failStep(_ index: Int, _ failure: FileFailure, _ world: inout World) {
        cells[index].request = nil
        cells[index].result = .failed(failure)
        world.after(1_000, .cell(index, turn: cells[index].turn))
    }

    /// The node did not answer in time.
    mutating func cellOverdue(_ index: Int, _ turn: UInt64, _ world: inout World) {
        guard cells.indices.contains(index), cells[index].turn == turn, cells[index].request != nil else { return }
        failStep(index, FileFailure(.timedOut, operation: "call", object: cells[index].cursor.title, cause: "no answer in time"), &world)
    }

    /// The process is gone with all its sessions and connections.
    mutating func cellsLost(_ node: Int, _ world: inout World) {
        for index in cells.indices where cells[index].node == node && !cells[index].isDone {
            cells[index].session = nil
            if cells[index].request != nil { failStep(index, Self.refused(world.hosts[node].region), &world) }
        }
    }

    /// A node has answered: the client has it when the local cost of the call is paid.
    mutating func cellAnswered(_ index: Int, _ reply: Reply, _ data: Content?, _ request: RequestID, _ node: Int, _ world: inout World) {
        if cells.indices.contains(index), cells[index].node == node, let own = cells[index].mountRequests.removeValue(forKey: request) {
            let time = Instant(nanoseconds: world.now)
            if case .outcome(let outcome, _) = reply { cells[index].mount?.receive(.success(outcome), to: own, now: time) }
            if case .failed(let failure) = reply { cells[index].mount?.receive(.failure(failure), to: own, now: time) }
            return advanceMount(index, &world)
        }
        // Whoever has given up waiting hears nothing.
        guard cells.indices.contains(index), cells[index].node == node, cells[index].request == request else { return }
        cells[index].request = nil
        var delay: Int64 = 1_000
        switch reply {
        case .session(let id):
            cells[index].session = id
            cells[index].result = .sessionOpened
        case .failed(let failure)
        where cells[index].session == nil && cells[index].cursor.callLimit == nil && mayOpenLater(failure) && cells[index].opensLeft > 0:
            // A region may hear of a new file system a moment later than its primary.
            cells[index].opensLeft -= 1
            delay = Self.openPause
        case .failed(let failure):
            // A refusal is a call and an answer like others: it costs what a look does.
            if cells[index].operation != nil { delay += costs.cost(cells[index].kind, .stat, units: 0).inNanoseconds }
            cells[index].result = .failed(failure)
        case .outcome(let outcome, _):
            guard let operation = cells[index].operation else { preconditionFailure("an outcome of no operation") }
            delay += localCost(index, outcome)
            cells[index].mount?.observe(operation, outcome.value)
            let expected = cells[index].expected.map { content(of: $0, stamp: cells[index].stamp) }
            cells[index].result = checked(operation, outcome, data, expected)
        case .catalog: world.violate(.answers, "an operation was answered with a change of the catalog")
        }
        world.after(delay, .cell(index, turn: cells[index].turn))
    }

    private func mayOpenLater(_ failure: FileFailure) -> Bool {
        failure.code.isRetryable || failure.code == .notFound || failure.code == .timedOut
    }

    /// A read must bring the bytes that it says it brings, and some.
    private func checked(_ operation: FileOperation, _ outcome: FileOutcome, _ data: Content?, _ expected: Content?) -> StepResult {
        guard case .read(_, let offset, let length) = operation else { return .done(outcome) }
        func corrupt(_ cause: String) -> StepResult {
            .failed(FileFailure(.corrupt, operation: "read", object: "\(length) bytes at \(offset)", cause: cause))
        }
        guard case .data(let count, _) = outcome.value, count > 0, count <= length, UInt64(count) == data?.length ?? 0 else {
            return corrupt("\(data?.length ?? 0) bytes came with \(outcome.value)")
        }
        guard let expected, data?.isSame(as: expected) != true else { return .done(outcome) }
        return corrupt("they are not what was written")
    }

    /// The client has its answer and goes on.
    mutating func cellGoesOn(_ index: Int, _ turn: UInt64, _ world: inout World) {
        guard cells.indices.contains(index), cells[index].turn == turn, !cells[index].isDone else { return }
        if cells[index].mount?.isBusy == true { return advanceMount(index, &world) }
        guard let result = cells[index].result else { return beginStep(index, &world) }
        cells[index].result = nil
        let took: Duration = cells[index].operation == nil ? .zero : .nanoseconds(world.now - cells[index].began)
        cells[index].cursor.complete(result, took: took, now: Instant(nanoseconds: world.now))
        cells[index].samples += cells[index].cursor.takeSamples()
        beginStep(index, &world)
    }

    // MARK: Content

    /// A payload by what it is: files of the run are streams of its own, which second versions share.
    func content(of payload: Workloads.Payload, stamp: UInt64) -> Content {
        func stream(_ kind: UInt64, _ number: UInt64, _ offset: UInt64, _ length: UInt64) -> Content {
            let tag = SeededGenerator.mix(SeededGenerator.mix(stamp &+ kind) ^ number) | 1
            return Content(tag: tag, length: offset + length).slice(offset, length)
        }
        switch payload {
        case .tree(let index, let offset, let length): return stream(1, UInt64(index), offset, UInt64(length))
        case .large(let index, let salt, let offset, let length):
            return stream(2, UInt64(index) ^ SeededGenerator.mix(salt), offset, UInt64(length))
        case .record(let seed, let length), .incompressible(let seed, let length): return stream(3, seed, 0, UInt64(length))
        case .revised(let index, let revision, let offset, let length):
            var whole = Content()
            for piece in revision.pieces(at: offset, length: UInt64(length)) {
                switch piece {
                case .copy(let from, let count): whole.append(stream(2, UInt64(index) ^ SeededGenerator.mix(0), from, count))
                case .fresh(let seed, let count): whole.append(stream(4, seed, 0, count))
                }
            }
            return whole
        }
    }
}
