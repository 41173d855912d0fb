import FileAPI
import FileService
import Glibc
import Primitives

/// Makes a removal or a rename fail with ESTALE if another host has replaced what the kernel knows by that name. The kernel then looks the
/// name up again.
///
/// After a rename the kernel gives the new name to the inode that it knows, so a moved name must lead to that very object. Of a name that is
/// removed or replaced, only what the kernel has checked must still hold: its type, and in a sticky directory its owner.
struct NameConditions {
    private var conditions: [NameCondition] = []

    /// Call before the request first waits, while the table still agrees with the kernel.
    init(moving: [Place], removing removed: Place?, _ calls: SessionCalls, _ inodes: Inodes) throws(FileFailure) {
        guard calls.volume == nil else { return }
        conditions = try inodes.with { table throws(FileFailure) in
            var found: [NameCondition] = []
            for place in moving + (removed.map { [$0] } ?? []) {
                guard let directory = table[place.parent], let node = table.node(at: place) else {
                    // The target of a rename need not exist.
                    if place == removed, !moving.isEmpty { continue }
                    throw .refused(.stale, "change", "another host has removed or replaced it")
                }
                var condition = NameCondition(directory: directory.inode, name: place.name, isDirectory: node.isDirectory)
                if place != removed {
                    condition.inode = node.inode
                } else if (directory.attributes?.mode ?? 0) & UInt32(S_ISVTX) != 0 {
                    condition.owner = node.attributes?.owner
                }
                found.append(condition)
            }
            return found
        }
    }

    func guarding(_ change: FileOperation) -> FileOperation { conditions.isEmpty ? change : .mount(.ifNamed(conditions, change)) }
}
