import Namespace
import NodeCore
import Primitives

// Volumes with a small limit on versions (`WorldOptions.softVersionLimit`). A deleted file stays in some version, and the number of
// versions is bounded. `checkContent` and the verifying clients check that those versions can be read.
extension HistoryChecker {
    /// Call once the volume's checker has seen every version.
    func checkUndoHistory(_ state: NamespaceState, kept: [VolumeChecker.Version], _ place: Int, _ world: inout World) {
        // Both promises depend on wall time.
        guard let limit = world.options.softVersionLimit.map({ Int($0) }), !world.hasSteppedClock, world.filesystems[place].origin == nil,
            let log = world.histories.volumes[place]?.checker.deletionLog
        else { return }
        let name: String = world.filesystems[place].name
        let deletionLimit: Int = 5 * limit

        var pinned: [VersionID?] = []
        for conflict in state.conflictLog.records { pinned += [conflict.losing?.version, conflict.base] }
        for move in state.tagLog.moves { pinned += [move.from, move.to] }
        let count: Int = kept.count { !pinned.contains(VersionID($0.number)) }
        let bound: Int = limit + deletionLimit + Int(world.now / 3_600_000_000_000)
        world.statistics.checks.count(.volume)
        if count > bound {
            world.violate(.volume, "\(name) keeps \(count) versions that no tag or conflict needs; expected at most \(bound)")
        }

        let hadLowDisk: Bool = !world.options.diskSizes.isEmpty || world.statistics.coverage.faults.contains(.fullDisk)
        guard log.steps <= deletionLimit, !hadLowDisk || state.undo.droppedAt == nil else { return }
        world.statistics.checks.count(.durability, UInt64(log.deletions.count))
        if let first = log.deletions.first, first.version + UInt64(limit) <= state.version.rawValue {
            world.statistics.coverage.features.insert(.undoHistory)
        }
        guard let lost = log.firstLost(among: kept) else { return }
        world.violate(
            .durability, "\(name): v\(lost.version) deleted f\(lost.file), \(WrittenValue.words(lost.value)), and no version has it")
    }

    /// Call before a node gets the result of a job. If the job has applied a large entry, the node drops versions without revealing them.
    func witnessVolumes(on node: Int, _ world: inout World) {
        guard world.options.softVersionLimit != nil else { return }
        for place in world.histories.volumeKeys {
            guard let id = world.filesystems[place].id, let history = world.hosts[node].state.machine(of: id)?.files?.namespace.history
            else {
                continue
            }
            witness(history, place, &world)
        }
    }

}
