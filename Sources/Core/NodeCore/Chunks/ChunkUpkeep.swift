import Membership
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

    /// Look-ups in the store at one time.
    static let auditLimit = 4

    var phase = Phase.idle
    /// When the next round begins; nil until the node knows the cluster.
    var due: Instant?
    var marks: GarbageMarks
    /// Names beyond what can be marked at once are done in passes over parts of the name space.
    private(set) var ranges = ChunkRange.everything
    /// Whether what is not named may be swept in this round.
    var maySweep = false
    /// The groups of this round, and when it confirmed the catalog as current; nil until then.
    private(set) var confirmation: (groups: [GroupID], at: Instant)?
    /// When the last round before this one confirmed the catalog.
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
    private var requested: (id: UInt64, horizon: Instant?)?
    /// Set while this round is a requested one.
    var serving: (outcome: CollectionOutcome, horizon: Instant?)?
    private(set) var lastOutcome: CollectionOutcome?
    var scans: [Scan] = []
    var audits = OrderedTable<WaitToken, GroupID>()
    var repairs = RepairQueue()
    var foundMissing = false
    var sweep = SweepCursor()
    /// States that were marked in the round before: requests under way may still read what they name.
    var earlier = OrderedTable<GroupID, NamespaceState>()
    var adoptions = AdoptionQueue()
    /// Since when nodes have been away.
    private(set) var absentSince = OrderedTable<NodeID, Instant>()
    private var isTicking = false

    init(_ settings: GarbageSettings) { marks = GarbageMarks(settings: settings) }

    /// Queues a round that an operator requested. `horizon` replaces the grace period.
    mutating func request(_ id: UInt64, horizon: Instant?) { requested = (id, horizon) }

    /// Begins a round if one is requested or due. A requested round does not wait for repairs: on a full disk they fail until it has run.
    mutating func beginRoundIfDue(now: Instant) -> Bool {
        guard phase == .idle else { return false }
        if let request = requested {
            requested = nil
            serving = (outcome: CollectionOutcome(id: request.id), horizon: request.horizon)
        } else {
            guard let due, due <= now, repairs.isIdle else { return false }
        }
        phase = .confirming
        maySweep = false
        foundMissing = false
        confirmation = nil
        confirmedGroups = OrderedTable()
        marks.begin(ranges: ranges, groups: [], now: now)
        return true
    }

    /// The groups of this round; empty until the catalog is confirmed.
    var groups: [GroupID] { confirmation?.groups ?? [] }

    mutating func confirmCatalog(groups: [GroupID], now: Instant) {
        confirmation = (groups, now)
        marks.begin(ranges: ranges, groups: groups, now: now)
    }

    mutating func beginSweep() {
        phase = .sweeping
        sweep = SweepCursor()
    }

    /// Brings the next round forward to `time` at the latest.
    mutating func hasten(to time: Instant) { if let due { self.due = min(due, time) } }

    mutating func noteAbsences(_ swim: SWIMState, now: Instant) {
        let absent = swim.absentMembers
        guard !absent.isEmpty || !absentSince.isEmpty else { return }
        for id in absentSince.keys where !absent.contains(id) && swim.member(id) != nil { _ = absentSince.remove(id) }
        for id in absent where !absentSince.contains(id) { absentSince[id] = now }
    }

    mutating func armTimer(now: Instant, into effects: inout [Effect]) {
        guard !isTicking else { return }
        isTicking = true
        effects.append(.startTimer(.upkeep, generation: 0, at: now + .milliseconds(20)))
    }

    mutating func timerFired() { isTicking = false }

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
