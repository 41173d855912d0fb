package import Primitives

extension NamespaceState {
    /// The tree of a session without what is being written: files that it made are not there, others are
    /// as in `base`, under the names that the session gave them. What a background commit publishes. A
    /// file that took the place of another one stays in, so that no name is without a file.
    package func tree(leavingOut open: [InodeID], base: NamespaceTree, time: WallTime) -> NamespaceTree {
        var copy = tree
        let stamp = Stamp(time: time, change: lastChange)
        for id in open {
            guard let inode = copy.inode(id), inode.type == .file else { continue }
            if let before = base.inode(id) {
                if before.editID != inode.editID { copy.revert(id, inode, to: before, of: base, time: time) }
                continue
            }
            let names = copy.names(of: id)
            guard names.allSatisfy({ base.entry($0.directory, $0.name) == nil }) else { continue }
            for name in names {
                // No program has taken the name away: the directory keeps its time.
                _ = copy.detach(name, stamp)
                guard var directory = copy.inode(name.directory), let kept = tree.inode(name.directory) else { continue }
                directory.modified = kept.modified
                copy.set(directory, for: name.directory)
            }
            copy.destroy(id)
        }
        return copy
    }
}

extension NamespaceTree {
    /// Content and attributes as in another tree; links and places stay.
    fileprivate mutating func revert(_ id: InodeID, _ current: Inode, to before: Inode, of base: NamespaceTree, time: WallTime) {
        var inode = current
        setContent(base.content(of: id, before), of: id, &inode)
        replaceXattrs(base.xattrs(of: id), of: id, &inode)
        inode.mode = before.mode
        inode.owner = before.owner
        inode.group = before.group
        inode.accessed = before.accessed
        inode.modified = before.modified
        inode.verifier = before.verifier
        inode.editID = before.editID
        // The session's change time belongs to the content that a later commit publishes.
        inode.changed = names(of: id) == base.names(of: id) ? before.changed : time
        set(inode, for: id)
    }
}
