import Consensus
import Logging
import NodeCore
import Primitives
import ReplicaStorage
import Storage
import Synchronization

/// Restores a node's replicas when it starts: the small ones at once, and the large ones while the node already serves. Of a large
/// one it reads only the inner pages first, and fills the cache of leaves afterwards.
///
/// A replica with damaged pages stays loading until other nodes have supplied them, or its file system has been deleted.
final class ReplicaLoader: Sendable {
    /// What the loader needs of the running node.
    struct Host: Sendable {
        let logger: Logger
        let post: @Sendable (Event) -> Void
        let requestRepair: @Sendable () -> Void
        /// Whether the group's file system has been deleted for good.
        let isDestroyed: @Sendable (GroupID) async -> Bool
        let onFault: @Sendable (String) -> Void
    }

    private struct Waiting {
        let group: RecoveredGroup
        /// Whether damage is expected, so that its leaves must be verified before it serves.
        var readsLeaves: Bool
        /// Why its last attempt has failed, and the repairs that had been made when that began.
        var failure: (cause: String, repaired: Int)?
    }

    /// A replica of up to this many records never waits. Larger ones load at once up to this total, which takes about 0.1 s.
    private static let smallRecords: UInt64 = 16_384
    private static let immediateRecords: UInt64 = 500_000
    private static let pollPause = Duration.milliseconds(200)
    /// The polls after which a replica that is still damaged is logged: 10 s, and then every 5 minutes.
    private static let (firstReport, reportPeriod) = (50, 1_500)

    private let snapshots: ReplicaSnapshots
    private let mark: DamageMark
    /// The smallest is first.
    private let later = Mutex<[Waiting]>([])
    /// One thread, because a clone that loads beside its source would decode every shared page a second time.
    private let worker = BoundedExecutor(label: "atoll.loading", width: 1)
    private let task = Mutex<Task<Void, Never>?>(nil)

    init(_ snapshots: ReplicaSnapshots, mark: DamageMark) { (self.snapshots, self.mark) = (snapshots, mark) }

    /// The state with which the node starts.
    func restoreFirst(_ recovered: [RecoveredGroup]) throws -> NodeState.Restored {
        try snapshots.beginLoading(recovered)
        let sized = recovered.map { (group: $0, records: $0.group == .catalog ? 0 : ReplicaStorage.records(toLoad: $0, snapshots)) }
        let readsLeaves = mark.isSet
        var (total, postponed) = (UInt64(0), [Waiting]())
        for (group, records) in sized.filter({ $0.records > Self.smallRecords }).sorted(by: { $0.records < $1.records }) {
            total += records
            if total > Self.immediateRecords { postponed.append(Waiting(group: group, readsLeaves: readsLeaves)) }
        }
        let ids = Set(postponed.map(\.group.group))
        var restored = NodeState.Restored()
        for group in recovered where !ids.contains(group.group) {
            var waiting = Waiting(group: group, readsLeaves: true)
            guard let loaded = try attempt(&waiting) else {
                postponed.append(waiting)
                continue
            }
            restored.groups += loaded.groups
            restored.images += loaded.images
        }
        restored.loading = postponed.map(\.group.group)
        later.withLock { $0 = postponed }
        return restored
    }

    /// Nil if it has damaged pages.
    private func attempt(_ waiting: inout Waiting) throws -> NodeState.Restored? {
        let before = snapshots.repairs
        do { return try Self.restore([waiting.group], snapshots, readsLeaves: waiting.readsLeaves) } catch {
            guard snapshots.repairs.found > before.found else { throw error }
            (waiting.failure, waiting.readsLeaves) = (("\(error)", before.repaired), true)
            return nil
        }
    }

    /// Loads the others. Any failure but a damaged page stops the node, as it would have at the start.
    func start(_ host: Host) {
        let loading = Task { [self] in
            do { try await loadPostponed(host) } catch is CancellationError {} catch { host.onFault("\(error)") }
        }
        task.withLock { $0 = loading }
    }

    func stop() { task.withLock { $0.take() }?.cancel() }

    private func loadPostponed(_ host: Host) async throws {
        var (rest, polls, repaired) = (later.withLock { exchange(&$0, with: []) }, 0, 0)
        let isNeeded = !rest.isEmpty
        while !rest.isEmpty {
            // An attempt can read every leaf, so it waits until the repairs pause.
            let hasPaused = exchange(&repaired, with: snapshots.repairs.repaired) == repaired
            for var waiting in exchange(&rest, with: []) {
                let isDue = waiting.failure.map { hasPaused && $0.repaired < repaired } ?? true
                if isDue, try await load(&waiting, host) { continue }
                if await dropIfDestroyed(waiting.group.group, host) { continue }
                if isDue || polls == 0 { host.requestRepair() }
                if polls % Self.reportPeriod == Self.firstReport { report(waiting, host) }
                rest.append(waiting)
            }
            polls += 1
            if !rest.isEmpty { try await Task.sleep(for: Self.pollPause) }
        }
        worker.run { [mark, snapshots] in
            mark.clear()
            if isNeeded { snapshots.warmCache() }
        }
    }

    /// Returns false if it has damaged pages.
    private func load(_ waiting: inout Waiting, _ host: Host) async throws -> Bool {
        let start = ContinuousClock.now
        let (updated, restored): (Waiting, NodeState.Restored?) = try await withCheckedThrowingContinuation { [waiting] continuation in
            worker.run { [self] in
                var waiting = waiting
                continuation.resume(with: Result { try attempt(&waiting) }.map { (waiting, $0) })
            }
        }
        waiting = updated
        guard let restored else { return false }
        host.post(.coldLeaves(snapshots.hasColdLeaves))
        host.post(.loaded(restored))
        let milliseconds = (ContinuousClock.now - start).inNanoseconds / 1_000_000
        host.logger.info("loaded the replica of {group} in \(milliseconds) ms", metadata: ["group": "\(waiting.group.group)"])
        return true
    }

    /// The core deletes the files of such a group as soon as it gets any state for it.
    private func dropIfDestroyed(_ group: GroupID, _ host: Host) async -> Bool {
        guard await host.isDestroyed(group) else { return false }
        snapshots.abandonLoading(group)
        host.post(.loaded(NodeState.Restored(groups: [(group, RaftRestored(initialConfiguration: .empty), nil)])))
        return true
    }

    private func report(_ waiting: Waiting, _ host: Host) {
        host.logger.error(
            "cannot load the replica of {group}: no other node has supplied its damaged pages",
            metadata: [
                "group": "\(waiting.group.group)", "cause": "\(waiting.failure?.cause ?? "")",
                "hint":
                    "stop this node for that repair; if there is no other replica, delete the file system permanently and restore a backup",
            ])
    }

    /// `ReplicaStorage.restore`, with errors that read as the reason why a node cannot start.
    static func restore(_ recovered: [RecoveredGroup], _ snapshots: ReplicaSnapshots, readsLeaves: Bool = true) throws -> NodeState.Restored
    {
        do {
            return try ReplicaStorage.restore(recovered, snapshots, readsLeaves: readsLeaves)
        } catch let damage as ReplicaDamage {
            throw NodeStartError(damage.description)
        } catch let refusal as ReplicaRefusal {
            throw NodeStartError(refusal.description)
        }
    }
}
