import Catalog
import FileAPI
import NodeCore
import Primitives

// What nodes answered their clients, and what that says for the histories.
extension ClientPool {
    mutating func clientAnswered(_ index: Int, _ request: RequestID, _ reply: Reply, _ data: Content?, _ node: Int, _ world: inout World) {
        guard clients[index].request == request, clients[index].node == node else { return }
        clients[index].request = nil
        switch reply {
        case .session(let id):
            clients[index].session = id
            clients[index].volume = VolumeView()
            drawGoal(index)
            schedule(index, after: 1_000, &world)
        case .outcome where world.mutant == .lockRefused && clients[index].job?.isAskingForLock == true:
            failed(index, FileFailure(.wouldBlock, operation: "lock", object: "a file", cause: "refused on purpose"), &world)
        case .outcome(let outcome, _): succeeded(index, outcome.value, data, &world)
        case .failed(let failure): failed(index, world.outage(for: failure, of: clients[index].plan.filesystem), &world)
        case .catalog: world.violate(.answers, "an operation was answered with a change of the catalog")
        }
    }

    private mutating func succeeded(_ index: Int, _ value: FileValue, _ data: Content?, _ world: inout World) {
        guard var job = clients[index].job else { return schedule(index, after: 1_000, &world) }
        if job.kind == .names { return namesAnswered(index, value, data, &world) }
        if job.kind == .clone { return cloneAnswered(index, &world) }
        switch value {
        case .opened(let handle, let attributes):
            job.handle = handle
            job.size = attributes.size
        case .layouts(let layouts): return located(index, layouts, &world)
        case .data: job.read = data ?? Content()
        case .receipt(let receipt):
            if case .rollback(let target) = job.kind {
                rolledBack(index, to: target, as: receipt.version, isEmpty: receipt.changes == 0, &world)
            } else {
                committed(index, job, receipt, &world)
            }
        case .changes(let changes, truncated: false): if case .diff(let from, let to) = job.kind { told(changes, from, to, index, &world) }
        case .session(let status): sessionMoved(index, job, status, &world)
        case .entries(let entries, _): noteList(index, entries, &world)
        case .conflicts(let list): listedConflicts(index, list, &world)
        case .tags(let tags): checkTag(of: index, among: tags, &world)
        case .snapshots(let list): snapshotsAnswered(index, job, list, &world)
        case .restored(let outcome): restoreAnswered(index, job, outcome, &world)
        default: break
        }
        var pause: Int64 = 1_000
        if case .lockCycle = job.kind, (1...3).contains(job.step) {
            lockAnswered(index, &job, &world)
            if job.step < 3 { pause = job.hold }
        }
        job.step += 1
        if case .lockCycle = job.kind, job.step == 2, job.lock?.change == nil { job.step = 3 }
        beginEdit(&job)
        // An empty file has nothing to be read.
        if job.kind == .read, job.step == 1, job.size == 0 { job.read = Content() }
        clients[index].job = job
        guard job.next == nil else { return schedule(index, after: pause, &world) }
        ended(index, job, .success, &world)
    }

    private mutating func failed(_ index: Int, _ failure: FileFailure, _ world: inout World) {
        clients[index].lastFailure = failure.description
        checkRefusal(failure, of: index, &world)
        guard let job = clients[index].job else {
            // A session could not be opened.
            world.statistics.failedOperations += 1
            lostIsGone(index, failure, &world)
            leaveSnapshot(index, &world)
            // Another node of the region may have a replica.
            if world.residency != nil || clients[index].script != nil && hasLostReplica(index, world) { return move(index, &world) }
            return schedule(index, after: 500_000_000, &world)
        }
        if job.kind == .names { return namesFailed(index, failure, &world) }
        switch failure.code {
        case .notFound where job.kind == .read && job.step == 0: return ended(index, job, .absent, &world)
        case .notFound where job.step == 0 && job.keepsFile: return ended(index, job, .absent, &world)
        // The version is no longer kept, or not known here yet.
        case .notFound where job.asksForVersion: return ended(index, job, .refused, &world)
        case .notFound where job.kind == .remove || job.kind == .list: return ended(index, job, .absent, &world)
        case .exists where job.kind == .createNew: return ended(index, job, .exists, &world)
        case .conflict where job.kind == .commit(ifUnchanged: true): return ended(index, job, .refused, &world)
        case .wouldBlock where job.kind == .lockCycle(wait: false) && job.step == 1:
            lockRefused(index, &world)
            clients[index].job?.step = 4
            return schedule(index, after: 1_000, &world)
        case .wouldBlock where job.lock != nil && job.step == 2:
            // What it had it has still.
            lockRefused(index, &world)
            clients[index].job?.step = 3
            return schedule(index, after: job.hold, &world)
        default: break
        }
        if !failure.isAnswer { world.statistics.failedOperations += 1 }
        abandon(job, index, isUnknown: job.isPublishing && !failure.saysNothingHappened, isAnswered: failure.isAnswer, &world)
        leaveSnapshot(index, &world)
        startOver(index, &world)
    }

