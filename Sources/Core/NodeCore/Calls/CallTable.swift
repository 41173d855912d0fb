import Catalog
import FileAPI
import FileServer
import Primitives

/// A request to a group's leader that has not been answered. It is sent again, with the same stamp,
/// when the leader changes or its node is lost, until the request that waits for it gives up.
struct OutgoingCall {
    enum Body {
        case propose(envelope: [UInt8])
        case compound(Compound, ClientStamp?, Payload?)
        case awaitApplied(index: UInt64)
        case bring([ChunkReference])
        case content(ContentRequest)
        case clone(CloneOrder)
        case digest(index: UInt64)
        /// Never sent to this node itself.
        case verdict(index: UInt64, Digest)
    }
    let group: GroupID
    let body: Body
    let token: WaitToken
    let deadline: Instant
    /// A leader must not append the change from then on. It is earlier than `deadline` for a proposal that names new chunks, whose copies
    /// may be collected afterwards. If the call is due again by then, its step ends with `.done`, and its outcome is unknown.
    let appendBy: Instant
    /// Only this node is asked, whoever leads.
    let fixed: NodeID?
    /// The answer is to tell where its time went.
    let isTimed: Bool
    var destination: NodeID?
    var attempts = 0
    /// When to send (again); far in the future while an answer is awaited.
    var due: Instant
    /// When it was sent last.
    var sentAt = Instant.zero
    /// What was sent last, in bytes.
    var sentBytes: UInt64 = 0
    /// The wall clock of a node that has refused the call as expired, when its refusal arrived.
    var peerClock: (node: NodeID, time: WallTime, at: Instant)?

    var isChange: Bool {
        switch body {
        case .propose: true
        case .compound(_, let stamp, _): stamp != nil
        // A clone only fills its target, and its proposals are calls of their own.
        case .awaitApplied, .bring, .content, .clone, .digest, .verdict: false
        }
    }

    /// The call as its receiver serves it.
    var request: (call: Call, attachment: Payload?) {
        switch body {
        case .propose(let envelope): (.propose(group, envelope: envelope), nil)
        case .compound(let compound, let stamp, let payload): (.compound(compound, stamp), payload)
        case .awaitApplied(let index): (.awaitApplied(group, index: index), nil)
        case .bring(let chunks): (.bring(group, chunks), nil)
        case .content(let request): (.content(group, request), nil)
        case .clone(let order): (.clone(order), nil)
        case .digest(let index): (.digest(group, index: index), nil)
        case .verdict(let index, let digest): (.verdict(group, index: index, digest), nil)
        }
    }

    /// `appendBy` on the wall clock of `node`. That clock is assumed to show `civil` now, unless the node has reported its time.
    func expiry(at node: NodeID, now: Instant, civil: WallTime) -> WallTime {
        let (time, at) = if let peerClock, peerClock.node == node { (peerClock.time, peerClock.at) } else { (civil, now) }
        // A peer's time is not trusted to be in range.
        return WallTime(nanoseconds: time.nanoseconds &+ (appendBy - at).inNanoseconds)
    }

    /// It may be answered after some seconds and nothing is amiss.
    var isPatient: Bool {
        if case .compound(let compound, _, _) = body, case .client(.recalls)? = compound.requests.first { true } else { false }
    }
}

/// This node's unanswered calls, and what it knows of the leaders that they go to.
struct CallTable {
    private static let capacity = 16_384

    private(set) var pending = OrderedTable<CallID, OutgoingCall>()
    /// Calls to be sent before the current event ends.
    private var unsent: [CallID] = []
    /// The last known leader of each group that has no replica here.
    private var hints = OrderedTable<GroupID, NodeID>()
    private var queries = OrderedTable<GroupID, LeaderQuery>()
    private var nextID: UInt64

    init(first: UInt64) { nextID = first }

    var hasUnsent: Bool { !unsent.isEmpty }

    /// Queues a call for sending. Returns false if the table is full.
    mutating func add(_ call: OutgoingCall) -> Bool {
        guard pending.count < Self.capacity else { return false }
        let id = makeID()
        pending[id] = call
        unsent.append(id)
        return true
    }

    mutating func takeUnsent() -> [CallID] {
        defer { unsent.removeAll(keepingCapacity: true) }
        return unsent
    }

    /// Updates a pending call after an attempt to send it.
    mutating func recordAttempt(_ id: CallID, _ call: OutgoingCall) { _ = pending.update(id) { $0 = call } }
    mutating func remove(_ id: CallID) { _ = pending.remove(id) }

    mutating func cancelChange(for token: WaitToken) {
        for id in pending.keys(where: { $0.token == token && $0.isChange }) { remove(id) }
    }

    private mutating func makeID() -> CallID {
        defer { nextID += 1 }
        return CallID(nextID)
    }

    /// Stops waiting for the call's destination. The call is sent again at `due`.
    private mutating func reschedule(_ id: CallID, at due: Instant) {
        _ = pending.update(id) {
            $0.destination = nil
            $0.due = due
        }
    }

