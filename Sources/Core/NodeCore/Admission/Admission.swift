import Membership
import Primitives

/// Gets this node into the cluster, and lets others in.
///
/// A node with an empty data directory takes no part in gossip or Raft until it is admitted, because two nodes with one id must never
/// both vote. It is admitted by a member, which registers its directory in the catalog, or by enough other new founders. After that it
/// checks periodically that the catalog still lists it correctly. See docs/internals/cluster.md.
struct Admission {
    /// Set until the cluster has admitted this node.
    private(set) var isJoining = false
    /// A member of the cluster has refused this node, which therefore must not found another one.
    var isRefused = false
    /// The number of join attempts so far. It selects the next seed.
    private var attempts = 0
    private var isAwaitingSeed = false
    /// The last reported reason for a delay or a refusal.
    private var lastReason = ""
    /// The founders that are known to have started without data, and the ids of their data directories.
    private var newFounders = OrderedTable<NodeID, UInt64>()
    private var lastCheck: Instant?
    private var lastBinding: Instant?
    /// Nodes that a recovery has declared lost. Their messages are dropped.
    private(set) var fenced: [NodeID] = []

    mutating func fence(_ nodes: [NodeID]) { fenced += nodes.filter { !fenced.contains($0) } }

    mutating func beginJoining() { isJoining = true }
    mutating func endJoining() { isJoining = false }

    /// Counts an attempt, and returns the seed whose turn it is.
    mutating func nextSeed(of seeds: [Endpoint]) -> Endpoint? {
        defer { attempts += 1 }
        return seeds.isEmpty ? nil : seeds[attempts % seeds.count]
    }

    /// Like `nextSeed`, for a node that queries one seed at a time. Returns nil while a reply is pending.
    mutating func beginRequest(to seeds: [Endpoint]) -> Endpoint? {
        guard !isAwaitingSeed, !seeds.isEmpty else { return nil }
        isAwaitingSeed = true
        return nextSeed(of: seeds)
    }

    mutating func endRequest() { isAwaitingSeed = false }

    /// Whether nodes that know an existing cluster have had time to answer.
    var hasAskedRepeatedly: Bool { attempts >= 3 }

    /// Founders start at slightly different times, so their first attempts are expected to fail.
    var isPastFoundingGrace: Bool { attempts > 5 }

    /// Returns false if `reason` is the one that was reported last.
    mutating func shouldReport(_ reason: String) -> Bool {
        defer { lastReason = reason }
        return reason != lastReason
    }

    func store(ofNewFounder node: NodeID) -> UInt64? { newFounders[node] }
    mutating func noteNewFounder(_ node: NodeID, store: UInt64) { newFounders[node] = store }

    /// Returns true at most once a second.
    mutating func shouldBindDirectory(now: Instant) -> Bool {
        if let lastBinding, lastBinding + .seconds(1) > now { return false }
        lastBinding = now
        return true
    }

    func isCheckDue(now: Instant) -> Bool { lastCheck.map { $0 + .seconds(5) <= now } ?? true }
    mutating func noteCheck(now: Instant) { lastCheck = now }

    func checkInvariants(_ node: NodeServices) {
        precondition(!isJoining || node.groups.keys.isEmpty && node.requests.isEmpty, "a node takes part before it is admitted")
        precondition(!fenced.contains(node.settings.id), "a node has fenced itself")
    }
}
