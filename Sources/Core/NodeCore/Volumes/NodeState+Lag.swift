import Catalog
import FileAPI
import Membership
import Namespace
import Placement
package import Primitives

// How far each region of a volume is behind. Every replica knows which versions it has applied and
// whether the chunks that placement wants on its node are there, and tells the other replicas; each of
// them works out the lag of every region from that and from the history that it has itself.

/// What a node has of a volume.
package struct VolumeProgress: Hashable, Sendable, XDRCodable {
    package var group: GroupID
    package var applied: VersionID
    /// The newest version of which, and of all before, this node has every chunk that it should have.
    package var complete: VersionID
    /// Bytes of chunks of applied versions that are still to come.
    package var missingBytes: UInt64

    package func encode(to writer: inout XDRWriter) {
        writer.write(group)
        writer.write(applied)
        writer.write(complete)
        writer.write(missingBytes)
    }
    package init(from reader: inout XDRReader) throws(XDRError) {
        group = try reader.value()
        applied = try reader.value()
        complete = try reader.value()
        missingBytes = try reader.uint64()
    }
    init(group: GroupID, applied: VersionID, complete: VersionID, missingBytes: UInt64) {
        self.group = group
        self.applied = applied
        self.complete = complete
        self.missingBytes = missingBytes
    }
}

/// Of one replica: what is still to come here, and what the others said last.
struct LagTable {
    /// Versions whose chunks are not all here, and bytes that each awaits.
    var incoming = OrderedTable<VersionID, UInt64>()
    /// Their chunks. One version after the other is looked for, the oldest first: nothing behind it counts
    /// as whole before it is.
    var awaited = OrderedTable<VersionID, [ChunkReference]>()
    var isLooking = false
    /// The last search ended early, after it removed the chunks that had arrived from `awaited`.
    var isNarrowed = false
    /// A request waits for `RequestScheduler.Condition.progress`.
    var isWatched = false
    /// The last complete version that this region's other replicas were sent at once.
    var announced = VersionID(0)
    var reports = OrderedTable<NodeID, VolumeProgress>()
    /// The members as of the applied log, each with the version at which it became one, or with that of the snapshot that lists it.
    var joinedAt = OrderedTable<NodeID, VersionID>()
    /// No reader is given an older version: this one has been complete in the region, or was applied before the node restarted.
    var floor = VersionID(0)
    /// The commit index that the disk had when the node started.
    var restoredCommit: UInt64 = 0
    /// When a survey was last requested for chunks that do not arrive, and the newest version at that time.
    var surveyRequest: (time: Instant, version: VersionID)?
    /// What was told last, and when.
    var told: VolumeProgress?
    var toldAt = Instant.zero
    /// When the told progress last changed.
    var changedAt = Instant.zero
}

extension NodeState {
    /// Of a volume with a bound, a version that is whole is told at once, other news at most this often;
    /// of other volumes news for other regions go with the housekeeping.
    private static var reportPause: Duration { .milliseconds(100) }
    /// Lost reports are made good for: every 5 s within a minute of the last change, then each minute.
    private static var repeatPause: Duration { .seconds(5) }
    private static var quietPause: Duration { .seconds(60) }
    /// Chunks looked for at once.
    private static var checkedAtOnce: Int { 4_096 }
    /// Chunks that one request waits for, from the end of a version's list. Each run of the request visits all of them.
    private var awaitedAtOnce: Int { settings.largeChangeRecords }

    // MARK: What is here

    /// A version was applied that names these chunks.
    mutating func expectChunks(_ chunks: [ChunkReference], of group: GroupID, by wanted: ChunkTargets, into effects: inout [Effect]) {
        guard groups.with(group, { $0.filesystem?.kind }) == .volume else { return }
        var seen: Set<ChunkID> = []
        expectOwnChunks(chunks.filter { wanted.checks($0.id) && seen.insert($0.id).inserted }, of: group, into: &effects)
    }

