import FileAPI
import FileServer
import Namespace
import Primitives

/// The state that a request keeps between its runs (docs/internals/architecture.md#requests). A restarted request may read anything,
/// but begins no step twice.
struct RequestProgress {
    /// A cost that a request counts once, however often it is run.
    enum Charge: UInt8 { case readIndex = 1, majority = 2, parallelRegions = 4 }

    private var begun: [Step: WaitToken] = [:]
    private var ended: [Step: StepValue] = [:]
    private var charges: UInt8 = 0
    private var placementWaits = 0
    var cost = OperationCost()
    /// Nil unless the client asked for a breakdown of the request's time.
    var account: TimeAccount?
    /// The bytes that are sent with the reply.
    var attachment: Payload?

    // Scratch state, by kind of request.
    var session = SessionScratch()
    var remote = RemoteFileScratch()
    var commit = CommitScratch()
    var compound = CompoundScratch()
    var background = BackgroundScratch()
    var inlineCopy: InlineCopy?
    var clone: CloneWork?

    var hasSteps: Bool { !begun.isEmpty }
    func hasBegun(_ step: Step) -> Bool { begun[step] != nil }
    func hasEnded(_ step: Step) -> Bool { ended[step] != nil }
    func result(of step: Step) -> StepValue? { ended[step] }

    /// The steps that have begun and not ended, in ascending order.
    var pendingSteps: [(key: Step, value: WaitToken)] { begun.filter { ended[$0.key] == nil }.sorted { $0.key < $1.key } }

    /// Visits the tokens of all steps. `body` must not depend on their order.
    func forEachToken(_ body: (WaitToken) -> Void) {
        // In any order: callers only remove each token from a look-up table.
        for (_, token) in begun { body(token) }
    }

    mutating func begin(_ step: Step, token: WaitToken) { begun[step] = token }
    mutating func end(_ step: Step, with value: StepValue) { ended[step] = value }

    /// Returns true the first time that it is called for `charge`.
    mutating func chargeOnce(_ charge: Charge) -> Bool {
        defer { charges |= charge.rawValue }
        return charges & charge.rawValue == 0
    }

    /// A new step for each wait: a placement wakes its waiters whenever it advances, and they may have to wait again.
    mutating func nextPlacementStep() -> Step {
        placementWaits += 1
        return Step(.place, placementWaits)
    }
}

/// Scratch state of opening a session, and of an operation in one.
struct SessionScratch {
    /// The operation has passed the checks of its first run, and counts as active in its session.
    var isAdmitted = false
    /// The session is opened without a leader's confirmation of the newest version.
    var isUnconfirmed = false
    /// When the leader was asked for the newest version.
    var leaderQueriedAt: Instant?
    /// This request is moving its volume session to another version.
    var holdsVersion = false
    /// The open file of a volume whose stage this request has stored.
    var flushedHandle: HandleID?
    var hasReadAhead = false
}

/// Scratch state of an operation on a network file system, at the client's node.
struct RemoteFileScratch {
    /// The registered client of this node's NFS server on whose behalf the operation runs.
    var client: UInt64?
    /// The permission check and the attribute queries that surround the operation's compound, and the answers to the queries.
    var checked: CheckedChange?
    var queriedAttributes: [FileAttributes] = []
    /// The leader refuses the operation until an NFS client returns its delegation.
    var waitsForRecall = false
    /// The number of the current attempt to take a lock.
    var lockAttempt = 1
    /// The open file whose stage is being committed, and its attributes after the commit.
    var committing: HandleID?
    var committed: FileAttributes?
    /// The open file in whose read window this request holds a slot.
    var reading: HandleID?
    var cacheTicket: NFSReadCache.Ticket?
    /// The part of a buffer that the read returns.
    var slice: NFSReadCache.Hit?
    /// The buffer of the READ reply has been cached, attached or dropped.
    var hasConsumedData = false
}

/// Scratch state of a volume commit.
struct CommitScratch {
    var isBackground = false
    /// Files that are open for writing are not published.
    var leavesOutOpenFiles = false
    /// The placements that offer the chunks of an unresolved earlier commit to their holders again, and that commit's outcome.
    var earlierPlacements: [UInt64]?
    var earlier: SettledCommit?
    /// The placements that this commit waits for.
    var placements: [UInt64]?
    /// The change set, computed once, and the log entry that publishes it.
    var publication: Publication?
    var pending: PendingCommit?
    /// The conflicts that the session met before this commit. Set once the session has taken over the commit's result.
    var earlierConflicts: [ConflictRecord]?
    /// The version that the commit published, or the newest version if nothing was staged.
    var published: VersionID?
}

/// Scratch state of a compound, at the leader.
struct CompoundScratch {
    /// The results of the requests executed so far, and the directories that they changed.
    var results: [FileResult] = []
    var changedDirectories: [ChangeInfo] = []
    /// The content that a read returns, and the read's position in the compound.
    var read: (number: Int, content: ReadContent)?
    /// The placement of the stored chunks: empty if no copies are needed, nil before it has begun.
    var placements: [UInt64]?
    /// No delegation conflicts with the compound, so it may begin.
    var isClearOfDelegations = false
    /// Raft refused a proposal. The compound is executed again, here or by the next leader.
    var isRefusedByRaft = false
}

/// Scratch state of background work.
struct BackgroundScratch {
    /// Chunks that no node could supply.
    var unavailableChunks: [ChunkID] = []
    /// The number of groups that a maintenance round has queried; nil until the catalog is confirmed.
    var groupsQueried: Int?
}
