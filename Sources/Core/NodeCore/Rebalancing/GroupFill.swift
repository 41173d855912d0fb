import Namespace
import Primitives

/// One round of copying a group's chunks to the nodes that its plan assigns them to.
///
/// A round fails and is repeated if, during a change of regions, the live targets of a chunk cannot satisfy the durability rule. That
/// change ends only with the settlement of its second round, and only if the plan has no replica in an excluded region.
struct GroupFill {
    private static let scanSize = 2_048
    /// Portions of the scan in one event.
    static let portionsPerTurn = 4
    private static let requestSize = 64
    private static let requestLimit = 4

    /// The revisions of the plan and of the node table that the round is for.
    let plan: UInt64
    let nodes: UInt64
    /// For the second round after a change of regions: the log index that it must cover.
    var recheckedIndex: UInt64?
    /// Chunks that no reachable node has.
    private(set) var lacking: Set<ChunkID> = []
    private var scan: ChunkScan?
    /// Chunks for which each node has yet to be sent a fetch request.
    private var queued = OrderedTable<NodeID, [ChunkReference]>()
    private var requestsInFlight = 0
    private var hasFailed = false
    private var retryAt: Instant?
    private(set) var failedRounds = 0
    /// Whether a node has refused chunks for lack of space.
    var wasRefusedSpace = false
    /// When the catalog was last notified of the group's state.
    private var reportedAt: Instant?

    init(plan: UInt64, nodes: UInt64, _ namespace: NamespaceState, replacing old: GroupFill?) {
        self.plan = plan
        self.nodes = nodes
        scan = ChunkScan(namespace)
        guard let old else { return }
        // Requests of the old round still end. Counting them with this one does no harm.
        requestsInFlight = old.requestsInFlight
        if old.plan == plan, old.nodes == nodes { failedRounds = old.failedRounds }
    }

    private var isOver: Bool { scan == nil && queued.isEmpty && requestsInFlight == 0 }
    var isDone: Bool { isOver && !hasFailed && lacking.isEmpty }
    /// Whether every chunk but the lacking ones is in its place.
    var lacksOnly: Bool { isOver && !hasFailed && !lacking.isEmpty }
    var hasQueued: Bool { !queued.isEmpty }
    var mayRequest: Bool { requestsInFlight < Self.requestLimit }
    var isScanning: Bool { scan != nil }
    /// Whether it has work that waits for no request.
    var needsTurn: Bool { isScanning && mayRequest }
    func isRetryDue(now: Instant) -> Bool { isOver && !isDone && retryAt.map { $0 <= now } ?? true }

    /// The next chunks that the file system references; nil at the end.
    mutating func scanNext() -> [ChunkReference]? {
        var chunks = scan?.next(limit: Self.scanSize)
        chunks?.removeRepeatedChunks()
        if chunks == nil { scan = nil }
        return chunks
    }

    mutating func fail() { hasFailed = true }

    mutating func queue(_ chunk: ChunkReference, for living: [NodeID]) {
        // Regions that are down get their copies when they return, but some node must have one.
        if living.isEmpty { hasFailed = true }
        for node in living {
            let known = queued[node] ?? []
            // A duplicate, as from a file's next version, is usually the chunk that was queued last.
            if known.last?.id != chunk.id { queued[node] = known + [chunk] }
        }
    }

    mutating func requeue(_ chunks: [ChunkReference], for node: NodeID) { queued[node] = (queued[node] ?? []) + chunks }

    /// A full batch for one node, or any remainder once the scan has ended.
    mutating func beginRequest() -> (node: NodeID, chunks: [ChunkReference])? {
        let isScanned = scan == nil
        guard let (node, chunks) = queued.first(where: { $0.value.count >= Self.requestSize || isScanned }) else { return nil }
        let rest = Array(chunks.dropFirst(Self.requestSize))
        queued[node] = rest.isEmpty ? nil : rest
        requestsInFlight += 1
        return (node, Array(chunks.prefix(Self.requestSize)))
    }

    mutating func endRequest(hasFailed: Bool, lacking chunks: [ChunkID]) {
        if requestsInFlight > 0 { requestsInFlight -= 1 }
        if hasFailed || lacking.count + chunks.count > ContentSurvey.lackingLimit {
            self.hasFailed = true
        } else {
            lacking.formUnion(chunks)
        }
    }

    mutating func acceptLosses() { lacking = [] }

    /// Returns true if the round has just ended with a failure. The next follows after 5 s, doubled each time up to 5 minutes.
    mutating func scheduleRetry(now: Instant) -> Bool {
        guard isOver, !isDone, retryAt == nil else { return false }
        let pause: Duration = .seconds(5) * (1 << min(failedRounds, 6))
        retryAt = now + min(pause, .seconds(300))
        failedRounds += 1
        return true
    }

    /// Resets the back-off of a scheduled retry.
    mutating func hasten(now: Instant) {
        guard let time = retryAt else { return }
        retryAt = min(time, now + .seconds(5))
        failedRounds = 0
    }

    /// Returns true at most once in 3 s.
    mutating func shouldReport(now: Instant) -> Bool {
        if let reportedAt, reportedAt + .seconds(3) > now { return false }
        reportedAt = now
        return true
    }
}
