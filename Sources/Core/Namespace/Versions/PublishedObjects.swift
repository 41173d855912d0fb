package import Primitives

/// Lets a volume session publish again and again without leaving its snapshot.
///
/// The session's tree keeps its own inode numbers and edit counters after a commit, while the volume has assigned others. This table
/// maps the former to the latter, so that the next change set refers to what the volume holds. It has one row for each object that
/// the session has published and still has, and is dropped at the next reload.
package struct PublishedObjects: Sendable {
    private struct Object: Sendable {
        var id: InodeID
        /// The volume's `editID` for the state that the session published last.
        var edit: UInt64
    }

    /// By the session's raw inode number.
    private var objects: [UInt64: Object] = [:]
    /// Raw volume numbers of the directories in `objects`. For looking up only.
    private var directories: Set<UInt64> = []

    package init() {}

    package var isEmpty: Bool { objects.isEmpty }

    /// The objects that the volume knows by another number.
    package var renumbering: [VolumeCommit.Renumbering] {
        objects.sorted(by: { $0.key < $1.key }).compactMap { raw, object in
            object.id.rawValue == raw ? nil : VolumeCommit.Renumbering(provisional: InodeID(raw), real: object.id)
        }
    }

    private func volumeID(_ id: InodeID) -> InodeID { objects[id.rawValue]?.id ?? id }

    /// Whether the session's tree already has that directory of the volume, under either number.
    private func sees(_ directory: InodeID, in tree: NamespaceTree) -> Bool {
        directories.contains(directory.rawValue) || tree.inode(directory) != nil
    }

    /// The change set from `base` to `staged`, in the volume's numbers. `version` is the last one that the session published or loaded;
    /// `latest` is the newest tree that this node has.
    package func changes(base: NamespaceTree, staged: NamespaceTree, version: VersionID, latest: NamespaceTree) -> VolumeChanges {
        var changes = VolumeChanges.between(base: base, staged: staged, version: version) {
            !$0.isProvisional || objects[$0.rawValue] != nil
        }
        // The merge restores a file that others have deleted from `version`, which may lack it too: send its content along.
        for index in changes.inodes.indices {
            let change = changes.inodes[index]
            guard change.base != nil, latest.inode(volumeID(change.id)) == nil else { continue }
            changes.inodes[index].xattrs = staged.xattrs(of: change.id)
            if change.inode.type == .file || change.inode.type == .symlink {
                changes.inodes[index].content = staged.content(of: change.id, change.inode)
            }
        }
        // Likewise a renamed directory, which is otherwise described by its entry alone.
        let described = Set(changes.inodes.map(\.id))
        for entry in changes.entries {
            guard let id = entry.new?.inode, !described.contains(id), let inode = staged.inode(id), inode.isDirectory,
                latest.inode(locate(id, base: base, latest: latest)) == nil
            else { continue }
            let unedited = InodeChange.Fingerprint(editID: inode.editID, links: inode.links)
            changes.inodes.append(InodeChange(id: id, inode: inode, base: unedited, names: [], content: nil, xattrs: staged.xattrs(of: id)))
        }
        changes.renumber(id: { locate($0, base: base, latest: latest) }, edit: { objects[$0.rawValue]?.edit ?? $1 })
        return changes
    }

    /// The volume's number of an object. A directory that others have deleted and created again is found by its path, because the
    /// session's earlier commits put its files there.
    private func locate(_ id: InodeID, base: NamespaceTree, latest: NamespaceTree) -> InodeID {
        var names: [[UInt8]] = []
        var ancestor = id
        while latest.inode(volumeID(ancestor)) == nil {
            guard base.inode(ancestor)?.isDirectory == true, let name = base.names(of: ancestor).first else { return volumeID(id) }
            names.append(name.name)
            ancestor = name.directory
        }
        var found = volumeID(ancestor)
        for name in names.reversed() {
            guard let entry = latest.entry(found, name), entry.type == .directory, !sees(entry.inode, in: base) else { return volumeID(id) }
            found = entry.inode
        }
        return found
    }

    /// Records that the difference from `base` to `published` became `commit`, whose tree is `result`.
    ///
    /// Returns false, and records nothing, if the commit merged two directories that the session sees apart. No mapping describes
    /// that; the session has to move to the committed version.
    package mutating func record(_ commit: VolumeCommit, base: NamespaceTree, published: NamespaceTree, result: NamespaceTree) -> Bool {
        let changes = VolumeChanges.between(base: base, staged: published, version: commit.version)
        let removed = changes.entries.compactMap { $0.old?.inode }.filter { published.inode($0) == nil }
        let freed = Set(removed.map { volumeID($0).rawValue })
        var taken: Set<UInt64> = []
        for entry in commit.renumbering where published.inode(entry.provisional)?.isDirectory == true {
            let isSeen = sees(entry.real, in: published) && !freed.contains(entry.real.rawValue)
            guard !isSeen, taken.insert(entry.real.rawValue).inserted else { return false }
        }
        for id in removed {
            if let object = objects.removeValue(forKey: id.rawValue) { directories.remove(object.id.rawValue) }
        }
        for entry in commit.renumbering {
            objects[entry.provisional.rawValue] = Object(id: entry.real, edit: 0)
            if taken.contains(entry.real.rawValue) { directories.insert(entry.real.rawValue) }
        }
        for change in changes.inodes {
            let id = volumeID(change.id)
            guard let inode = result.inode(id) else { continue }
            // Where another's content survived the merge, the old fingerprint stays, so that overwriting it later is a conflict.
            let isOurs =
                inode.isDirectory ? change.isEdit : inode.size == change.inode.size && inode.modified == change.inode.modified
            if isOurs { objects[change.id.rawValue] = Object(id: id, edit: inode.editID) }
        }
        return true
    }
}

extension NamespaceState {
    /// Rebuilds the tree of a session that loaded `snapshot` and then published the versions `own`, without what others committed in
    /// between. It has the volume's inode numbers. Throws if a version that this needs is no longer kept.
    package func tree(at snapshot: VersionID, adding own: [VersionID]) throws(NamespaceError) -> NamespaceTree {
        var view = session(on: try tree(at: snapshot))
        for version in own {
            let previous = VersionID(max(1, version.rawValue) - 1)
            var changes = VolumeChanges.between(base: try tree(at: previous), staged: try tree(at: version), version: previous)
            // Presented as edits of deleted files, new files are restored by the merge under their own numbers.
            for index in changes.inodes.indices where changes.inodes[index].base == nil {
                changes.inodes[index].base = .init(editID: changes.inodes[index].inode.editID &- 1, links: 0)
            }
            let changed = changes.inodes.map(\.inode) + changes.directories.map(\.inode)
            guard let newest = changed.max(by: { $0.changeID < $1.changeID }) else { continue }
            var merge = VolumeMerge(state: view, changes: changes, stamp: Stamp(time: newest.changed, change: newest.changeID))
            _ = try merge.run()
            view = merge.state
        }
        return view.tree
    }
}
