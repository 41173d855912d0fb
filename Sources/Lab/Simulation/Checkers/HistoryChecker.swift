import FileAPI
import FileServer
import Namespace
import NodeCore
import Primitives

/// Histories are checked as they grow, and what was checked is dropped, so that a long run holds no more of them than a short
/// one: of network file systems up to a moment at which a file was quiet, of locks up to the oldest that is held, of volumes up to
/// a version whose commits have all come to an end.
struct HistoryChecker {
    var batch = CheckBatch()

    /// Every simulated second.
    mutating func checkHistories(_ pool: ClientPool, _ nfs: NFSClientPool, _ world: inout World) {
        let pending = pendingOperations(pool, nfs, world)
        let cloning = pool.cloningSince
        for key in world.histories.registerKeys {
            let since = min(pending.operations[key] ?? world.now, cloning[key.filesystem] ?? world.now)
            let verdict = world.histories.advance(register: key, pendingSince: since, least: batch.operations)
            judge(verdict, key.filesystem, "f\(key.file)", &world)
        }
        for key in world.histories.lockKeys {
            checkLock(key, pendingSince: pending.locks[key] ?? world.now, least: batch.operations, &world)
        }
        checkNames(pool, &world)
        for place in world.histories.volumeKeys { witnessVersions(place, pool, &world) }
        checkReaderFloors(&world)
        world.forgetContents()
    }

    /// All that can be said by now, where a run is stopped: what waited for more of its kind is looked at, too.
    mutating func checkSoFar(_ pool: ClientPool, _ nfs: NFSClientPool, _ world: inout World) {
        batch = CheckBatch(operations: 1, volumeRecords: 1)
        checkHistories(pool, nfs, &world)
    }

    /// What the last look left.
    mutating func finishFiles(_ world: inout World) {
        finishNames(&world)
        for key in world.histories.registerKeys { judge(world.histories.finish(register: key), key.filesystem, "f\(key.file)", &world) }
        for key in world.histories.lockKeys { checkLock(key, pendingSince: .max, least: 0, &world) }
    }

    private func checkLock(_ key: Histories.RegisterKey, pendingSince: Int64, least: Int, _ world: inout World) {
        guard let text = world.histories.advance(lock: key, pendingSince: pendingSince, least: least) else { return }
        world.violate(.linearizability, "\(world.filesystems[key.filesystem].name) lock\(key.file): \(text)")
    }

    private func judge(_ verdict: RegisterChecker.Verdict, _ place: Int, _ subject: @autoclosure () -> String, _ world: inout World) {
        switch verdict {
        case .linearizable: break
        case .violated(let text): world.violate(.linearizability, "\(world.filesystems[place].name) \(subject()): \(text)")
        case .undecided: world.statistics.checks.countUndecided(.linearizability)
        }
    }

    /// Since when clients have operations under way and locks, by file; what ends later began no earlier.
    private func pendingOperations(_ pool: ClientPool, _ nfs: NFSClientPool, _ world: World) -> (
        operations: [Histories.RegisterKey: Int64], locks: [Histories.RegisterKey: Int64]
    ) {
        var operations: [Histories.RegisterKey: Int64] = [:]  // looked up only
        var locks: [Histories.RegisterKey: Int64] = [:]  // looked up only
        for client in pool.clients {
            guard let job = client.job, world.filesystems[client.plan.filesystem].kind == .nfs else { continue }
            let key = Histories.RegisterKey(filesystem: client.plan.filesystem, file: job.file)
            if case .lockCycle = job.kind {
                for lock in job.lock?.held ?? [] { locks[key] = min(locks[key] ?? .max, lock.from) }
            } else if job.kind != .names {
                operations[key] = min(operations[key] ?? .max, job.began)
            }
        }
        for client in nfs.clients {
            let key = Histories.RegisterKey(filesystem: client.filesystem, file: NFSClientPool.nfsLocks)
            if let held = client.held { locks[key] = min(locks[key] ?? .max, held.from) }
        }
        return (operations, locks)
    }

    // MARK: Names