    /// After a failed job, what the session has staged is unknown. The client opens a new one.
    mutating func startOver(_ index: Int, _ world: inout World) {
        clients[index].job = nil
        leaveSession(index, &world)
        schedule(index, after: Int64(50 + clients[index].chance.below(450)) * 1_000_000, &world)
    }

    private func hasLostReplica(_ index: Int, _ world: World) -> Bool {
        guard let id = world.filesystems[clients[index].plan.filesystem].id, id.kind == .volume else { return false }
        return world.hosts[clients[index].node].ask { $0.version(of: id) } == nil
    }

    enum JobEnd { case success, absent, exists, refused }

    mutating func ended(_ index: Int, _ job: Job, _ end: JobEnd, _ world: inout World) {
        clients[index].job = nil
        if end == .success, job.isChange { world.wasServed(clients[index].plan.filesystem) }
        noteJob(index, job, isDone: true, &world)
        switch world.filesystems[clients[index].plan.filesystem].kind {
        case .nfs: recordRegister(index, job, end, &world)
        case .volume: recordVolume(index, job, end, &world)
        }
        if job.kind == .read, clients[index].lost != nil {
            clients[index].lost = nil
            leaveSession(index, &world)
        }
        // A status that only begins a session is no part of a script.
        if job.kind != .status || world.filesystems[clients[index].plan.filesystem].kind == .nfs, clients[index].script != nil {
            clients[index].script?.removeFirst()
            if clients[index].script?.isEmpty == true { clients[index].isDone = true }
        }
        if clients[index].script == nil { think(index, &world) } else { schedule(index, after: 1_000_000, &world) }
    }

    mutating func think(_ index: Int, _ world: inout World) {
        let range = clients[index].plan.thinkMilliseconds
        schedule(index, after: Int64(range.lowerBound + clients[index].chance.below(range.count)) * 1_000_000, &world)
    }

    /// A job that came to no end: it may have happened, or happen later. `isAnswered`: it was refused for what others did, and
    /// the file system was there.
    mutating func abandon(_ job: Job, _ index: Int, isUnknown: Bool, isAnswered: Bool = false, _ world: inout World) {
        lockEnds(index, &world)
        lockLeft(index, &world)
        if !isAnswered { noteJob(index, job, isDone: false, &world) }
        if let task = job.names { return abandonNames(index, task, isUnknown: isUnknown, &world) }
        let place = clients[index].plan.filesystem
        switch world.filesystems[place].kind {
        case .nfs:
            guard isUnknown, job.isPublishing else { return }
            var operation = RegisterOperation(job, ended: nil, .success)
            // The margin covers the drift of clocks.
            if world.callsExpireOnTime, !job.asksForVersion, job.deadline != .max { operation.expiry = job.deadline + 100_000_000 }
            world.histories.register(place, job.file, operation)
        case .volume:
            if case .tag(_, let version) = job.kind { clients[index].tag.unanswered.append(version) }
            guard case .commit = job.kind else { return }
            world.histories.volumes[place]?.update(commit: job.commit) {
                $0.isUnderWay = false
                if !isUnknown { $0.outcome = .refused }
            }
        }
    }

