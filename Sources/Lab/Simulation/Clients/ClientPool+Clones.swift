import Catalog
import FileAPI
import Namespace
import NodeCore
import Primitives

/// A clone that a client makes of its file system as front ends do it: first an empty file system, then the content.
struct CloneJob {
    /// The new one, among the world's file systems.
    let place: Int
    /// Of a volume the version that is asked for; nil: what it holds now.
    let version: UInt64?
    var target: FilesystemID?
    /// When the catalog is asked again for the empty one.
    var nextAsk: Int64 = 0
    /// Of a volume the newest version of which anybody had been told when the content was asked for.
    var newest: UInt64 = 0
    /// When the answer came.
    var ended: Int64 = 0
    /// Whether it had to verify its copies when the content was asked for.
    var mustVerify = false

    var operation: FileOperation? { target.map { .clone(into: $0, version: version.map { VersionID($0) }) } }
}

// Clients that clone their file system while others change it: the clone is what its source was at one moment between the call and the
// answer, and stays that.
extension ClientPool {
    /// The clone is of the kind and the home of one of the scenario's file systems: what that one survives it does, too.
    mutating func makeClone(_ index: Int, _ world: inout World) -> Job {
        clients[index].clonesBegun += 1
        let source = clients[index].plan.filesystem
        let models = world.filesystems.filter { $0.origin == nil }
        let model = models[clients[index].chance.below(models.count)]
        var version: UInt64?
        if let seen = clients[index].volume.version, seen > 0, clients[index].chance.below(2) == 0 {
            version = seen - UInt64(clients[index].chance.below(Int(min(seen, 4))))
        }
        world.filesystems.append(
            FilesystemInWorld(name: "clone-\(world.filesystems.count)", kind: model.kind, home: model.home, origin: source))
        var job = Job(.clone)
        job.clone = CloneJob(place: world.filesystems.count - 1, version: version)
        return job
    }

    /// What comes before the call that brings the content, and after it. True when that call is next.
    mutating func isCloneDue(_ index: Int, _ world: inout World) -> Bool {
        guard let step = clients[index].job?.step, var task = clients[index].job?.clone else { return true }
        guard step == 0 else {
            compareClone(index, task, &world)
            return false
        }
        if let id = world.filesystems[task.place].id {
            task.target = id
            task.mustVerify = mustVerify(task.place, world)
            task.newest = world.histories.volumes[clients[index].plan.filesystem]?.newestAcknowledged(before: world.now)?.version ?? 0
            clients[index].job?.clone = task
            clients[index].job?.step = 1
            clients[index].job?.began = world.now
            return true
        }
        if world.now >= task.nextAsk {
            world.create(task.place, at: clients[index].node)
            // The question has ten seconds; it is lost with its node.
            task.nextAsk = world.now + 11_000_000_000
            clients[index].job?.clone = task
        }
        schedule(index, after: 250_000_000, &world)
        return false
    }

    /// Whether the source has a replica on a machine that keeps no chunks for the clone. Deleting the source would free its copies.
    private func mustVerify(_ place: Int, _ world: World) -> Bool {
        guard world.filesystems[place].kind == .nfs, let clone = world.plan(of: place),
            let source = world.filesystems[place].origin.flatMap({ world.plan(of: $0) })
        else { return false }
        return source.voters.contains { !clone.contains($0.node) }
    }

    mutating func cloneAnswered(_ index: Int, _ world: inout World) {
        clients[index].job?.clone?.ended = world.now
        clients[index].job?.step = 2
        schedule(index, after: 1_000, &world)
    }

    private mutating func compareClone(_ index: Int, _ task: CloneJob, _ world: inout World) {
        // Whoever has answered may be down by now: then it is seen as soon as others have it.
        guard let job = clients[index].job, let copy = world.newestReplica(of: task.place), copy.namespace.version > VersionID(0) else {
            return schedule(index, after: 200_000_000, &world)
        }
        let source = clients[index].plan.filesystem
        let files = world.values(in: copy.namespace.tree)
        world.statistics.clones += 1
        let written = files.keys.sorted().compactMap { files[$0] }.filter { !WrittenValue.isEdit($0) }
        world.checkDurable(
            written, task.place, verifiedAfter: task.mustVerify && mustVerify(task.place, world) ? job.began : .min, "the content")
        switch world.filesystems[source].kind {
        case .nfs:
            world.recordReads(of: files, in: source, began: job.began, ended: task.ended)
            world.tellNames(of: source, in: copy.namespace.tree, index, job.began, task.ended)
        case .volume:
            world.statistics.checks.count(.volume)
            world.histories.follow(volume: source, name: world.filesystems[source].name)
            world.histories.volumes[source]?.clones.append(
                CloneRecord(client: index, version: task.version, oldest: task.newest, files: files))
        }
        beginClone(index, task.place, files, job.began, task.ended, &world)
        ended(index, job, .success, &world)
    }

    /// From here on it is a file system like any other; nobody changes it before all is verified.
    private func beginClone(_ index: Int, _ place: Int, _ files: [Int: UInt64], _ began: Int64, _ ended: Int64, _ world: inout World) {
        world.filesystems[place].isWhole = true
        switch world.filesystems[place].kind {
        case .nfs:
            for file in files.keys.sorted() {
                world.histories.register(place, file, RegisterOperation(kind: .write, value: files[file], began: began, ended: ended))
            }
        case .volume:
            world.histories.follow(volume: place, name: world.filesystems[place].name)
            for file in files.keys.sorted() {
                world.histories.volumes[place]?.reads.append(ReadRecord(client: index, version: 1, file: file, tag: files[file]))
            }
        }
    }

    /// Since when clients clone a file system or take a snapshot of it: what the copy holds counts as read since then.
    var cloningSince: [Int: Int64] {
        var since: [Int: Int64] = [:]  // looked up only
        for client in clients {
            guard let job = client.job else { continue }
            switch job.kind {
            case .clone, .snapshots: break
            default: continue
            }
            since[client.plan.filesystem] = min(since[client.plan.filesystem] ?? .max, job.began)
        }
        return since
    }
}