    // MARK: Following leaders

    func leaderHint(_ group: GroupID) -> NodeID? { hints[group] }
    mutating func noteLeader(_ node: NodeID, of group: GroupID) { hints[group] = node }
    mutating func doubtLeader(_ node: NodeID, of group: GroupID) { if hints[group] == node { hints[group] = nil } }

    mutating func peerLost(_ peer: NodeID, now: Instant) {
        for (id, call) in pending where call.destination == peer {
            doubtLeader(peer, of: call.group)
            reschedule(id, at: now + .milliseconds(100))
        }
    }

    /// Resends the calls that wait for `peer`, which merges a duplicate transfer with the original.
    mutating func resend(to peer: NodeID) {
        for (id, call) in pending where call.destination == peer { unsent.append(id) }
    }

    /// Handles the answer that `node` is not the leader. Returns true if the call is to be sent again at once.
    mutating func refused(_ id: CallID, by node: NodeID, leader: NodeID?, now: Instant) -> Bool {
        // An answer from an earlier destination is obsolete.
        guard let call = pending[id], call.destination == nil || call.destination == node else { return false }
        hints[call.group] = leader == node ? nil : leader
        // The first redirection is followed at once; after that an election may be in progress.
        let isImmediate = leader != nil && call.attempts <= 2
        reschedule(id, at: isImmediate ? now : now + .milliseconds(50))
        return isImmediate
    }

    /// Handles the answer that the call had expired when it reached `node`, whose clock showed `time`. The call is still pending, so that
    /// clock is ahead of this node's. It is resent with an expiry on that clock.
    mutating func expired(_ id: CallID, at node: NodeID, time: WallTime, now: Instant) {
        guard pending[id]?.destination == node else { return }
        _ = pending.update(id) { $0.peerClock = (node, time, now) }
        unsent.append(id)
    }

    /// Resends the group's calls that have no destination, then those that went to another node than `leader`.
    mutating func leaderElected(_ leader: NodeID, of group: GroupID, now: Instant) {
        for (id, call) in pending where call.group == group && call.destination == nil {
            reschedule(id, at: now)
            unsent.append(id)
        }
        redirect(group, now: now) { $0 != leader }
    }

    /// Resends calls that went to a former leader. If both leaders execute a change, its stamp makes it apply once.
    private mutating func redirect(_ group: GroupID, now: Instant, from isFormer: (NodeID) -> Bool) {
        for (id, call) in pending where call.group == group && call.fixed == nil {
            guard let destination = call.destination, isFormer(destination) else { continue }
            reschedule(id, at: now)
            unsent.append(id)
        }
    }

    // MARK: Leader queries

    /// Ends the queries whose node is no longer the silent one of its group.
    mutating func endQueries(except silent: OrderedTable<GroupID, NodeID>) {
        for group in queries.keys where silent[group] != queries[group]?.silent { _ = queries.remove(group) }
    }

    /// The number of voters queried so far; nil if the next query is not due.
    func attemptsOfDueQuery(_ group: GroupID, now: Instant) -> Int? {
        guard let query = queries[group] else { return 0 }
        return query.due <= now ? query.attempts : nil
    }

    /// Returns the id with which to query a voter that is `roundTrip` away.
    mutating func beginQuery(_ group: GroupID, silent: NodeID, roundTrip: Duration, now: Instant) -> CallID {
        let id = makeID()
        var query = queries[group] ?? LeaderQuery(silent: silent, due: now)
        query.call = id
        query.attempts += 1
        query.due = now + query.pause + roundTrip
        query.pause = min(query.pause * 2, LeaderQuery.pauseMax)
        queries[group] = query
        return id
    }

    /// Handles an answer to a leader query. Returns false if `id` is not that of a query.
    mutating func acceptQueryAnswer(_ id: CallID, _ answer: Answer, now: Instant) -> Bool {
        guard let (group, query) = queries.first(where: { $0.value.call == id }) else { return false }
        guard case .notLeader(let leader?) = answer, leader != query.silent else {
            // The voter knows no leader: an election may be in progress.
            if case .notLeader(nil) = answer { _ = queries.update(group) { $0.due = min($0.due, now + .milliseconds(100)) } }
            return true
        }
        _ = queries.remove(group)
        hints[group] = leader
        redirect(group, now: now) { $0 == query.silent }
        return true
    }
}

/// Of one group: whom calls wait for, and when a voter is asked next.
private struct LeaderQuery {
    /// The node that has not answered.
    let silent: NodeID
    /// Under which a voter's answer comes; nil before the first question.
    var call: CallID?
    var due: Instant
    var pause: Duration = .milliseconds(200)
    var attempts = 0

    /// Pauses between questions grow up to this: calls may take long for good reasons, such as a lock that is waited for.
    static let pauseMax: Duration = .seconds(5)
}
