import Primitives

/// What a session has done below each of its directories, and when. That decides whether its changes follow another commit's rename.
struct DirectoryActivity {
    private let index: ChangeIndex
    private let map: DirectoryMap
    // By raw inode number, for looking up only.
    private var disturbed: Set<UInt64> = []
    private var times: [UInt64: WallTime] = [:]

    /// It uses only the session's own places in `map`.
    init(_ index: ChangeIndex, map: DirectoryMap) {
        (self.index, self.map) = (index, map)
        for entry in index.changes.entries { examine(entry) }
        for change in index.changes.inodes where !change.id.isProvisional && change.isEdit { examine(change) }
    }

    /// Whether the session has removed the directory or something below it, or has moved directories there.
    func isDisturbed(_ directory: InodeID) -> Bool { disturbed.contains(directory.rawValue) }

    /// Whether the session made its changes below the directory before that time.
    ///
    /// A new object counts from its creation, and an append does not count. A rank's last write comes just before its barrier, so the
    /// smallest skew of the clocks would put it after the rename.
    func precedes(_ time: WallTime, in directory: InodeID) -> Bool { times[directory.rawValue].map { $0 < time } ?? true }
    func hasOnlyAppended(in directory: InodeID) -> Bool { times[directory.rawValue] == nil }

    private mutating func examine(_ entry: EntryChange) {
        let directory = entry.name.directory
        if let old = entry.old, old.type == .directory || entry.new == nil {
            let staysHere = index.isNamed(old.inode) && index.change(of: old.inode)?.names.contains { $0.directory == directory } == true
            if entry.new != nil || !staysHere { disturb(old.type == .directory ? old.inode : directory) }
        }
        guard let new = entry.new else { return }
        if new.type == .directory, !new.inode.isProvisional || map.origin(of: new.inode) != nil { return disturb(directory) }
        guard let inode = index.change(of: new.inode)?.inode else { return }
        record(new.inode.isProvisional ? inode.born : inode.changed, in: inode.isDirectory ? new.inode : directory)
    }

    private mutating func examine(_ change: InodeChange) {
        guard !change.inode.isDirectory else {
            if !change.unchanged.isSuperset(of: [.xattrs, .mode, .owner, .group]) { record(change.inode.changed, in: change.id) }
            return
        }
        if let (tree, old) = index.original(of: change), old.size < change.inode.size,
            index.wholeContent(of: change)?.begins(with: tree.content(of: change.id, old)) == true
        {
            return
        }
        for name in change.names { record(change.inode.changed, in: name.directory) }
    }

    // Both include the directories above it.

    private mutating func disturb(_ directory: InodeID) {
        var next: InodeID? = directory
        while let id = next, disturbed.insert(id.rawValue).inserted { next = parent(of: id) }
    }

    private mutating func record(_ time: WallTime, in directory: InodeID) {
        var next: InodeID? = directory
        while let id = next, precedes(time, in: id) {
            times[id.rawValue] = time
            next = parent(of: id)
        }
    }

    private func parent(of directory: InodeID) -> InodeID? { (map.basePlace(of: directory) ?? map.stagedPlace(of: directory))?.directory }
}
