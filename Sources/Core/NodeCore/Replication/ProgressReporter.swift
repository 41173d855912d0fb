import Catalog
import FileAPI
import Namespace
import Placement
import Primitives

/// Tracks whether the chunks of each applied version have arrived on this node, and reports that to the volume's other replicas. Its state is
/// each replica's `LagTable`.
enum ProgressReporter {
    /// For a volume with bounded lag, a newly complete version is reported at once, and other progress at most this often. Other volumes
    /// report to other regions once a second.
    private static var reportPause: Duration { .milliseconds(100) }

    /// Reports are repeated in case they are lost: every 5 s within a minute of the last change, then every minute.
    private static var repeatPause: Duration { .seconds(5) }

    private static var quietPause: Duration { .seconds(60) }

    /// Chunks per audit.
    private static var checkedAtOnce: Int { 4_096 }

    /// Chunks that one request waits for, from the end of a version's list. Each run of the request visits all of them.
    private static func awaitedAtOnce(_ node: NodeServices) -> Int { node.settings.largeChangeRecords }

    // MARK: Waiting for chunks

    /// Call when a version that references these chunks has been applied.
    static func expectChunks(_ chunks: [ChunkReference], of group: GroupID, by wanted: ChunkTargets, _ node: inout NodeServices) {
        guard node.groups.with(group, { $0.filesystem?.kind }) == .volume else { return }
        var seen: Set<ChunkID> = []
        expectOwnChunks(chunks.filter { wanted.checks($0.id) && seen.insert($0.id).inserted }, of: group, &node)
    }

    /// Like `expectChunks`, for distinct chunks that this replica checks.
    static func expectOwnChunks(_ mine: [ChunkReference], of group: GroupID, _ node: inout NodeServices) {
        guard !mine.isEmpty, node.groups.with(group, { $0.filesystem?.kind }) == .volume,
            let version = node.groups.with(group, { $0.version }) ?? nil
        else { return }
        let bytes = mine.reduce(0) { $0 + UInt64($1.length) }
        _ = node.groups.update(group) {
            $0.lag.incoming[version] = bytes
            $0.lag.awaited[version] = mine
        }
        awaitNext(group, &node)
    }

    /// Begins to wait for the chunks of the oldest incomplete version. If the request is refused or fails, the next `tick` retries it.
    private static func awaitNext(_ group: GroupID, _ node: inout NodeServices) {
        guard let lag = node.groups.with(group, { $0.lag }), !lag.isLooking, !node.requests.isFull, let next = lag.awaited.first else {
            return
        }
        _ = node.groups.update(group) { $0.lag.isLooking = true }
        _ = node.startTask(.awaitChunks(group, next.key, Array(next.value.suffix(awaitedAtOnce(node)))), within: .seconds(3_600))
    }

    /// Polls until pushes or adoption have delivered all the chunks. The pause starts at 10 ms and backs off
    /// to 5 s while no chunk arrives. A chunk that is still missing after ten polls, about 10 s, causes a survey if all nodes are up. If
    /// the survey finds it lost, it no longer holds later versions back.
    static func performAwaitChunks(
        _ group: GroupID, _ version: VersionID, _ chunks: [ChunkReference], _ surveyor: inout Surveyor, _ node: inout NodeServices,
        _ mover: ContentMover, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        var left = chunks
        var round = 0
        let wanted = node.targets(of: group)
        while !left.isEmpty {
            // A version that is no longer kept, as in a log that is replayed, needs nothing.
            let isKept = node.groups.with(group) {
                $0.lag.awaited.contains(version) && $0.machine.files?.namespace.history.contains(version) == true
            }
            guard isKept == true, node.withRecord(of: group, { _ in true }) == true else { return }
            var missing: [ChunkReference] = []
            let asksOthers = wanted?.hasContentOnlyNodes == true
            if asksOthers, let wanted {
                let lacking = try mover.unconfirmed(left.byNode(wanted.checkedNodes), of: group, round: round, &node, &progress)
                missing = left.filter { lacking.contains($0.id) }
            }
            for start in stride(from: 0, to: left.count, by: checkedAtOnce) where !asksOthers {
                let part = Array(left[start..<min(start + checkedAtOnce, left.count)])
                do throws(Interrupt) {
                    let value = try node.step(Step(.fetch, start / checkedAtOnce, attempt: round), &progress) { node, token in
                        node.deferred.append(.chunks(.audit(part, token)))
                    }
                    guard case .missing(let absent) = value else { continue }
                    let gone = Set(absent)
                    missing += part.filter { gone.contains($0.id) }
                } catch {
                    // A failed audit is repeated.
                    guard case .failure = error else { throw error }
                    missing += part
                }
            }
            // A chunk that the current placement assigns elsewhere will never arrive here.
            let lost = missing.isEmpty ? [] : surveyor.lostChunks(of: group, through: version, isOverdue: round >= 10, &node)
            guard let wanted, missing.contains(where: { wanted.checks($0.id) && !lost.contains($0.id) }) else { return }
            let isArriving = round > 0 && missing.count < left.count
            left = missing
            let later = node.groups.with(group) { $0.lag.awaited[version]?.dropLast(chunks.count) } ?? nil
            let bytes = left.reduce(0) { $0 + UInt64($1.length) } + (later ?? []).reduce(0) { $0 + UInt64($1.length) }
            _ = node.groups.update(group) { if $0.lag.incoming[version] != nil { $0.lag.incoming[version] = bytes } }
            guard !isArriving else {
                // A new search has short pauses again, so the end of a long transfer is noticed promptly.
                _ = node.groups.update(group) { ($0.lag.awaited[version], $0.lag.isNarrowed) = (Array(later ?? []) + missing, true) }
                return
            }
            let pause = Duration.milliseconds(min(5_000, 10 << min(round, 9)))
            try node.backOff(Step(.wait, round), for: pause, &progress)
            round += 1
        }
    }

