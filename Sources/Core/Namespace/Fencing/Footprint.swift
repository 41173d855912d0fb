import Primitives

/// The part of a volume that a change set touches.
///
/// Its unit is the directory, because a program's files belong together: a database's log fits only the data files beside it, also
/// those that the change set does not write.
struct Footprint {
    /// The volume's directories in which a name or a file changes, without repetition.
    private(set) var directories: [InodeID] = []
    // The sets hold raw inode numbers, and are for looking up only.
    private var directorySet: Set<UInt64> = []
    private var objects: Set<UInt64> = []
    /// Directories that are moved or removed, which affects everything below them.
    private var subtrees: Set<UInt64> = []
    private var ancestors: Set<UInt64> = []

    init(_ changes: VolumeChanges) {
        for entry in changes.entries {
            add(directory: entry.name.directory)
            guard let old = entry.old else { continue }
            objects.insert(old.inode.rawValue)
            if old.type == .directory { subtrees.insert(old.inode.rawValue) }
        }
        for change in changes.inodes {
            objects.insert(change.id.rawValue)
            if change.inode.isDirectory { add(directory: change.id) }
            for name in change.names { add(directory: name.directory) }
        }
        for hint in changes.directories { ancestors.insert(hint.id.rawValue) }
    }

    private mutating func add(directory: InodeID) {
        if !directory.isProvisional, directorySet.insert(directory.rawValue).inserted { directories.append(directory) }
    }

    /// Whether one of the directories, or a file in one, differs between the trees. It costs what differs.
    func hasChanged(from old: NamespaceTree, to new: NamespaceTree) -> Bool {
        var last: InodeID?
        for difference in new.records.differences(from: old.records) {
            let id = difference.key.inodeID
            guard id != last else { continue }
            last = id
            if ancestors.contains(id.rawValue), old.names(of: id) != new.names(of: id) { return true }
            if includes(id, in: new) { return true }
        }
        return false
    }

    /// An object that has left a directory needs no check, because that has changed the directory.
    private func includes(_ id: InodeID, in tree: NamespaceTree) -> Bool {
        if directorySet.contains(id.rawValue) || objects.contains(id.rawValue) { return true }
        guard let inode = tree.inode(id) else { return false }
        return tree.names(of: id).contains { name in
            if !inode.isDirectory, directorySet.contains(name.directory.rawValue) { return true }
            return !subtrees.isEmpty && tree.lineage(of: name.directory).contains { subtrees.contains($0.rawValue) }
        }
    }
}

extension NamespaceTree {
    /// A directory and all above it, up to the root. Empty if the tree does not have it.
    func lineage(of directory: InodeID) -> [InodeID] {
        var (found, id) = ([InodeID](), directory)
        while found.count <= NamespaceLimits.depth, let inode = inode(id) {
            found.append(id)
            guard id != .root else { break }
            id = inode.parent
        }
        return found
    }
}
