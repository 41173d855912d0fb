package import Primitives

/// Copies of files that lost their last name, for those who still have them open. Not part of the replicated state.
package struct RemovedFiles: Sendable {
    /// Holds files only: no directories and no names.
    package private(set) var tree = NamespaceTree(salt: 0)

    package init() {}

    /// Copies a file from the last tree that had it.
    package mutating func keep(_ id: InodeID, from source: NamespaceTree) {
        guard var inode = source.inode(id), inode.type == .file else { return }
        // The content of an earlier copy is not counted in `inode`.
        if tree.inode(id) != nil { drop(id) }
        let content = source.content(of: id, inode)
        (inode.links, inode.parent, inode.nameHash, inode.allocated) = (0, InodeID(0), 0, 0)
        tree.setContent(content, of: id, &inode)
        tree.set(inode, for: id)
    }

    package mutating func drop(_ id: InodeID) { tree.destroy(id) }
}

extension NamespaceState {
    /// The inodes that `earlier`, a previous state of the same file system, has and this one lacks.
    package func inodesRemoved(since earlier: InodeCensus) -> [InodeID] {
        guard tree.statistics.inodes < earlier.tree.statistics.inodes + (nextInode - earlier.nextInode) else { return [] }
        var removed: [InodeID] = []
        for difference in tree.records.differences(from: earlier.tree.records) {
            if case .attributes? = difference.old, difference.new == nil { removed.append(difference.key.inodeID) }
        }
        return removed
    }

    package var census: InodeCensus { InodeCensus(tree: tree, nextInode: nextInode) }
}

/// A tree, and how many inode numbers had been given out by then.
package struct InodeCensus: Sendable {
    package let tree: NamespaceTree
    let nextInode: UInt64
}
