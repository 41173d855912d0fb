import Primitives

/// The result of merging a change set onto a volume, before it becomes a version.
struct MergeOutcome {
    var state: NamespaceState
    /// Ordered by the session's number.
    var renumbering: [VolumeCommit.Renumbering]
    /// Ordered by path.
    var conflicts: [ConflictRecord]
    /// Paths that both sides have changed without a conflict. They count only for `ifUnchanged`.
    var overlaps: [[UInt8]]
    var filesChanged: UInt64
    var bytesAdded: UInt64
    var renames: [DirectoryRename] = []
}

extension NamespaceState {
    /// Merges `changes` onto the live tree, by the rules of their form and their commit's `flags`. `renames` must be those that have led
    /// to that tree.
    func merging(_ changes: VolumeChanges, _ stamp: Stamp, renames: RenameLog = RenameLog(), flags: CommitInfo.Flags = [])
        throws(NamespaceError) -> MergeOutcome
    {
        if changes.form == .byPath {
            var merge = try PathMerge(state: self, changes: changes, renames: renames, flags: flags, stamp: stamp)
            return try merge.run()
        }
        var merge = try InodeMerge(state: self, changes: changes, stamp: stamp)
        return try merge.run()
    }
}

extension [ConflictRecord] {
    mutating func sortByPath() {
        sort { a, b in a.path == b.path ? a.reason.rawValue < b.reason.rawValue : a.path.lexicographicallyPrecedes(b.path) }
    }
}

extension NamespaceTree {
    /// Stores an inode without a name, with the attributes of `source`.
    mutating func store(_ source: Inode, as id: InodeID, content: FileContent?, xattrs: [Xattr], _ stamp: Stamp) {
        var inode = Inode(type: source.type, mode: source.mode, owner: source.owner, group: source.group, stamp: stamp)
        inode.device = source.device
        inode.accessed = source.accessed
        inode.modified = source.modified
        inode.born = source.born
        inode.verifier = source.verifier
        if let content {
            setContent(content, of: id, &inode)
            if source.type == .symlink { inode.size = UInt64(content.inline.count) }
        }
        if !xattrs.isEmpty { replaceXattrs(xattrs, of: id, &inode) }
        set(inode, for: id)
    }
}