    /// As `expectChunks`, for distinct chunks that this replica checks.
    mutating func expectOwnChunks(_ mine: [ChunkReference], of group: GroupID, into effects: inout [Effect]) {
        guard !mine.isEmpty, groups.with(group, { $0.filesystem?.kind }) == .volume, let version = groups.with(group, { $0.version }) ?? nil
        else { return }
        let bytes = mine.reduce(0) { $0 + UInt64($1.length) }
        _ = groups.update(group) {
            $0.lag.incoming[version] = bytes
            $0.lag.awaited[version] = mine
        }
        awaitNext(group, into: &effects)
    }

    /// Begins to look for the chunks of the oldest version that has not all of them. A request that can not
    /// begin or ends without them is begun again with the housekeeping, never at once.
    mutating func awaitNext(_ group: GroupID, into effects: inout [Effect]) {
        guard let lag = groups.with(group, { $0.lag }), !lag.isLooking, !requests.isFull, let next = lag.awaited.first else { return }
        _ = groups.update(group) { $0.lag.isLooking = true }
        begin(
            .background(.awaitChunks(group, next.key, Array(next.value.suffix(awaitedAtOnce)))), deadline: now + .seconds(3_600),
            into: &effects)
    }

    /// Looks until all are here; they are brought by others (pushes, adoption).
    mutating func performAwaitChunks(
        _ group: GroupID, _ version: VersionID, _ chunks: [ChunkReference], _ progress: inout RequestProgress
    ) throws(Interrupt) {
        var left = chunks
        var round = 0
        // Otherwise computed only if something is missing, because the request runs from its start with each answer.
        var wanted = supports(.spreadContent) ? targets(of: group) : nil
        while !left.isEmpty {
            // A version that is no longer kept, as in a log that is replayed, needs nothing.
            guard
                groups.with(group, { $0.lag.awaited.contains(version) && $0.machine.files?.namespace.history.contains(version) == true })
                    == true,
                withRecord(of: group, { _ in true }) == true
            else { return }
            var missing: [ChunkReference] = []
            let asksOthers = wanted?.hasContentOnlyNodes == true
            if asksOthers, let wanted {
                let lacking = try unconfirmed(left.byNode(wanted.checkedNodes), of: group, round: round, &progress)
                missing = left.filter { lacking.contains($0.id) }
            }
            for start in stride(from: 0, to: left.count, by: Self.checkedAtOnce) where !asksOthers {
                let part = Array(left[start..<min(start + Self.checkedAtOnce, left.count)])
                do throws(Interrupt) {
                    let value = try step(Step(.fetch, start / Self.checkedAtOnce, attempt: round), &progress) { node, token in
                        node.deferred.append(.chunks(.audit(part, token)))
                    }
                    guard case .missing(let absent) = value else { continue }
                    let gone = Set(absent)
                    missing += part.filter { gone.contains($0.id) }
                } catch {
                    // A store that can not be asked is asked again.
                    guard case .failure = error else { throw error }
                    missing += part
                }
            }
            // What placement wants elsewhere, as the nodes are now, nobody brings here.
            if wanted == nil, !missing.isEmpty { wanted = targets(of: group) }
            let lost = missing.isEmpty ? [] : lostChunks(of: group, through: version, isOverdue: round >= 10)
            guard let wanted, missing.contains(where: { wanted.checks($0.id) && !lost.contains($0.id) }) else { return }
            let isArriving = round > 0 && missing.count < left.count && supports(.promptProgress)
            left = missing
            let later = groups.with(group) { $0.lag.awaited[version]?.dropLast(chunks.count) } ?? nil
            let bytes = left.reduce(0) { $0 + UInt64($1.length) } + (later ?? []).reduce(0) { $0 + UInt64($1.length) }
            _ = groups.update(group) { if $0.lag.incoming[version] != nil { $0.lag.incoming[version] = bytes } }
            guard !isArriving else {
                // A new search has short pauses again, so the end of a long transfer is noticed promptly.
                _ = groups.update(group) { ($0.lag.awaited[version], $0.lag.isNarrowed) = (Array(later ?? []) + missing, true) }
                return
            }
            let pause = Duration.milliseconds(min(5_000, (supports(.promptProgress) ? 10 : 50) << min(round, 9)))
            try backOff(Step(.wait, round), for: pause, &progress)
            round += 1
        }
    }

