import FileAPI
import Primitives

struct RequestRecord {
    let kind: RequestKind
    let began: Instant
    let deadline: Instant
    var progress = RequestProgress()

    fileprivate var isCompound: Bool { if case .compound = kind { true } else { false } }

    fileprivate mutating func end(
        _ step: Step, with value: StepValue, cost: OperationCost, wait: EndedWait?, in region: RegionID, now: Instant
    ) {
        progress.end(step, with: value)
        progress.cost = progress.cost + cost
        guard progress.account != nil else { return }
        let wait = wait ?? EndedWait(rest: cause(of: step), region: region)
        progress.account?.pass(to: now, wait)
    }

    /// The cause to which a step's time is attributed when nothing more specific is known.
    private func cause(of step: Step) -> TimePart.Cause {
        switch step.place {
        case .write, .store, .read, .buffer, .compute: return .store
        case .place: return .copies
        case .fetch: return .chunks
        case .applied: return .replica
        case .readIndex: return .quorum
        case .lookup, .call, .propose: return .leader
        case .window: return .turn
        case .wait:
            if isCompound || progress.remote.waitsForRecall { return .delegation }
            if case .operation(_, _, .lock, _) = kind { return .lock }
            return progress.commit.published == nil ? .leader : .replica
        }
    }
}

/// The requests in flight at this node, what each waits for, and which are ready to run.
///
/// The running request is not in the table: `resume` takes it out, and `suspend` puts it back.
struct RequestScheduler {
    typealias Key = UInt64

    /// Beyond this a new request is refused as overloaded, never dropped silently.
    static let capacity = 8_192

    /// Something that a request can wait for without a step.
    enum Condition: Hashable {
        /// A read, write or commit of the open file has ended.
        case handle(HandleID)
        /// A change that excluded the session from a file of a network file system has ended.
        case remoteFile(SessionID, InodeID)
        /// The volume session has moved to another version.
        case version(SessionID)
        /// The volume may have a new complete version, or a tag may have moved.
        case progress(GroupID)
        /// The volume's exclusive writer or its lease may have changed, or a second has passed.
        case writer(GroupID)
    }

    /// The running request. `isTimed` is set if its client requested a breakdown of its time.
    private(set) var current: (key: Key, deadline: Instant, isTimed: Bool) = (0, .zero, false)
    /// Keys in order of arrival. Those of finished requests remain until the next sweep.
    private(set) var order: [Key] = []

    private let region: RegionID
    private var records: [Key: RequestRecord] = [:]
    private var waits: [WaitToken: (request: Key, step: Step)] = [:]
    private var parked: [Condition: [Key]] = [:]
    private var pauses: [(until: Instant, token: WaitToken)] = []
    private var runnable: [Key] = []
    /// Results of the running request's own steps, delivered once it is back in the table.
    private var deferredResults: [(token: WaitToken, value: StepValue)] = []
    /// The read index that is being requested from Raft, and its result if Raft answers within that call.
    private var currentRead: WaitToken?
    private var immediateRead: StepValue?
    private var isSweepArmed = false
    private var nextKey: UInt64 = 1
    private var nextToken: UInt64 = 1

    init(region: RegionID) { self.region = region }

    var isEmpty: Bool { records.isEmpty }
    var isFull: Bool { records.count >= Self.capacity }
    var hasRunnable: Bool { !runnable.isEmpty }
    var hasDeferredResults: Bool { !deferredResults.isEmpty }
    func peek(_ key: Key) -> RequestRecord? { records[key] }

    // MARK: Running

    mutating func admit(_ record: RequestRecord) {
        records[nextKey] = record
        order.append(nextKey)
        runnable.append(nextKey)
        nextKey += 1
    }

    mutating func schedule(_ keys: [Key]) { runnable.append(contentsOf: keys) }

    mutating func takeRunnable() -> [Key] {
        defer { runnable.removeAll(keepingCapacity: true) }
        return runnable
    }

    /// Makes a request the running one. Returns nil if it has finished.
    mutating func resume(_ key: Key, now: Instant) -> RequestRecord? {
        guard var record = records.removeValue(forKey: key) else { return nil }
        current = (key, record.deadline, record.progress.account != nil)
        if current.isTimed {
            // Time that no step accounts for was spent waiting for a log entry or for another request.
            let wait = EndedWait(rest: record.isCompound ? .delegation : .turn, region: region)
            record.progress.account?.pass(to: now, wait)
        }
        return record
    }

    mutating func suspend(_ key: Key, _ record: RequestRecord) { records[key] = record }

