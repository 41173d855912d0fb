import Namespace
import Placement
import Primitives

/// Settings of a node's upkeep of its chunks.
package struct UpkeepSettings: Hashable, Sendable {
    /// Pause between rounds; default 600 s, range 1 s...1 day. A round that found something missing is
    /// followed sooner: after a tenth of it.
    package var interval: Duration = .seconds(600)
    /// From the moment the node knows the cluster to its first round; default 5 s.
    package var firstRound: Duration = .seconds(5)
    /// Records of the namespaces looked at in one turn, of which there are up to 50 a second; default 1,024.
    package var slice = 1_024
    /// Bytes a second that are fetched to repair what is missing; default 32 MiB, range 64 KiB...10 GiB.
    package var repairBytesPerSecond: UInt64 = 32 << 20
    /// A node that has been away for longer counts as lost: others of its region make up for its copies.
    /// Default 15 minutes.
    package var absence: Duration = .seconds(900)
    /// From the deletion of a file system to the end of its record; default 30 s.
    package var purgeDelay: Duration = .seconds(30)
    package init() {}
}

/// Where a node is in looking after its chunks.
///
/// A round goes over every name in the namespaces that this node has a replica of, in small turns. What
/// placement wants here is looked for in the store, and fetched where it is not: whatever was the
/// reason, a failed copy, a disk that was replaced, decay, a long absence. The same walk makes the
/// marks of garbage collection; when it has come to the end, what is stored and not named is swept,
/// except for what a replica that is not confirmed as current may name (`staleSince`). See
/// docs/internals/storage.md#repair-and-garbage-collection.
struct ChunkUpkeep {
    enum Phase: Hashable {
        case idle
        /// Waiting for the groups' leaders to say how far their logs are.
        case confirming
        case scanning
        case sweeping
    }

    /// A part of the walk.
    struct Scan {
        /// Of the group whose marking ends with this scan.
        let finishes: GroupID?
        /// Of the group for which what is missing is fetched; nil where names are only marked.
        let repairs: GroupID?
        let placement: ChunkPlacement?
        var names: Names

        enum Names {
            case scan(ChunkScan)
            case list([ChunkReference])
        }
    }

    struct Missing {
        let group: GroupID
        let chunk: ChunkReference
    }

    /// Chunks that a command named, and that whoever made them pushes here. They are looked at after a while, and again as long as some of
    /// them, or of those named before, have come between: a link takes its time, and what is fetched beside a push crosses it twice.
    struct Adoption {
        /// In the order in which they were named.
        let number: UInt64
        let group: GroupID
        /// When they were named, or last found worth waiting for.
        var since: Instant
        var chunks: [ChunkReference]

        /// Of the next look.
        var at: Instant { since + ChunkUpkeep.adoptionPause }
    }

    /// Between two looks.
    static var adoptionPause: Duration { .seconds(5) }
    /// Adoptions that are looked at at one time, and chunks of one of them.
    static let (looksLimit, lookedAtOnce) = (64, 1_024)
    /// Look-ups in the store at one time.
    static let auditLimit = 4
    /// Repairs at one time: on a long way they wait for round trips, not for bytes.
    static let repairLimit = 4
    /// Chunks that wait for repair; what does not fit is found again in the next round.
    static let missingLimit = 65_536
    /// Stored names looked at in one turn of the sweep.
    static let page = 1_024

