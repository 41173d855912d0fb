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
    /// Records of the namespaces looked at in one turn, of which there are up to 50 a second; default 1,024. Eight times as many
    /// while `atoll gc` waits.
    package var slice = 1_024
    /// Bytes a second that are fetched to repair what is missing; default 32 MiB, range 64 KiB...10 GiB.
    package var repairBytesPerSecond: UInt64 = 32 << 20
    /// A node that has been away for longer counts as lost: others of its region make up for its copies.
    /// Default 15 minutes.
    package var absence: Duration = .seconds(900)
    /// From the deletion of a file system to the end of its record; default 30 s.
    package var purgeDelay: Duration = .seconds(30)
    /// How long a file system that is deleted through this node stays in the trash; default one day, 0 for no trash.
    package var trashSeconds: UInt32 = 86_400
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
            case list(ArraySlice<ChunkReference>)
            case prefixes(ArraySlice<UInt64>)
        }
    }

    /// A replica that a round could not confirm as current.
    struct StaleReplica {
        let group: GroupID
        let name: String
        let isUnfinishedClone: Bool
    }

    /// Look-ups in the store at one time.
    private static let auditLimit = 4

    private var grace: Duration { marks.settings.grace }
    private(set) var phase = Phase.idle
    /// When the next round begins; nil until the node knows the cluster.
    private(set) var due: Instant?
    private var marks: GarbageMarks
    /// Names beyond what can be marked at once are done in passes over parts of the name space.
    private var ranges = ChunkRange.everything
    /// Whether what is not named may be swept in this round.
    private var maySweep = false
    /// The groups of this round, and when it confirmed the catalog as current; nil until then.
    private var confirmation: (groups: [GroupID], at: Instant)?
    /// When the last round before this one confirmed the catalog.
    private var previousConfirmation: Instant?
    /// The groups whose replicas this round has confirmed as current.
    private var confirmedGroups = OrderedTable<GroupID, Bool>()
    /// For each replica that could not be confirmed, the last time at which it was current. Later commits may be unknown here, but
    /// they rely only on chunks touched for that group since one grace period before that time, and the sweep keeps those.
    private var staleSince = OrderedTable<GroupID, Instant>()
    /// The states that the last requested round marked, and when. The next requested round marks them too, even after periodic
    /// rounds: `atoll gc` does not pin what a session shares with them.
    private var lastRequested: (states: OrderedTable<GroupID, NamespaceState>, at: Instant)?
    /// The sweep keeps the chunks touched since this time.
    private var horizon = Instant.zero
    /// A round that an operator requested and that has not begun, with the time that replaces the grace period.
    private var requested: (id: UInt64, horizon: Instant?)?
    /// Set while this round is a requested one.
    private var serving: (outcome: CollectionOutcome, horizon: Instant?)?
    private(set) var lastOutcome: CollectionOutcome?
    private var scans: [Scan] = []
    private var audits = OrderedTable<WaitToken, GroupID>()
    var remote = RemoteReferences()
    var repairs = RepairQueue()
    private var foundMissing = false
    private var sweep = SweepCursor()
    /// States that were marked in the round before: requests under way may still read what they name.
    private var earlier = OrderedTable<GroupID, NamespaceState>()
    var adoptions = AdoptionQueue()
    /// Since when nodes have been away.
    private(set) var absentSince = OrderedTable<NodeID, Instant>()

    init(_ settings: GarbageSettings) {
        marks = GarbageMarks(settings: settings)
    }

    // MARK: Scheduling

    /// Whether an operator requested the current round.
    var isRequested: Bool { serving != nil }
    /// `atoll gc` waits for this round or for the next.
    var isAwaited: Bool { serving != nil || requested != nil }

    mutating func scheduleFirstRound(at time: Instant) { due = time }
    mutating func noteMissing() { foundMissing = true }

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

    /// Brings the next round forward to `time` at the latest.
    mutating func hasten(to time: Instant) { if let due { self.due = min(due, time) } }

    mutating func noteAbsences(_ swim: SWIMState, now: Instant) {
        let absent = swim.absentMembers
        guard !absent.isEmpty || !absentSince.isEmpty else { return }
        for id in absentSince.keys where !absent.contains(id) && swim.member(id) != nil { _ = absentSince.remove(id) }
        for id in absent where !absentSince.contains(id) { absentSince[id] = now }
    }

    // MARK: Confirming

    /// The groups of this round; empty until the catalog is confirmed.
    var groups: [GroupID] { confirmation?.groups ?? [] }

    var hasConfirmedCatalog: Bool { confirmation != nil }

    mutating func confirmCatalog(groups: [GroupID], now: Instant) {
        confirmation = (groups, now)
        marks.begin(ranges: ranges, groups: groups, now: now)
    }

    mutating func confirm(_ group: GroupID) { confirmedGroups[group] = true }
    func isConfirmed(_ group: GroupID) -> Bool { confirmedGroups.contains(group) }

    /// Sets how far back the sweep keeps touched chunks. Returns false if there is no safe horizon: the catalog is not confirmed,
    /// or a replica has not been current since this node started.
    private mutating func chooseHorizon(_ replicas: [StaleReplica], touches: inout GroupTouches, startedAt: Instant, now: Instant) -> Bool {
        guard let confirmed = confirmation?.at, let idle = try? marks.idle(now: now) else { return false }
        horizon = serving?.horizon ?? (now - idle)
        var stale = OrderedTable<GroupID, Instant>()
        var isKnown = true
        for replica in replicas {
            let since: Instant = staleSince[replica.group] ?? previousConfirmation ?? startedAt
            stale[replica.group] = since
            let cutoff: Instant = since - grace
            // `touches` lacks the touches before a restart, and those for a clone.
            if cutoff <= startedAt || replica.isUnfinishedClone { horizon = min(horizon, cutoff) }
            if since == startedAt { isKnown = false }
            serving?.outcome.unconfirmed.append(replica.name)
        }
        staleSince = stale
        // Any listing may still fail in this round.
        for (group, time) in remote.last.times { stale[group] = min(stale[group] ?? time, time) }
        touches.expire(confirmed: confirmed, staleSince: stale, grace: grace)
        previousConfirmation = confirmed
        return isKnown
    }

    // MARK: Scanning

    mutating func beginScanning(stale: [StaleReplica], touches: inout GroupTouches, startedAt: Instant, now: Instant) {
        maySweep = chooseHorizon(stale, touches: &touches, startedAt: startedAt, now: now)
        phase = .scanning
        scans = []
        if hasConfirmedCatalog { remote.beginRound(isRequested: isRequested) }
    }

    /// This round's sweep spares the chunks that were touched within so long.
    func sweepIdle(now: Instant) -> Duration { now - horizon }

    mutating func forbidSweep() { maySweep = false }

    /// Queues a group's chunks for marking and repair, and those of its state in the previous round for marking.
    mutating func addScan(_ names: ChunkScan, of group: GroupID, _ state: NamespaceState, placement: ChunkPlacement?) {
        scans.append(Scan(finishes: group, repairs: group, placement: placement, names: .scan(names)))
        if let before = earlier[group] { markOnly(.scan(ChunkScan(before, besides: state))) }
    }

    mutating func addScan(_ scan: RemoteScan) {
        remote.waiting.append(scan)
        if let before = earlier[scan.group] { markOnly(.scan(ChunkScan(before))) }
    }

    mutating func notePage(_ page: ReferencePage, of scan: RemoteScan) {
        remote.positions[scan.group] = page.index
        if let confirmation { remote.last.add(page, of: scan, begunAt: confirmation.at) }
    }

    /// The sweep then keeps what the volume's last listing named, and what was touched for it since.
    mutating func failListing(of volume: StaleReplica, startedAt: Instant) {
        if serving?.outcome.unconfirmed.contains(volume.name) == false { serving?.outcome.unconfirmed.append(volume.name) }
        guard let last = remote.last.complete(of: volume.group) else { return lackReferences() }
        markOnly(.prefixes(last.prefixes[...]))
        staleSince[volume.group] = min(staleSince[volume.group] ?? last.time, last.time)
        if last.time - grace <= startedAt || volume.isUnfinishedClone { horizon = min(horizon, last.time - grace) }
    }

    /// Any chunk here may belong to a volume whose references are unknown.
    mutating func lackReferences() {
        maySweep = false
        remote.fail()
    }

    mutating func beginCheck() { remote.checks += 1 }

    mutating func endCheck(keeping chunks: [ChunkReference], of group: GroupID) {
        remote.checks -= 1
        mark(chunks, of: group)
    }

    mutating func markOnly(_ names: Scan.Names) { scans.append(Scan(finishes: nil, repairs: nil, placement: nil, names: names)) }

    /// Keeps this round's states for the next round. A requested round also marks those of the last requested one.
    mutating func keepMarked(_ states: OrderedTable<GroupID, NamespaceState>, now: Instant) {
        earlier = states
        // After one grace period, sessions have pinned their chunks again and the states can be released.
        if let last = lastRequested, last.at + grace < now { lastRequested = nil }
        guard isRequested else { return }
        if let last = lastRequested {
            for (group, before) in last.states {
                if let state = states[group] { markOnly(.scan(ChunkScan(before, besides: state))) }
            }
        }
        lastRequested = (states: states, at: now)
    }

    var mayAudit: Bool { audits.count < Self.auditLimit && remote.checks < Self.auditLimit * 4 }
    var isScanned: Bool { scans.isEmpty && audits.isEmpty && remote.checks == 0 && remote.waiting.isEmpty }

    /// Visits up to `limit` records. Returns their chunks if the caller must sort them by placement, and otherwise marks them.
    mutating func scanNext(limit: Int) -> (group: GroupID, chunks: [ChunkReference], placement: ChunkPlacement)? {
        guard var current = scans.popLast() else { return nil }
        var names: [ChunkReference] = []
        switch current.names {
        case .list(let chunks):
            names = Array(chunks.prefix(limit))
            if chunks.count > limit { markOnly(.list(chunks.dropFirst(limit))) }
        case .prefixes(let prefixes):
            remote.keep(prefixes: prefixes.prefix(limit))
            if prefixes.count > limit { markOnly(.prefixes(prefixes.dropFirst(limit))) }
        case .scan(var scan):
            if let portion = scan.next(limit: limit) {
                names = portion
                current.names = .scan(scan)
                scans.append(current)
            } else if let group = current.finishes {
                try? marks.finish(group)
            }
        }
        names.removeRepeatedChunks()
        if let group = current.repairs, let placement = current.placement { return (group, names, placement) }
        mark(names, of: nil)
        return nil
    }

    mutating func mark(_ chunks: [ChunkReference], of group: GroupID?) {
        if let group, remote.unreplicated.contains(group) { remote.keep(chunks) }
        guard marks.isMarking else { return }
        do { try marks.mark(chunks) } catch {
            maySweep = false
            narrowRanges()
        }
    }

    mutating func beginAudit(_ chunks: [ChunkReference], of group: GroupID, token: WaitToken, into effects: inout [Effect]) {
        audits[token] = group
        effects.append(.chunks(.audit(chunks, token)))
    }

    mutating func endAudit(_ token: WaitToken) -> GroupID? { audits.remove(token) }

    /// Begins the sweep if the marks are complete. Otherwise ends the round and returns false.
    mutating func endScan(interval: Duration, now: Instant) -> Bool {
        guard maySweep, marks.isMarking else {
            endRound(hasSwept: false, interval: interval, now: now)
            return false
        }
        phase = .sweeping
        sweep = SweepCursor()
        return true
    }

    // MARK: Sweeping

    /// Spares the chunks that unconfirmed replicas may reference. Returns false if the sweep cannot take a turn now.
    mutating func prepareSweepTurn(_ touches: GroupTouches) -> Bool {
        guard sweep.pending == nil, marks.isMarking else { return false }
        // The horizon moves back for each unconfirmed group whose record of touches has overflowed.
        for (group, since) in staleSince where !touches.isComplete(for: group, since: since - grace) {
            horizon = min(horizon, since - grace)
        }
        sweep.spare(touches, for: staleSince.keys)
        return true
    }

    mutating func nextSweepRequest(token: WaitToken, now: Instant) -> ChunkWork {
        let idle: Duration = now - horizon
        // A requested round lists touched chunks too. The sweep keeps them, and the store counts their bytes for the report.
        // So does a round with an unconfirmed group: the store then retains its older touches, which an overflow would need.
        let listsIdleOnly = !isRequested && staleSince.isEmpty
        return sweep.nextRequest(idle: idle, listing: listsIdleOnly ? idle : Duration.zero - grace, token: token)
    }

    mutating func listed(_ ids: [ChunkID], next: ChunkID?, token: WaitToken) {
        guard sweep.pending == token else { return }
        let unreferenced = (try? marks.sweepable(ids)) ?? []
        sweep.listed(unreferenced.filter { !remote.wasKept($0) }, next: next)
    }

    mutating func deleted(_ token: WaitToken) { sweep.deleted(token) }
    mutating func skipRestOfSweep() { sweep.abort() }

    /// If the failed request was an audit or a turn of the sweep, this round deletes nothing more.
    mutating func storeFailed(_ token: WaitToken) {
        if audits.remove(token) != nil { maySweep = false }
        guard sweep.pending == token else { return }
        sweep.abort()
        maySweep = false
    }

    mutating func endSweepIfFinished(interval: Duration, now: Instant) -> Bool {
        guard sweep.isFinished else { return false }
        endRound(hasSwept: maySweep, interval: interval, now: now)
        advanceRanges()
        return true
    }

    /// The next periodic round follows after `interval`, or after a tenth of it if chunks were missing.
    private mutating func endRound(hasSwept: Bool, interval: Duration, now: Instant) {
        marks.end()
        phase = .idle
        due = now + (foundMissing ? interval / 10 : interval)
        guard var outcome = serving?.outcome else { return }
        let width = Int(ranges.upperBound.prefix) - Int(ranges.lowerBound.prefix) + 1
        outcome.hasSwept = hasSwept
        outcome.passes = (255 + width) / width
        lastOutcome = outcome
        serving = nil
    }

    /// The next part of the name space, after one pass over `ranges` is through.
    private mutating func advanceRanges() {
        let width = Int(ranges.upperBound.prefix) - Int(ranges.lowerBound.prefix) + 1
        guard width < 256 else { return }
        let start = (Int(ranges.upperBound.prefix) + 1) % 256
        ranges = ChunkRange(UInt8(start))...ChunkRange(UInt8(min(255, start + width - 1)))
    }

    /// There are too many names for one pass over the ranges: half as many the next time.
    private mutating func narrowRanges() {
        let low = Int(ranges.lowerBound.prefix)
        let width = Int(ranges.upperBound.prefix) - low + 1
        ranges = ranges.lowerBound...ChunkRange(UInt8(low + max(1, width / 2) - 1))
    }
}

extension VolumeSession {
    /// All that the session reads, and what it has staged.
    var trees: [NamespaceTree] {
        var out = [base, staged.tree, settledTree(at: WallTime(nanoseconds: 0))] + retired.map(\.value.tree) + earlier.trees
        if let pinned { out.append(pinned) }
        if let pending { out += [pending.tree] + [pending.result?.tree].compactMap { $0 } }
        for (_, handle) in handles { if let pinned = handle.pinned { out.append(pinned) } }
        var distinct: [NamespaceTree] = []
        for tree in out where !distinct.contains(where: { $0.records.isIdentical(to: tree.records) }) { distinct.append(tree) }
        return distinct
    }
}