    /// Discards the waits of a request that has finished.
    mutating func retire(_ record: RequestRecord) { record.progress.forEachToken { waits[$0] = nil } }

    /// Removes a suspended request.
    mutating func cancel(_ key: Key, _ record: RequestRecord) {
        records[key] = nil
        retire(record)
    }

    // MARK: Steps

    mutating func makeToken() -> WaitToken {
        defer { nextToken += 1 }
        return WaitToken(nextToken)
    }

    /// Begins a step of the running request.
    mutating func begin(_ step: Step, _ progress: inout RequestProgress) -> WaitToken {
        let token = makeToken()
        progress.begin(step, token: token)
        waits[token] = (current.key, step)
        return token
    }

    /// Ends a step and schedules its request. Returns false if no request waits for `token`.
    @discardableResult
    mutating func resolve(
        _ token: WaitToken, _ value: StepValue, cost: OperationCost = OperationCost(), wait: EndedWait? = nil, now: Instant
    ) -> Bool {
        let region = region
        guard let (key, step) = waits.removeValue(forKey: token),
            records[key]?.end(step, with: value, cost: cost, wait: wait, in: region, now: now) != nil
        else { return false }
        runnable.append(key)
        return true
    }

    /// Ends a step of the running request after its run.
    mutating func resolveLater(_ token: WaitToken, _ value: StepValue) { deferredResults.append((token, value)) }

    mutating func takeDeferredResults() -> [(token: WaitToken, value: StepValue)] {
        defer { deferredResults.removeAll(keepingCapacity: true) }
        return deferredResults
    }

    /// Begins a step that ends with the first sweep at or after `time`, unless it has begun already.
    mutating func startTimer(_ step: Step, until time: Instant, _ progress: inout RequestProgress) {
        guard !progress.hasBegun(step) else { return }
        let token = begin(step, &progress)
        pauses.append((time, token))
    }

    // MARK: Read indexes

    /// Begins a step that requests a read index from Raft. Call `didRequestRead` after Raft has handled the request.
    mutating func willRequestRead(_ step: Step, _ progress: inout RequestProgress) -> WaitToken {
        let token = makeToken()
        progress.begin(step, token: token)
        currentRead = token
        return token
    }

    /// Accepts the result of a read that is still being requested, as under a leader's lease. Returns false for any other read.
    mutating func acceptImmediateRead(_ token: WaitToken, _ value: StepValue) -> Bool {
        guard token == currentRead else { return false }
        immediateRead = value
        return true
    }

    mutating func didRequestRead(_ step: Step, token: WaitToken, _ progress: inout RequestProgress) {
        if let immediateRead { progress.end(step, with: immediateRead) } else { waits[token] = (current.key, step) }
        currentRead = nil
        immediateRead = nil
    }

    // MARK: Conditions

    /// Suspends the running request until `condition` is signalled.
    mutating func wait(for condition: Condition) throws(Interrupt) -> Never {
        let key = current.key
        parked[condition, default: []].append(key)
        throw .waiting
    }

    /// Schedules the requests that wait for `condition`. They inherit the waits in `account`, that of the request that held them up.
    mutating func signal(_ condition: Condition, after account: TimeAccount? = nil, now: Instant) {
        guard let keys = parked.removeValue(forKey: condition) else { return }
        schedule(keys)
        guard let account else { return }
        let wait = EndedWait(known: account.parts, rest: .turn, region: region)
        for key in keys { records[key]?.progress.account?.pass(to: now, wait) }
    }

    // MARK: The sweep

    var needsSweepTimer: Bool { !isSweepArmed }

    mutating func armSweep(now: Instant, into effects: inout [Effect]) {
        isSweepArmed = true
        effects.append(.startTimer(.sweep, generation: 0, at: now + .milliseconds(50)))
    }

    /// Forgets the keys of finished requests, and ends the timers that are due.
    mutating func sweep(now: Instant) {
        isSweepArmed = false
        order.removeAll { records[$0] == nil }
        let due = pauses.filter { $0.until <= now }
        pauses.removeAll { $0.until <= now }
        for pause in due { resolve(pause.token, .done, now: now) }
    }

    /// Call between events.
    func checkInvariants() {
        precondition(records.count <= Self.capacity + 1 && deferredResults.isEmpty && currentRead == nil)
        precondition(order.count { records[$0] != nil } == records.count, "the sweep would miss a request")
        precondition(isSweepArmed || records.count == runnable.count, "no timer enforces the deadlines")
    }
}