    /// `pool` is nil at the end, when no operation is pending.
    private mutating func checkNames(_ pool: ClientPool?, _ world: inout World) {
        let (isEnd, cloning) = (pool == nil, pool?.cloningSince ?? [:])
        var pending: [NamesGroup: Int64] = [:]  // looked up only
        for client in pool?.clients ?? [] {
            guard let job = client.job, let task = job.names else { continue }
            pending[task.group] = min(pending[task.group] ?? .max, job.began)
        }
        for group in world.names.groups {
            let since = isEnd ? .max : min(pending[group] ?? world.now, cloning[group.filesystem] ?? world.now)
            let verdict = world.names.advance(group, pendingSince: since, least: isEnd ? 0 : batch.operations / 4)
            judge(verdict, group.filesystem, "\(group.path)", &world)
        }
        world.names.forget()
    }

    /// What the replicas hold in the end is what clients would see now.
    private mutating func finishNames(_ world: inout World) {
        for group in world.names.groups {
            // A machine that stays broken may not have applied its own log since it restarted.
            guard let id = world.filesystems[group.filesystem].id, let files = world.newestReplica(of: group.filesystem),
                world.hosts.contains(where: { $0.isUp && !$0.isLeftOut && $0.state.machine(of: id) != nil })
            else { continue }
            for view in world.views(of: group, in: files.namespace.tree, -1, world.now, world.now) { world.names.add(view, group) }
        }
        checkNames(nil, &world)
    }

    // MARK: Volumes

    /// What replicas have made of commits is told to the checker before they drop it for its age, and where much waits for it.
    private mutating func witnessVersions(_ place: Int, _ pool: ClientPool, _ world: inout World) {
        // A rebuild may yet take versions back, so they are checked at the end.
        guard world.operations?.losesDisks != true else { return }
        guard let (told, growth) = world.histories.volumes[place].map({ ($0.checker.told, $0.held - $0.heldAtCheck) }),
            let id = world.filesystems[place].id, let newest = world.newestHost(of: id),
            let latest = world.hosts[newest].ask({ $0.version(of: id) })
        else { return }
        let isMuch = latest.rawValue >= told + UInt64(World.versionsKept / 2)
        guard isMuch || growth >= batch.volumeRecords, let files = world.hosts[newest].state.machine(of: id)?.files else { return }
        witness(files.namespace.history, place, &world)
        world.histories.volumes[place]?.advance()
        forgetVersions(place, pool, &world)
        for (kind, text) in world.histories.volumes[place]?.checker.takeFaults() ?? [] { world.violate(kind, text) }
    }

    /// Passes the versions that it has not seen yet to the checker.
    func witness(_ history: VersionHistory, _ place: Int, _ world: inout World) {
        guard var told = world.histories.volumes[place]?.checker.told else { return }
        let name = world.filesystems[place].name
        for record in history.versions.filter({ [told] in $0.id.rawValue > told }) {
            var next = version(record, world)
            if record.info.message.hasPrefix("recovered") {
                let base = next.number - NamespaceState.lostVersionGap
                guard let surviving = world.filesystems[place].survivingVersion else {
                    return world.violate(.volume, "\(name) was rebuilt by itself")
                }
                if base < surviving, surviving < next.number {
                    world.violate(.durability, "\(name) was rebuilt from v\(base), although a survivor had applied v\(surviving)")
                }
                world.histories.volumes[place]?.doubtVersions(after: base, before: next.number)
                next.rebuiltFrom = base
            }
            if next.rebuiltFrom ?? next.number - 1 > told {
                world.violate(.volume, "\(name): versions before \(record.id) were dropped before they were seen")
            }
            world.histories.volumes[place]?.witness([next])
            told = next.number
            // See `witnessVolumes`: the version that now exceeds the limit may be dropped unnoticed.
            if let limit = world.options.softVersionLimit.map({ UInt64($0) }), told > limit {
                world.histories.volumes[place]?.noteDropped(told - limit)
            }
        }
    }