    /// Nil, with a violation, if no client wrote it.
    func valueRead(by job: Job, _ world: inout World) -> UInt64? {
        if let content = job.read, let tag = world.histories.value(of: content) { return tag }
        world.violate(.content, "a read of \(job.path) gave what nobody wrote: \(job.read?.description ?? "nothing")")
        return nil
    }

    // MARK: Network file systems

    private mutating func recordRegister(_ index: Int, _ job: Job, _ end: JobEnd, _ world: inout World) {
        if job.lock != nil || job.clone != nil { return }
        if case .snapshots = job.kind { return }
        if case .restore = job.kind, end == .refused { return }
        if let version = clients[index].pinned { return readFromSnapshot(index, job, version: version, &world) }
        let place = clients[index].plan.filesystem
        var operation = RegisterOperation(job, ended: world.now, end)
        world.statistics.checks.count(.linearizability)
        if job.kind == .read, end == .success {
            world.statistics.checks.count(.content)
            guard let tag = valueRead(by: job, &world) else { return }
            operation.value = tag
        }
        if job.kind == .write || job.kind == .createNew, end == .success { world.checkDurable([job.tag], place, "a write of \(job.path)") }
        world.histories.register(place, job.file, operation)
    }

    // MARK: Volumes

    mutating func beginCommit(_ index: Int, ifUnchanged: Bool, _ world: inout World) {
        let volume = clients[index].volume
        let record = CommitRecord(
            client: index, base: volume.version ?? 0, writes: volume.stagedWrites, changes: volume.changes, ifUnchanged: ifUnchanged,
            began: world.now)
        let place = clients[index].plan.filesystem
        let number = world.histories.begin(record, place, name: world.filesystems[place].name)
        clients[index].job?.commit = number
    }

    private mutating func committed(_ index: Int, _ job: Job, _ receipt: CommitReceipt, _ world: inout World) {
        let place = clients[index].plan.filesystem
        world.statistics.commits += 1
        world.statistics.checks.count(.volume)
        let region = world.hosts[clients[index].node].region
        if world.leaderRegion(of: place) == region { world.statistics.commitsAtLeader += 1 }
        if world.plan(of: place)?.voterRegions.contains(region) == true { world.statistics.commitsAmongVoters += 1 }
        let told = receipt.conflicts.map { ToldConflict(path: $0.path, losing: $0.losingVersion.rawValue) }
        world.histories.volumes[place]?.ended(
            job.commit, at: world.now, version: receipt.version.rawValue, conflicts: world.mutant == .conflictsForgotten ? [] : told,
            isEmpty: receipt.changes == 0)
        world.checkDurable(
            clients[index].volume.staged.compactMap(\.tag).filter { !WrittenValue.isEdit($0) }, place, "commit c\(job.commit)")
        if receipt.changes > 0 {
            if let before = clients[index].volume.version, receipt.version.rawValue <= before {
                world.violate(.volume, "client \(index) was at v\(before), and its commit c\(job.commit) became \(receipt.version)")
            }
            clients[index].volume.version = receipt.version.rawValue
        }
        clients[index].volume.clearStaged()
        drawGoal(index)
        seekLost(index, receipt, &world)
        // The session keeps its view if its node has never seen the committed version.
        let dropsVersions: Bool = clients[index].plan.prunePercent > 0 || world.options.softVersionLimit != nil
        if dropsVersions, world.hosts[clients[index].node].snapshotReceivedAt >= job.began { leaveSession(index, &world) }
    }

    mutating func drawGoal(_ index: Int) {
        let goal = 1 + clients[index].chance.below(max(1, clients[index].plan.stagedMax))
        clients[index].volume.goal = goal
    }