    mutating func finishAwaitChunks(
        _ group: GroupID, _ version: VersionID, _ chunks: [ChunkReference], _ failure: FileFailure?, into effects: inout [Effect]
    ) {
        _ = groups.update(group) { $0.lag.isLooking = false }
        guard failure == nil else { return }
        let limit = awaitedAtOnce
        _ = groups.update(group) {
            if exchange(&$0.lag.isNarrowed, with: false) { return }
            if chunks.count == limit, ($0.lag.awaited[version]?.count ?? 0) > limit {
                _ = $0.lag.awaited.update(version) { $0.removeLast(limit) }
                return
            }
            _ = $0.lag.incoming.remove(version)
            _ = $0.lag.awaited.remove(version)
        }
        tellProgress(group, into: &effects)
        awaitNext(group, into: &effects)
    }

    func progress(of group: GroupID) -> VolumeProgress? { groups.with(group) { $0.progress } ?? nil }

    // MARK: Telling

    /// Reports progress at once to watchers and to this region's replicas, or to all replicas if the volume's lag is bounded.
    mutating func tellProgress(_ group: GroupID, into effects: inout [Effect]) {
        guard let news = progress(of: group) else { return }
        wakeWatchers(of: group)
        guard withRecord(of: group, { $0.policy.durability.isBounded }) == true else { return announce(news, into: &effects) }
        guard
            let (told, toldAt) = groups.with(group, { ($0.lag.told, $0.lag.toldAt) }), news != told,
            news.complete != told?.complete || toldAt + Self.reportPause <= now
        else { return }
        remember(told: news)
        for replica in withRecord(of: group, { $0.plan.replicas }) ?? [] where replica.node != settings.id {
            effects.append(.send(to: replica.node, .control, .call(CallID(0), .progress([news])), attachment: nil))
        }
    }

    /// A version is complete in a region once all its replicas there have said so, and any of them may have watchers.
    private mutating func announce(_ news: VolumeProgress, into effects: inout [Effect]) {
        guard supports(.promptProgress), groups.with(news.group, { $0.lag.announced }) != news.complete else { return }
        _ = groups.update(news.group) { $0.lag.announced = news.complete }
        for replica in withRecord(of: news.group, { $0.plan.replicas }) ?? [] where replica.region == settings.region {
            if replica.node != settings.id { sendProgress([news], to: replica.node, into: &effects) }
        }
    }

    private mutating func remember(told news: VolumeProgress) {
        let time = now
        _ = groups.update(news.group) {
            if $0.lag.told != news { $0.lag.changedAt = time }
            $0.lag.told = news
            $0.lag.toldAt = time
        }
    }

    /// With the housekeeping: what is new, and now and then what is not.
    mutating func tellAllProgress(into effects: inout [Effect]) {
        for id in groups.keys(where: { !$0.lag.awaited.isEmpty && !$0.lag.isLooking }) { awaitNext(id, into: &effects) }
        for id in groups.keys(where: { $0.tellsProgress && $0.lag.floor < $0.version ?? VersionID(0) }) { raiseFloor(of: id) }
        // A replica that has died no longer holds a version back.
        for id in groups.keys(where: { $0.lag.isWatched }) { wakeWatchers(of: id) }
        let time = now
        let due = groups.keys(where: { $0.mayHaveNews(time, Self.repeatPause, Self.quietPause) })
        guard !due.isEmpty else { return }
        var byNode = OrderedTable<NodeID, [VolumeProgress]>()
        for id in due {
            guard let news = progress(of: id) else { continue }
            remember(told: news)
            for replica in withRecord(of: id, { $0.plan.replicas }) ?? [] where replica.node != settings.id {
                if byNode.update(replica.node, { $0.append(news) }) == nil { byNode[replica.node] = [news] }
            }
        }
        for (node, news) in byNode { sendProgress(news, to: node, into: &effects) }
    }

