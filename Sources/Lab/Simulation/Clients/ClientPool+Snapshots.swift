import Catalog
import FileAPI
import Namespace
import NodeCore
import Primitives

/// What a client has done with snapshots.
struct SnapshotHistory {
    var attempts = 0
    /// Acknowledged, and never asked to be deleted. Oldest first.
    var kept: [FileSnapshot] = []
    /// Reads until it returns to the live tree.
    var readsLeft = 0
}

// A snapshot holds what its file system held at one moment between the call and the answer. It never changes, and stays until it is deleted.
extension ClientPool {
    mutating func makeSnapshotJob(_ file: Int, _ index: Int, _ world: inout World) -> Job? {
        if clients[index].pinned != nil { return makeJob(.read, file, index, &world) }
        let percent = clients[index].plan.snapshotPercent
        guard percent > 0, clients[index].chance.below(100) < percent else { return nil }
        switch clients[index].chance.below(4) {
        case 0 where !clients[index].snapshots.kept.isEmpty:
            return Job(.snapshots(.delete(name: clients[index].snapshots.kept.removeFirst().name)))
        case 0, 1: return Job(.snapshots(nil))
        default:
            clients[index].snapshots.attempts += 1
            let attempt: Int = clients[index].snapshots.attempts
            let name: String = "client\(index)-\(attempt)"
            return Job(.snapshots(attempt % 3 == 0 ? .takeTemporary(name: name, by: TagAuthor()) : .take(name: name, by: TagAuthor())))
        }
    }

    mutating func snapshotsAnswered(_ index: Int, _ job: Job, _ list: [FileSnapshot], _ world: inout World) {
        let place = clients[index].plan.filesystem
        let takenName: String? =
            switch job.kind {
            case .snapshots(.take(let name, _)?), .snapshots(.takeTemporary(let name, _)?): name
            default: nil
            }
        if let name = takenName {
            guard let taken = list.first(where: { $0.name == name }) else {
                return world.violate(.durability, "snapshot \(name) is not listed")
            }
            // A wrong clock may expire a temporary one.
            if taken.expires == nil { clients[index].snapshots.kept.append(taken) }
            if let files = files(ofSnapshot: taken.version.rawValue, place, &world) {
                world.recordReads(of: files, in: place, began: job.began, ended: world.now)
            }
        }
        checkKeptSnapshots(of: index, among: list, &world)
        checkRotation(of: place, &world)
        guard !list.isEmpty else { return }
        clients[index].snapshots.readsLeft = 3
        clients[index].pinned = list[clients[index].chance.below(list.count)].version.rawValue
        leaveSession(index, &world)
    }

    /// Only a lease keeps a scheduled snapshot beyond the schedule's count.
    private func checkRotation(of place: Int, _ world: inout World) {
        guard let namespace = world.newestReplica(of: place)?.namespace else { return }
        let surplus: [FileSnapshot] = Array(namespace.snapshots.filter(\.isScheduled).dropLast(2))
        guard let kept = surplus.first(where: { !namespace.snapshotLifetimes.isLeased($0.version) }) else { return }
        world.violate(.content, "\(world.filesystems[place].name) keeps the scheduled snapshot \(kept.name), which has no lease")
    }

    /// A rebuild may have lost the newest ones.
    private mutating func checkKeptSnapshots(of index: Int, among list: [FileSnapshot], _ world: inout World) {
        let share = world.filesystems[clients[index].plan.filesystem]
        world.statistics.checks.count(.durability)
        guard share.survivingVersion == nil, let lost = clients[index].snapshots.kept.first(where: { !list.contains($0) }) else { return }
        world.violate(.durability, "\(share.name) has lost or changed snapshot \(lost.name)")
    }

    /// As the first replica that was asked had them. Nil if no machine that is up has the snapshot.
    private func files(ofSnapshot version: UInt64, _ place: Int, _ world: inout World) -> [Int: UInt64]? {
        if world.filesystems[place].snapshotFiles[version] == nil,
            let tree = world.newestReplica(of: place)?.namespace.snapshotTree(VersionID(version))
        {
            world.filesystems[place].snapshotFiles[version] = world.values(in: tree)
        }
        return world.filesystems[place].snapshotFiles[version]
    }

    mutating func readFromSnapshot(_ index: Int, _ job: Job, version: UInt64, _ world: inout World) {
        let place = clients[index].plan.filesystem
        if let files = files(ofSnapshot: version, place, &world) {
            world.statistics.checks.count(.content)
            world.statistics.coverage.features.insert(.snapshots)
            let found: UInt64? = job.read.map { world.histories.value(of: $0) ?? .max }
            if found != files[job.file] {
                let (kept, read) = (WrittenValue.words(files[job.file]), WrittenValue.words(found))
                world.violate(.content, "snapshot v\(version) has \(kept) as f\(job.file), and a client read \(read)")
            }
        }
        clients[index].snapshots.readsLeft -= 1
        if clients[index].snapshots.readsLeft <= 0 { leaveSnapshot(index, &world) }
    }

    /// A verifying client stays on its version.
    mutating func leaveSnapshot(_ index: Int, _ world: inout World) {
        guard clients[index].script == nil, clients[index].pinned != nil else { return }
        clients[index].pinned = nil
        leaveSession(index, &world)
    }

    /// The versions of the snapshots that must be readable at the end.
    mutating func keptSnapshots(of place: Int, _ world: inout World) -> [UInt64] {
        guard world.filesystems[place].kind == .nfs, let list = world.newestReplica(of: place)?.namespace.snapshots else { return [] }
        let takers = clients.indices.filter { clients[$0].plan.filesystem == place && !clients[$0].snapshots.kept.isEmpty }
        for index in takers { checkKeptSnapshots(of: index, among: list, &world) }
        return takers.flatMap { clients[$0].snapshots.kept }.filter(list.contains).map(\.version.rawValue)
    }
}
