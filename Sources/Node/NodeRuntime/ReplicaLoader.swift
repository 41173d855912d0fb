import Glibc
import Logging
import NodeCore
import Primitives
import ReplicaStorage
import Storage
import Synchronization

/// Restores a node's replicas when it starts: the small ones at once, and the large ones while the node already serves. Of a large
/// one it reads only the inner pages first, and fills the cache of leaves afterwards.
final class ReplicaLoader: Sendable {
    /// A replica of up to this many records never waits. Larger ones load at once up to this total, which takes about 0.1 s.
    private static let smallRecords: UInt64 = 16_384
    private static let immediateRecords: UInt64 = 500_000

    /// A start gives up on damaged leaves if the other nodes have supplied none for this long.
    private static let repairSeconds = 60

    private let snapshots: ReplicaSnapshots
    private let mark: DamageMark
    private let expectsDamage: Bool
    /// The smallest is last.
    private let later = Mutex<[RecoveredGroup]>([])
    /// One thread, because a clone that loads beside its source would decode every shared page a second time.
    private let workers = BoundedExecutor(label: "atoll.loading", width: 1)

    init(_ snapshots: ReplicaSnapshots, mark: DamageMark) { (self.snapshots, self.mark, expectsDamage) = (snapshots, mark, mark.isSet) }

    /// The state with which the node starts.
    func restoreFirst(_ recovered: [RecoveredGroup]) throws -> NodeState.Restored {
        try snapshots.beginLoading(recovered)
        let sized = recovered.map { (group: $0, records: $0.group == .catalog ? 0 : ReplicaStorage.records(toLoad: $0, snapshots)) }
        var (total, postponed) = (UInt64(0), [RecoveredGroup]())
        for (group, records) in sized.filter({ $0.records > (expectsDamage ? 0 : Self.smallRecords) }).sorted(by: {
            $0.records < $1.records
        }) {
            total += records
            if total > Self.immediateRecords || expectsDamage { postponed.append(group) }
        }
        let ids = Set(postponed.map(\.group))
        var restored = try Self.restore(recovered.filter { !ids.contains($0.group) }, snapshots)
        restored.loading = postponed.map(\.group)
        later.withLock { $0 = postponed.reversed() }
        if postponed.isEmpty, expectsDamage { mark.clear() }
        return restored
    }

    /// Loads the others. A replica that cannot be loaded stops the node, as it would have at the start.
    func start(logger: Logger, post: @escaping @Sendable (Event) -> Void, onFault: @escaping @Sendable (String) -> Void) {
        for _ in 0..<later.withLock({ $0.count }) {
            workers.run { [self] in
                guard let group = later.withLock({ $0.popLast() }) else { return }
                let start = ContinuousClock.now
                do {
                    let restored = try Self.restore([group], snapshots, readsLeaves: false) { if expectsDamage { try awaitRepair(of: $0) } }
                    post(.coldLeaves(snapshots.hasColdLeaves))
                    post(.loaded(restored))
                    let milliseconds = (ContinuousClock.now - start).inNanoseconds / 1_000_000
                    logger.info("loaded the replica of {group} in \(milliseconds) ms", metadata: ["group": "\(group.group)"])
                } catch {
                    return onFault("\(error)")
                }
                guard later.withLock({ $0.isEmpty }) else { return }
                mark.clear()
                snapshots.warmCache()
            }
        }
    }

    /// `LeafRepair` does the repairs meanwhile.
    private func awaitRepair(of group: GroupID) throws(NodeStartError) {
        snapshots.findDamage(in: group)
        var (left, idleSeconds) = (Int.max, 0)
        while case let damaged = snapshots.damagedLeaves, let first = damaged.first {
            idleSeconds = damaged.count < left ? 0 : idleSeconds + 1
            left = damaged.count
            guard idleSeconds < Self.repairSeconds else {
                throw NodeStartError(
                    "\(first.cause); no other node has supplied that page; "
                        + "while the cluster's other nodes run, `atoll check namespace DIR --repair` restores the replica from them")
            }
            sleep(1)
        }
    }

    /// `ReplicaStorage.restore`, with errors that read as the reason why a node cannot start.
    static func restore(
        _ recovered: [RecoveredGroup], _ snapshots: ReplicaSnapshots, readsLeaves: Bool = true, verify: (GroupID) throws -> Void = { _ in }
    ) throws -> NodeState.Restored {
        do {
            return try ReplicaStorage.restore(recovered, snapshots, readsLeaves: readsLeaves, verify: verify)
        } catch let damage as ReplicaDamage {
            throw NodeStartError(damage.description)
        } catch let refusal as ReplicaRefusal {
            throw NodeStartError(refusal.description)
        }
    }
}