    /// A node that was away knows nothing of us. One of this region may still run a replica that the plan has dropped meanwhile.
    mutating func tellProgress(to peer: NodeID, into effects: inout [Effect]) {
        var news: [VolumeProgress] = []
        let isNeighbour = region(of: peer) == settings.region
        for id in groups.keys where isNeighbour || withRecord(of: id, { $0.plan.contains(peer) }) == true {
            if let one = progress(of: id) { news.append(one) }
        }
        sendProgress(news, to: peer, into: &effects)
    }

    private func sendProgress(_ news: [VolumeProgress], to node: NodeID, into effects: inout [Effect]) {
        for start in stride(from: 0, to: news.count, by: Call.progressLimit) {
            let part = Array(news[start..<min(start + Call.progressLimit, news.count)])
            effects.append(.send(to: node, .control, .call(CallID(0), .progress(part)), attachment: nil))
        }
    }

    mutating func heard(_ news: [VolumeProgress], from node: NodeID) {
        for report in news {
            _ = groups.update(report.group) { $0.lag.reports[node] = report }
            wakeWatchers(of: report.group)
        }
    }

    // MARK: Lag

    /// How far each region with a replica is behind the newest version here. A region is as far as the
    /// last of its replicas that are alive; where none is, as the best of them was when it was heard last.
    func lag(of group: GroupID) -> [RegionLag] {
        guard let record = catalog.filesystem(of: group), let files = groups.with(group, { $0.machine.files }) ?? nil else { return [] }
        let history = files.namespace.history
        return record.plan.regions.map { region in
            let known = record.plan.replicas.filter { $0.region == region }.map { replica in
                (
                    isAlive: replica.node == settings.id || swim.member(replica.node)?.status == .alive,
                    progress: heardProgress(of: replica.node, group)
                )
            }
            let alive = known.filter(\.isAlive).map(\.progress)
            let reports =
                alive.isEmpty ? known.map(\.progress).sorted { $0.complete > $1.complete } : alive.sorted { $0.complete < $1.complete }
            guard let report = reports.first else {
                return RegionLag(region: region, version: VersionID(0), commits: 0, bytes: 0, time: .zero, isInTouch: false)
            }
            var lag = RegionLag(region: region, report: report, history: history, now: civil)
            lag.isInTouch = !alive.isEmpty
            return lag
        }
    }

    func heardProgress(of node: NodeID, _ group: GroupID) -> VolumeProgress {
        if node == settings.id, let own = progress(of: group) { return own }
        return groups[group]?.lag.reports[node]
            ?? VolumeProgress(group: group, applied: VersionID(0), complete: VersionID(0), missingBytes: 0)
    }

    /// The newest version whose content this region has as well, so that reading it asks nobody else: what
    /// those see who can not, or will not, ask. Later ones may be read by those who do ask, from the regions that the
    /// durability keeps their content in.
    mutating func wholeState(of state: NamespaceState, _ group: GroupID, atLeast version: VersionID = VersionID(0)) -> NamespaceState {
        guard let whole = raiseFloor(of: group) else { return state }
        let wanted = max(whole, version)
        // Of those that are kept, the first that is not older.
        return state.asOf(state.history.versions.first { $0.id >= wanted && !$0.isSetAside }?.id ?? wanted)
    }

    /// The newest complete version for readers. Unlike `wholeVersion`, it does not fall when a replica returns or a chunk decays: a read
    /// that needs a missing chunk then fails, where an older version would silently lack whole files.
    func readableVersion(of group: GroupID) -> VersionID? {
        guard let whole = wholeVersion(of: group, ignoringFills: true) else { return nil }
        return groups.with(group) { hosted -> VersionID in
            let version = max(whole, hosted.lag.floor, hosted.lag.joinedAt[settings.id] ?? whole)
            // The next version has the files of the one before.
            return hosted.machine.files?.namespace.history.isSetAside(version) == true ? VersionID(version.rawValue + 1) : version
        }
    }

