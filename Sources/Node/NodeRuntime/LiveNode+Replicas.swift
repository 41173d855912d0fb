package import APISchema
import Catalog
package import FileAPI
import Logging
import NodeAPI
import NodeCore
package import Primitives

// An operator's requests about replicas that may have diverged.
extension LiveNode {
    package func refusalBelowFloor(_ operation: String) async -> FileFailure? { await loop.read { $0.refusalBelowFloor(operation) } }

    package func checkReplicas() async throws(FileFailure) -> ReplicaCheckReport {
        loop.post(.checkReplicas)
        let deadline = clock.now + .seconds(5)
        while true {
            let (pending, incomplete) = await loop.read { $0.uncheckedGroups }
            guard !pending.isEmpty, clock.now < deadline, (try? await Task.sleep(for: .milliseconds(20))) != nil else {
                return ReplicaCheckReport(unchecked: (pending + incomplete).sorted(), undecided: await loop.read { $0.undecidedGroups })
            }
        }
    }

    package func rebuildReplica(of group: GroupID) async throws(FileFailure) {
        if let refusal = await loop.read({ $0.refusalToRebuild(group) }) { throw refusal }
        logger.notice("rebuilding the replica of {group} from the others", metadata: ["group": "\(group)"])
        loop.post(.rebuildReplica(group))
        await loop.read { _ in }
    }
}