    static func finishAwaitChunks(
        _ group: GroupID, _ version: VersionID, _ chunks: [ChunkReference], _ failure: FileFailure?, _ node: inout NodeServices
    ) {
        _ = node.groups.update(group) { $0.lag.isLooking = false }
        guard failure == nil else { return }
        let limit = awaitedAtOnce(node)
        _ = node.groups.update(group) {
            if exchange(&$0.lag.isNarrowed, with: false) { return }
            if chunks.count == limit, ($0.lag.awaited[version]?.count ?? 0) > limit {
                _ = $0.lag.awaited.update(version) { $0.removeLast(limit) }
                return
            }
            _ = $0.lag.incoming.remove(version)
            _ = $0.lag.awaited.remove(version)
        }
        report(group, &node)
        awaitNext(group, &node)
    }

    // MARK: Reporting

    /// Reports progress at once to watchers and to this region's replicas, or to all replicas if the volume's lag is bounded.
    static func report(_ group: GroupID, _ node: inout NodeServices) {
        guard let news = node.volumeProgress(of: group) else { return }
        node.wakeWatchers(of: group)
        guard node.withRecord(of: group, { $0.policy.durability.isBounded }) == true else { return announce(news, &node) }
        guard
            let (told, toldAt) = node.groups.with(group, { ($0.lag.told, $0.lag.toldAt) }), news != told,
            news.complete != told?.complete || toldAt + reportPause <= node.now
        else { return }
        noteReported(told: news, &node)
        for replica in node.withRecord(of: group, { $0.plan.replicas }) ?? [] where replica.node != node.settings.id {
            node.send(.call(CallID(0), .progress([news])), to: replica.node, about: news.group)
        }
    }

    /// A version is complete in a region once all its replicas there have said so, and any of them may have watchers.
    private static func announce(_ news: VolumeProgress, _ node: inout NodeServices) {
        guard node.groups.with(news.group, { $0.lag.announced }) != news.complete else { return }
        _ = node.groups.update(news.group) { $0.lag.announced = news.complete }
        for replica in node.withRecord(of: news.group, { $0.plan.replicas }) ?? [] where replica.region == node.settings.region {
            if replica.node != node.settings.id { sendProgress([news], to: replica.node, &node) }
        }
    }

    private static func noteReported(told news: VolumeProgress, _ node: inout NodeServices) {
        let time = node.now
        _ = node.groups.update(news.group) {
            if $0.lag.told != news { $0.lag.changedAt = time }
            $0.lag.told = news
            $0.lag.toldAt = time
        }
    }

    /// Runs every second. Reports new progress, and periodically repeats the last report.
    static func tick(_ node: inout NodeServices) {
        for id in node.groups.keys(where: { !$0.lag.awaited.isEmpty && !$0.lag.isLooking }) { awaitNext(id, &node) }
        for id in node.groups.keys(where: { $0.tellsProgress && $0.lag.floor < $0.version ?? VersionID(0) }) {
            ReplicationLag.raiseFloor(of: id, &node)
        }
        // A replica that has died no longer holds a version back.
        for id in node.groups.keys(where: { $0.lag.isWatched }) { node.wakeWatchers(of: id) }
        let time = node.now
        let due = node.groups.keys(where: { $0.mayHaveNews(time, repeatPause, quietPause) })
        guard !due.isEmpty else { return }
        var byNode = OrderedTable<NodeID, [VolumeProgress]>()
        for id in due {
            guard let news = node.volumeProgress(of: id) else { continue }
            noteReported(told: news, &node)
            for replica in node.withRecord(of: id, { $0.plan.replicas }) ?? [] where replica.node != node.settings.id {
                if byNode.update(replica.node, { $0.append(news) }) == nil { byNode[replica.node] = [news] }
            }
        }
        for (peer, news) in byNode { sendProgress(news, to: peer, &node) }
    }

    /// Reports all volumes to a node that has reconnected. A node of this region may still run a replica that the plan has dropped.
    static func report(to peer: NodeID, _ node: inout NodeServices) {
        var news: [VolumeProgress] = []
        let isNeighbour = node.region(of: peer) == node.settings.region
        for id in node.groups.keys where isNeighbour || node.withRecord(of: id, { $0.plan.contains(peer) }) == true {
            if let one = node.volumeProgress(of: id) { news.append(one) }
        }
        sendProgress(news, to: peer, &node)
    }

    private static func sendProgress(_ news: [VolumeProgress], to peer: NodeID, _ node: inout NodeServices) {
        for start in stride(from: 0, to: news.count, by: Call.progressLimit) {
            let part = Array(news[start..<min(start + Call.progressLimit, news.count)])
            node.send(.call(CallID(0), .progress(part)), to: peer, about: nil)
        }
    }

    static func receive(_ news: [VolumeProgress], from peer: NodeID, _ node: inout NodeServices) {
        for report in news {
            node.groups.noteReport(report, from: peer)
            node.wakeWatchers(of: report.group)
        }
    }
}

extension HostedGroup {
    /// Whether a report is due: there is new progress, or the last report is old.
    fileprivate func mayHaveNews(_ now: Instant, _ repeatPause: Duration, _ quietPause: Duration) -> Bool {
        guard tellsProgress, !hasNews else { return hasNews }
        let pause = lag.changedAt + quietPause > now ? repeatPause : quietPause
        return lag.toldAt + pause <= now
    }
}