    /// Returns the readable version, and gives no later reader an older one.
    @discardableResult
    mutating func raiseFloor(of group: GroupID) -> VersionID? {
        guard let readable = readableVersion(of: group) else { return nil }
        if settings.mutant != .readersWithoutFloor { _ = groups.update(group) { $0.lag.floor = readable } }
        return readable
    }

    /// Whether all content of this version lies in this region, as far as is known here.
    func regionHas(_ version: VersionID, of group: GroupID) -> Bool {
        guard let whole = wholeVersion(of: group) else { return false }
        return version <= whole && scope(of: group).stores(settings.region)
    }

    /// `ignoringFills`: a new replica does not count as lacking the versions from before it joined, which would turn its region back.
    func wholeVersion(of group: GroupID, ignoringFills: Bool = false) -> VersionID? {
        guard let record = catalog.filesystem(of: group), let own = progress(of: group) else { return nil }
        func floor(_ node: NodeID) -> VersionID {
            ignoringFills ? groups.with(group) { $0.lag.joinedAt[node] ?? own.applied } ?? own.applied : VersionID(0)
        }
        var whole = max(own.complete, floor(settings.id))
        for replica in record.plan.replicas where replica.region == settings.region && replica.node != settings.id {
            // Who has said nothing since this node started may have everything: a volume never seems empty for that.
            guard swim.member(replica.node)?.status == .alive,
                let report = groups.with(group, { $0.lag.reports[replica.node] }) ?? nil
            else { continue }
            whole = min(whole, max(report.complete, floor(replica.node)))
        }
        return whole
    }

    /// Refuses a commit while a region lags by more than the volume allows.
    func requireBoundedLag(_ session: SessionContext) throws(Interrupt) {
        guard let record = catalogRecord(session.filesystem), record.policy.durability.isBounded else { return }
        let (durability, scope) = (record.policy.durability, record.policy.scope)
        try requireBoundedLag(ofUnplannedRegionsOf: record)
        for region in lag(of: session.group) where scope.stores(region.region) && !durability.allows(lag: region.time, bytes: region.bytes)
        {
            throw .failure(
                FileFailure(
                    .unavailable, operation: "commit", object: session.filesystem.description,
                    cause: "\(region.region) lags by \(region.words), more than the volume allows (\(durability))",
                    hint: "nothing was published; commit again when the region has caught up; see `atoll volume status`"))
        }
    }
}

extension LagTable {
    func progress(of group: GroupID, applied: VersionID) -> VolumeProgress {
        var complete = applied
        if let first = incoming.first?.key { complete = VersionID(first.rawValue - min(1, first.rawValue)) }
        var missing: UInt64 = 0
        if !incoming.isEmpty { for (_, bytes) in incoming { missing += bytes } }
        return VolumeProgress(group: group, applied: applied, complete: complete, missingBytes: missing)
    }
}

extension HostedGroup {
    /// Whether the other replicas are to hear how far this one is: something is new, or was told long ago.
    fileprivate func mayHaveNews(_ now: Instant, _ repeatPause: Duration, _ quietPause: Duration) -> Bool {
        guard tellsProgress, !hasNews else { return hasNews }
        let pause = lag.changedAt + quietPause > now ? repeatPause : quietPause
        return lag.toldAt + pause <= now
    }
}

extension RegionLag {
    init(region: RegionID, report: VolumeProgress, history: VersionHistory, now: WallTime) {
        var commits: UInt64 = 0
        var bytes = report.missingBytes
        var oldest: WallTime?
        for version in history.versions.reversed() {
            guard version.id > report.complete else { break }
            commits += 1
            oldest = version.time
            // The peer's own figure may be anything.
            if version.id > report.applied { bytes = bytes > .max - version.bytesAdded ? .max : bytes + version.bytesAdded }
        }
        let age = oldest.map { now.nanoseconds.subtractingReportingOverflow($0.nanoseconds) }
        let time = age.map { $0.overflow ? 0 : max(0, $0.partialValue) } ?? 0
        self.init(region: region, version: report.complete, commits: commits, bytes: bytes, time: .nanoseconds(time))
    }
}
