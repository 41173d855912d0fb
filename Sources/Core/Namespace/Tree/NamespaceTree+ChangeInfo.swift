import Primitives

// A reply's `ChangeInfo` covers the directories whose entries have changed. A directory's change attribute also grows when the directory
// itself is renamed or gets other attributes, which a client must not take for another client's change.
extension NamespaceTree {
    /// The directories that `operation` changes without changing their entries. Call before it is applied.
    package func directories(changedBy operation: NamespaceOperation) -> [ChangeInfo] {
        let objects: [InodeID?]
        switch operation {
        case .setAttributes(let id, _), .setXattr(let id, _, _, _), .removeXattr(let id, _): objects = [id]
        case .rename(let from, let to, let how):
            objects = [entry(from.directory, from.name)?.inode, how == .exchange ? entry(to.directory, to.name)?.inode : nil]
        default: return []
        }
        return objects.compactMap { id -> ChangeInfo? in
            guard let id, let found = inode(id), found.type == .directory else { return nil }
            return ChangeInfo(id, before: found.changeID, after: found.changeID)
        }
    }

    /// Completes the result of `directories(changedBy:)` once the operation has been applied.
    package func completing(_ changes: [ChangeInfo]) -> [ChangeInfo] {
        changes.map { ChangeInfo($0.directory, before: $0.before, after: inode($0.directory)?.changeID ?? $0.after) }
    }
}
