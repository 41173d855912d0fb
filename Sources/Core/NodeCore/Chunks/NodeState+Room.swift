import FileAPI
import Membership
import Placement
import Primitives

// How much a file system can still take, as far as this node has heard of the others' disks.
extension NodeState {
    func withRoom(_ statistics: FilesystemStatistics, of group: GroupID) -> FilesystemStatistics {
        let disks = placement(of: group)?.room { node in
            guard let facts = swim.member(node)?.facts, facts.capacityBytes > 0 else { return nil }
            return facts.freeBytes
        }
        var statistics = statistics
        statistics.freeBytes = [disks, statistics.unusedQuota].compactMap(\.self).min()
        return statistics
    }
}
