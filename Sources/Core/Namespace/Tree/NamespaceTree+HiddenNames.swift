import Primitives

extension NamespaceTree {
    /// Without the names under which mounts keep removed files that are still open. Their inodes remain as orphans.
    ///
    /// Only the node that prepares a clone calls this. Replicas receive the resulting tree, so their versions may differ.
    func withoutHiddenNames() -> NamespaceTree {
        var result: NamespaceTree = self
        forEachRecordNearRemovedFiles { key, record in
            guard case .entry(_, let type) = record, type == .file, HiddenName.matches(key.name), let directory = inode(key.inodeID) else {
                return
            }
            // The directory keeps its modification time.
            let stamp: Stamp = Stamp(time: directory.modified, change: directory.changeID)
            _ = result.detach(EntryName(directory: key.inodeID, name: key.name), stamp)
        }
        return result
    }
}
