import FileAPI
import Primitives

// Clients that restore one file. On a volume, the result is a version that `VolumeChecker` predicts. On a network file system, it counts
// as a write of the value that the snapshot has.
extension ClientPool {
    mutating func makeRestore(_ file: Int, _ index: Int, _ world: inout World) -> Job? {
        let plan: ClientPlan = clients[index].plan
        guard plan.restorePercent > 0, clients[index].pinned == nil, clients[index].lost == nil, clients[index].volume.staged.isEmpty,
            clients[index].chance.below(100) < plan.restorePercent
        else { return nil }
        var job: Job
        switch world.filesystems[plan.filesystem].kind {
        case .volume:
            guard let version = clients[index].volume.version, version > 1 else { return nil }
            let distance: Int = 1 + clients[index].chance.below(Int(min(version - 1, 8)))
            job = Job(.restore(from: version - UInt64(distance)))
        case .nfs:
            guard let version = clients[index].snapshots.kept.first?.version.rawValue,
                let value = world.filesystems[plan.filesystem].snapshotFiles[version]?[file]
            else { return nil }
            job = Job(.restore(from: version))
            job.tag = value
        }
        job.file = file
        return job
    }

    mutating func restoreAnswered(_ index: Int, _ job: Job, _ outcome: RestoreOutcome, _ world: inout World) {
        let place: Int = clients[index].plan.filesystem
        if outcome.changes > 0 { world.statistics.coverage.features.insert(.restores) }
        guard world.filesystems[place].kind == .volume, case .restore(let source) = job.kind else { return }
        rolledBack(index, to: source, as: outcome.version, isEmpty: outcome.changes == 0, file: job.file, &world)
    }

}