    func finishVolume(_ place: Int, _ files: FilesMachine, _ world: inout World) {
        if world.filesystems[place].survivingVersion != nil {
            world.histories.follow(volume: place, name: world.filesystems[place].name)
            witness(files.namespace.history, place, &world)
        }
        let kept = files.namespace.history.versions.filter { $0.id.rawValue > 0 }.map { version($0, world) }
        var history = world.histories.volumes[place] ?? VolumeHistory(name: world.filesystems[place].name)
        for (kind, text) in history.finish(kept: kept) { world.violate(kind, text) }
        world.statistics.checks.countUndecided(.volume, history.checker.unseen)
        world.histories.volumes[place] = history
        checkUndoHistory(files.namespace, kept: kept, place, &world)
    }

    /// Nobody asks for what lies before the oldest version of a session and of a replica, but for a replica that starts
    /// again: it begins where its disk has it, which is less far back than two snapshots.
    private func forgetVersions(_ place: Int, _ pool: ClientPool, _ world: inout World) {
        guard let id = world.filesystems[place].id,
            let (checked, known) = world.histories.volumes[place].map({ ($0.checker.checked, $0.checker.oldest) })
        else { return }
        var oldest = checked
        for host in world.hosts {
            if let version = host.ask({ $0.version(of: id) })?.rawValue { oldest = min(oldest, version) }
        }
        for client in pool.clients where client.plan.filesystem == place && !client.isDone {
            if let version = client.volume.version ?? client.pinned { oldest = min(oldest, version) }
        }
        let margin = 2 * world.options.snapshotEntries
        guard oldest > margin, oldest - margin >= known + UInt64(World.versionsKept / 2) else { return }
        world.histories.volumes[place]?.forget(below: oldest - margin)
    }

    private func version(_ record: VersionRecord, _ world: World) -> VolumeChecker.Version {
        let commit = record.info.message.hasPrefix("c") ? Int(record.info.message.dropFirst()) : nil
        let back = record.info.message.split(separator: "rollback to v").last.flatMap { UInt64($0) }
        return VolumeChecker.Version(
            number: record.id.rawValue, commit: commit, files: world.values(in: record.tree),
            rollback: record.info.message.hasPrefix("rollback") ? back : nil,
            restored: Self.restore(in: record.info.message))
    }

    /// Reads a message such as "restore d/f3 from v12".
    private static func restore(in message: String) -> VolumeChecker.Restore? {
        func number(after marker: String) -> Int? {
            let parts: [Substring] = message.split(separator: marker)
            return parts.last.flatMap { Int($0.prefix(while: \.isNumber)) }
        }
        guard message.hasPrefix("restore"), let file = number(after: "d/f"), let source = number(after: " v") else { return nil }
        return VolumeChecker.Restore(file: file, source: UInt64(source))
    }

    /// `history` is what the node had before it dropped them.
    func versionsDropped(from history: VersionHistory, of group: GroupID, on node: Int, _ world: inout World) {
        guard let place = world.place(of: group), let id = world.filesystems[place].id, world.histories.volumes[place] != nil else {
            return
        }
        if world.options.softVersionLimit == nil { world.statistics.coverage.features.insert(.pruning) }
        witness(history, place, &world)
        guard let files = world.hosts[node].state.machine(of: id)?.files else { return }
        checkTaggedVersions(files, place, &world)
        for version in history.versions where !files.namespace.history.contains(version.id) {
            world.histories.volumes[place]?.noteDropped(version.id.rawValue)
        }
    }

    func checkTaggedVersions(_ files: FilesMachine, _ place: Int, _ world: inout World) {
        for tag in files.namespace.tags.all where !files.namespace.history.contains(tag.version) {
            world.violate(.durability, "\(world.filesystems[place].name) has dropped \(tag.version), which has the tag \(tag.name)")
        }
        for tag in files.namespace.tags.all {
            guard let move = files.namespace.tagLog.moves.last(where: { $0.name == tag.name }) else { continue }
            if move.to != tag.version {
                world.violate(
                    .volume, "\(world.filesystems[place].name): the history of the tag \(tag.name) does not end on \(tag.version)")
            } else if let previous = move.from, !files.namespace.history.contains(previous) {
                world.violate(
                    .durability, "\(world.filesystems[place].name) has dropped \(previous), the previous version of the tag \(tag.name)")
            }
        }
    }
}

/// How much is gathered before it is checked.
struct CheckBatch {
    var operations = 64
    var volumeRecords = 4_096
}
