import Namespace
import Primitives

/// Keeps a file of a network file system readable after another client has removed or replaced it.
///
/// Opens and closes are not in the log. The leader notes each open and read as a lease, in memory. When an entry removes a file that has
/// a lease, the leader copies the file's extents aside and serves reads from the copy until the lease ends. The file no longer counts
/// against the quota and cannot be written or opened. Mounts renew the leases of idle open files. A new leader has no copies: there,
/// reads of a file that was removed earlier fail with ESTALE.
struct OpenFileLeases {
    static let term = Duration.seconds(60)
    /// Leases per file system. Beyond it, a file that is removed while open fails with ESTALE.
    static let capacity = 65_536

    private struct Files {
        var expiry = OrderedTable<InodeID, Instant>()
        var removed = RemovedFiles()
    }

    private var byGroup = OrderedTable<GroupID, Files>()

    func hasAny(in group: GroupID) -> Bool { byGroup.contains(group) }

    mutating func renew(_ inode: InodeID, in group: GroupID, now: Instant) {
        if !byGroup.contains(group) { byGroup[group] = Files() }
        _ = byGroup.update(group) { files in
            if files.expiry.count < Self.capacity || files.expiry.contains(inode) { files.expiry[inode] = now + Self.term }
        }
    }

    /// To be called after each log entry; `before` is the census taken just before it.
    mutating func keepRemoved(in group: GroupID, before: InodeCensus, after: NamespaceState) {
        for inode in after.inodesRemoved(since: before) {
            _ = byGroup.update(group) { if $0.expiry.contains(inode) { $0.removed.keep(inode, from: before.tree) } }
        }
    }

    /// The tree that holds the copy, if the file was removed.
    func removed(_ inode: InodeID, in group: GroupID) -> NamespaceTree? {
        byGroup.with(group) { $0.removed.tree.inode(inode) == nil ? nil : $0.removed.tree } ?? nil
    }

    /// The copies, whose chunks garbage collection must keep.
    var trees: [(group: GroupID, tree: NamespaceTree)] {
        byGroup.compactMap { $0.value.removed.tree.statistics.inodes == 0 ? nil : (group: $0.key, tree: $0.value.removed.tree) }
    }

    mutating func expire(now: Instant) {
        for group in byGroup.keys {
            let isEmpty = byGroup.update(group) { files in
                for inode in files.expiry.keys(where: { $0 <= now }) {
                    _ = files.expiry.remove(inode)
                    files.removed.drop(inode)
                }
                return files.expiry.isEmpty
            }
            if isEmpty == true { _ = byGroup.remove(group) }
        }
    }
}
