package import Primitives

/// The files that a volume session has open for writing, each with the state in which it was last opened, synced or closed.
///
/// A background commit publishes those states. A crash could have left them, and no program has written a part of them.
package struct OpenFiles: Sendable {
    private struct File: Sendable {
        var writers = 0
        /// A tree that has the file's settled state, or lacks a new file. Nil while the session moves to another version.
        var settled: NamespaceTree?
        /// Whether the file was in its settled state when the session began to move.
        var wasSettled = false
        /// The names that a new file has taken from others by a rename, each with the tree before that rename.
        var replaced: [(name: EntryName, tree: NamespaceTree)] = []
    }

    private static let replacedMax = 16
    private var files = OrderedTable<InodeID, File>()

    package init() {}

    /// For a restored session. `settled` is the result of `tree(settling:base:time:)`; the handles are opened afterwards.
    package init(_ ids: [InodeID], staged: NamespaceTree, settled: NamespaceTree) {
        for id in ids where staged.inode(id)?.type == .file {
            let names = settled.inode(id) == nil ? staged.names(of: id) : []
            let replaced = names.filter { settled.entry($0.directory, $0.name).map { $0.type != .directory } ?? false }.map {
                (name: $0, tree: settled)
            }
            files[id] = File(settled: settled, replaced: replaced)
        }
    }

    package var isEmpty: Bool { files.isEmpty }
    package var ids: [InodeID] { files.keys }

    /// `tree` is the session's tree before the open created or truncated the file.
    package mutating func open(_ id: InodeID, before tree: NamespaceTree) {
        if files.update(id, { $0.writers += 1 }) == nil { files[id] = File(writers: 1, settled: tree) }
    }

    package mutating func close(_ id: InodeID) {
        let left = files.update(id) { file -> Int in
            file.writers -= 1
            return file.writers
        }
        if let left, left <= 0 { _ = files.remove(id) }
    }

    /// The file's state in `tree` may be published.
    package mutating func settle(_ id: InodeID, in tree: NamespaceTree) {
        _ = files.update(id) { ($0.settled, $0.replaced) = (tree, []) }
    }

    /// Call before `change` is applied to `tree`. A new file that is renamed over another must not leave the name without a file.
    package mutating func willApply(_ change: NamespaceOperation, to tree: NamespaceTree) {
        guard !files.isEmpty, case .rename(let from, let to, let how) = change else { return }
        noteReplacement(of: to, by: from, in: tree)
        if how == .exchange { noteReplacement(of: from, by: to, in: tree) }
    }

    private mutating func noteReplacement(of name: EntryName, by source: EntryName, in tree: NamespaceTree) {
        guard let new = tree.entry(source.directory, source.name)?.inode else { return }
        guard isUnpublishable(new) else {
            // Its settled state may be the empty file that mktemp(1) left. As on ext4, replacing a file syncs the replacement.
            if tree.entry(name.directory, name.name) != nil { settle(new, in: tree) }
            return
        }
        var earlier: NamespaceTree?
        if let old = tree.entry(name.directory, name.name), old.type != .directory {
            earlier = isUnpublishable(old.inode) ? files[old.inode]?.replaced.last { $0.name == name }?.tree : tree
        }
        _ = files.update(new) { file in
            file.replaced = file.replaced.filter { $0.name != name }.suffix(Self.replacedMax - 1)
            if let earlier { file.replaced.append((name, earlier)) }
        }
    }

    private func isUnpublishable(_ id: InodeID) -> Bool { files.with(id) { $0.settled?.inode(id) == nil } ?? false }

    // MARK: Moving to another version

    /// `didMove` must follow, once the session has its new trees.
    package mutating func willMove(from staged: NamespaceTree, renumbering: [VolumeCommit.Renumbering]) {
        var moved = OrderedTable<InodeID, File>()
        for (id, file) in files {
            let number = renumbering.number(of: id)
            moved[number] = File(writers: file.writers, wasSettled: file.settled?.inode(id)?.editID == staged.inode(id)?.editID)
        }
        files = moved
    }

    package mutating func didMove(to staged: NamespaceTree, base: NamespaceTree) {
        for id in files.keys { _ = files.update(id) { $0.settled = $0.settled ?? ($0.wasSettled ? staged : base) } }
    }

    // MARK: Publishing

    /// The session's tree with each open file in its settled state, under the names that it has now. A new file that was never synced
    /// is absent, and a file that it has replaced by a rename keeps its name.
    package func tree(settling session: NamespaceState, base: NamespaceTree, time: WallTime) -> NamespaceTree {
        var copy = session.tree
        let stamp = Stamp(time: time, change: session.lastChange)
        var restored: [(name: EntryName, tree: NamespaceTree)] = []
        for (id, file) in files {
            guard let inode = copy.inode(id), inode.type == .file else { continue }
            let settled = file.settled ?? base
            if let before = settled.inode(id) {
                if before.editID != inode.editID { copy.revert(id, inode, to: before, of: settled, base: base, time: time) }
                continue
            }
            for name in copy.names(of: id) {
                _ = copy.detach(name, stamp)
                copy.keepModificationTime(of: name.directory, in: session.tree)
                restored += file.replaced.filter { $0.name == name }
            }
            copy.destroy(id)
        }
        for (name, earlier) in restored {
            copy.restore(name, from: earlier, stamp)
            copy.keepModificationTime(of: name.directory, in: session.tree)
        }
        return copy
    }
}

extension NamespaceTree {
    /// Gives a file the content and attributes that it has in `settled`. Its names stay.
    fileprivate mutating func revert(
        _ id: InodeID, _ current: Inode, to before: Inode, of settled: NamespaceTree, base: NamespaceTree, time: WallTime
    ) {
        var inode = current
        setContent(settled.content(of: id, before), of: id, &inode)
        replaceXattrs(settled.xattrs(of: id), of: id, &inode)
        (inode.mode, inode.owner, inode.group) = (before.mode, before.owner, before.group)
        (inode.accessed, inode.modified) = (before.accessed, before.modified)
        (inode.verifier, inode.editID) = (before.verifier, before.editID)
        // The session's change time belongs to the content that a later commit publishes.
        let names = names(of: id)
        if let published = base.inode(id), published.editID == before.editID, base.names(of: id) == names {
            (inode.changed, inode.changeID) = (published.changed, published.changeID)
        } else {
            inode.changed = settled.names(of: id) == names ? before.changed : time
        }
        set(inode, for: id)
    }

    /// Gives a free name back to the file that has it in `earlier`.
    fileprivate mutating func restore(_ name: EntryName, from earlier: NamespaceTree, _ stamp: Stamp) {
        guard let id = earlier.entry(name.directory, name.name)?.inode, let original = earlier.inode(id) else { return }
        guard inode(id) == nil else { return attach(id, at: name, stamp) }
        var inode = original
        (inode.links, inode.parent, inode.nameHash) = (0, InodeID(0), 0)
        set(inode, for: id)
        for (key, record) in earlier.recordList(of: id) where key.kind != NamespaceKey.Kind.link.rawValue && record.heldAttributes == nil {
            replace(key, with: record)
        }
        attach(id, at: name, stamp)
        if original.links == 1 { set(original, for: id) }
    }

    fileprivate mutating func keepModificationTime(of directory: InodeID, in staged: NamespaceTree) {
        guard var inode = inode(directory), let kept = staged.inode(directory) else { return }
        inode.modified = kept.modified
        set(inode, for: directory)
    }
}