    var phase = Phase.idle
    /// When the next round begins; nil until the node knows the cluster.
    var due: Instant?
    var marks: GarbageMarks
    /// Names beyond what can be marked at once are done in passes over parts of the name space.
    var ranges = ChunkRange.everything
    /// Whether what is not named may be swept in this round.
    var maySweep = false
    /// The groups of this round.
    var groups: [GroupID] = []
    /// When the catalog was confirmed as current in this round; nil until then.
    var catalogConfirmed: Instant?
    /// The same of the last round that confirmed the catalog.
    var previousConfirmation: Instant?
    /// The groups whose replicas this round has confirmed as current.
    var confirmedGroups = OrderedTable<GroupID, Bool>()
    /// For each replica that could not be confirmed, the last time at which it was current. Later commits may be unknown here, but
    /// they rely only on chunks touched for that group since one grace period before that time, and the sweep keeps those.
    var staleSince = OrderedTable<GroupID, Instant>()
    var touches = GroupTouches()
    /// The states that the last requested round marked, and when. The next requested round marks them too, even after periodic
    /// rounds: `atoll gc` does not pin what a session shares with them.
    var lastRequested: (states: OrderedTable<GroupID, NamespaceState>, at: Instant)?
    /// The sweep keeps the chunks touched since this time.
    var horizon = Instant.zero
    /// A round that an operator requested and that has not begun, with the time that replaces the grace period.
    var requested: (id: UInt64, horizon: Instant?)?
    /// Set while this round is a requested one.
    var serving: (outcome: CollectionOutcome, horizon: Instant?)?
    var lastOutcome: CollectionOutcome?
    var scans: [Scan] = []
    var audits = OrderedTable<WaitToken, GroupID>()
    var missing = BoundedQueue<Missing>(capacity: Self.missingLimit)
    var foundMissing = false
    /// The sweep: the answer that is waited for, and where it goes on.
    var waiting: WaitToken?
    var cursor: ChunkID?
    var isLastPage = false
    var candidates: [ChunkID] = []
    /// States that were marked in the round before: requests under way may still read what they name.
    var earlier = OrderedTable<GroupID, NamespaceState>()
    /// Commands whose chunks are to be looked for.
    var adoptions = BoundedQueue<Adoption>(capacity: 4_096)
    /// Those of which the store is asked for the first chunks.
    var looks = OrderedTable<WaitToken, Adoption>()
    /// The number of the last one.
    var adopted: UInt64 = 0
    /// Adoptions of which something was found to have come: no more than are looked at in three pauses.
    private var moves: [(number: UInt64, at: Instant)] = []
    /// Repairs under way; the next begins no sooner than this.
    var repairs = 0
    var repairAt = Instant.zero
    /// Since when nodes have been away.
    var absentSince = OrderedTable<NodeID, Instant>()
    var isTicking = false

    init(_ settings: GarbageSettings) { marks = GarbageMarks(settings: settings) }

    mutating func noteMove(of adoption: Adoption, _ now: Instant) {
        moves.removeAll { $0.number >= adoption.number || $0.at + Self.adoptionPause * 3 < now }
        moves.append((adoption.number, now))
    }

    /// Whether something has come, while it waited, of this adoption or of one behind whose pushes its own may stand. Later ones do not
    /// count: a push that was lost would be waited for as long as anybody writes.
    func hasMoved(upTo adoption: Adoption) -> Bool { moves.contains { $0.number <= adoption.number && $0.at > adoption.since } }

    /// Moves the horizon back for each unconfirmed group whose record of touches has overflowed.
    mutating func coverOverflows(grace: Duration) {
        for (group, since) in staleSince where !touches.isComplete(for: group, since: since - grace) {
            horizon = min(horizon, since - grace)
        }
    }

    /// Ends the round. The next periodic one begins at `next`.
    mutating func endRound(hasSwept: Bool, next: Instant) {
        marks.end()
        phase = .idle
        due = next
        guard var outcome = serving?.outcome else { return }
        let width = Int(ranges.upperBound.prefix) - Int(ranges.lowerBound.prefix) + 1
        outcome.hasSwept = hasSwept
        outcome.passes = (255 + width) / width
        lastOutcome = outcome
        serving = nil
    }

    /// The next part of the name space, after one pass over `ranges` is through.
    mutating func advanceRanges() {
        let width = Int(ranges.upperBound.prefix) - Int(ranges.lowerBound.prefix) + 1
        guard width < 256 else { return }
        let start = (Int(ranges.upperBound.prefix) + 1) % 256
        ranges = ChunkRange(UInt8(start))...ChunkRange(UInt8(min(255, start + width - 1)))
    }

    /// There are too many names for one pass over the ranges: half as many the next time.
    mutating func narrowRanges() {
        let low = Int(ranges.lowerBound.prefix)
        let width = Int(ranges.upperBound.prefix) - low + 1
        ranges = ranges.lowerBound...ChunkRange(UInt8(low + max(1, width / 2) - 1))
    }
}

extension VolumeSession {
    /// All that the session reads, and what it has staged.
    var trees: [NamespaceTree] {
        var out = [base, staged.tree]
        if let pinned { out.append(pinned) }
        if let pending { out.append(pending.tree) }
        for (_, handle) in handles { if let pinned = handle.pinned { out.append(pinned) } }
        var distinct: [NamespaceTree] = []
        for tree in out where !distinct.contains(where: { $0.records.isIdentical(to: tree.records) }) { distinct.append(tree) }
        return distinct
    }
}