    private mutating func sessionMoved(_ index: Int, _ job: Job, _ status: SessionStatus, _ world: inout World) {
        let place = clients[index].plan.filesystem
        if let before = clients[index].volume.version, status.version.rawValue < before {
            world.violate(.volume, "client \(index) went back from v\(before) to \(status.version)")
        }
        if let before = clients[index].volume.version, case .status = job.kind, status.version.rawValue != before {
            world.violate(.volume, "the session of client \(index) moved from v\(before) to \(status.version) by itself")
        }
        clients[index].volume.version = status.version.rawValue
        guard case .reload(true) = job.kind, let newest = job.newest, newest.version > status.version.rawValue else { return }
        world.violate(
            .volume,
            "\(world.filesystems[place].name): client \(index) reloaded at \(job.began / 1_000_000) ms to \(status.version), though c\(newest.commit) was v\(newest.version) by then"
        )
    }

    private mutating func noteList(_ index: Int, _ entries: [FileEntry], _ world: inout World) {
        let names = entries.compactMap { Int(String(decoding: $0.name.dropFirst(), as: UTF8.self)) }.sorted()
        let volume = clients[index].volume
        guard let version = volume.version else { return }
        world.statistics.checks.count(.volume)
        let record = ListRecord(client: index, version: version, staged: volume.stagedWrites, files: names)
        world.histories.volumes[clients[index].plan.filesystem]?.lists.append(record)
    }

    private mutating func recordVolume(_ index: Int, _ job: Job, _ end: JobEnd, _ world: inout World) {
        let place = clients[index].plan.filesystem
        switch job.kind {
        case .write: clients[index].volume.stage(.put(job.file, job.tag))
        case .remove:
            if end == .success { clients[index].volume.stage(.remove(job.file)) } else { sawFile(index, job.file, nil, place, &world) }
        case .read:
            guard end == .success else { return sawFile(index, job.file, nil, place, &world) }
            world.statistics.checks.count(.content)
            guard let tag = valueRead(by: job, &world) else { return }
            sawFile(index, job.file, tag, place, &world)
        case .commit:
            guard end == .refused else { return }
            world.histories.volumes[place]?.update(commit: job.commit) {
                ($0.outcome, $0.ended, $0.isUnderWay) = (.refused, world.now, false)
            }
            leaveSession(index, &world)
        case .list: if end == .absent { noteList(index, [], &world) }
        case .edit, .move: recordEdit(index, job, end, &world)
        case .reload, .status, .createNew, .lockCycle, .names, .rollback, .restore, .diff, .clone, .conflicts, .tags, .prune, .snapshots:
            break
        case .tag(_, let version): if end == .success { tagMoved(index, to: version, &world) }
        }
    }

    mutating func sawFile(_ index: Int, _ file: Int, _ tag: UInt64?, _ place: Int, _ world: inout World) {
        let volume = clients[index].volume
        if let staged = volume.staged(file) {
            let (wanted, found) = (WrittenValue.words(staged), WrittenValue.words(tag))
            if staged != tag { world.violate(.volume, "client \(index) staged \(wanted) as f\(file) and reads \(found)") }
            return
        }
        guard let version = volume.version else { return }
        world.statistics.checks.count(.volume)
        world.histories.volumes[place]?.reads.append(ReadRecord(client: index, version: version, file: file, tag: tag))
    }

    private mutating func checkRefusal(_ failure: FileFailure, of index: Int, _ world: inout World) {
        let place: Int = clients[index].plan.filesystem
        guard failure.code == .readOnly, world.filesystems[place].kind == .nfs, let job = clients[index].job,
            job.began > world.refusalsEnd(of: place)
        else { return }
        world.violate(.answers, "\(world.filesystems[place].name) refused client \(index) outside a cutover: \(failure)")
    }
}

extension Reply {
    var code: UInt64 {
        switch self {
        case .session: 1
        case .outcome: 2
        case .catalog: 3
        case .failed(let failure): 4 + UInt64(failure.code.rawValue) << 4
        }
    }
}

extension FileFailure {
    /// The failure itself promises that nothing was changed.
    var saysNothingHappened: Bool { hint.hasPrefix("nothing was published") || code == .noSpace || code == .readOnly }

    /// An ordinary answer of a file system that others change too, such as that a file has been removed.
    var isAnswer: Bool {
        switch code {
        case .notFound, .exists, .notEmpty: true
        // Not that the log has forgotten who asked: then it may have happened.
        case .stale: !hint.hasPrefix("look whether")
        default: false
        }
    }
}
