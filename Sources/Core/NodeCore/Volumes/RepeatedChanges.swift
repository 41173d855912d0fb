import FileAPI
import FileServer
import Namespace
import Primitives

/// Finds the changes of a replayed journal that would undo later commits: the node had published them before it stopped, and others
/// have changed those files since. Changes to directories are always repeated, because their merge removes no file.
struct RepeatedChanges {
    let staged: NamespaceTree
    /// A version that the node published from this journal.
    let published: NamespaceTree
    let latest: NamespaceTree

    /// The files that share names in the changes, such as one that replaced another. They are repeated together or not at all.
    private struct Groups {
        private var parents: [InodeID: InodeID] = [:]  // looked up only

        func root(_ id: InodeID) -> InodeID { sequence(first: id) { parents[$0] }.reduce(id) { $1 } }

        mutating func join(_ one: InodeID, _ other: InodeID) {
            let (first, second) = (root(one), root(other))
            if first != second { parents[second] = first }
        }
    }

    func remove(from changes: inout VolumeChanges) {
        var groups = Groups()
        for entry in changes.entries {
            if let old = entry.old, let new = entry.new { groups.join(old.inode, new.inode) }
        }
        var (unpublished, superseded): (Set<InodeID>, Set<InodeID>) = ([], [])  // looked up only
        for entry in changes.entries {
            guard let file = entry.old ?? entry.new else { continue }
            if !isPublished(entry) { unpublished.insert(groups.root(file.inode)) }
            if isSuperseded(entry.name) { superseded.insert(groups.root(file.inode)) }
        }
        for change in changes.inodes {
            guard !change.inode.isDirectory, let id = counterpart(of: change.id), isSame(change.id, as: id) else {
                unpublished.insert(groups.root(change.id))
                continue
            }
            if latest.inode(id) != published.inode(id) { superseded.insert(groups.root(change.id)) }
        }
        func isObsolete(_ id: InodeID) -> Bool { superseded.contains(groups.root(id)) && !unpublished.contains(groups.root(id)) }
        changes.entries.removeAll { ($0.old ?? $0.new).map { isObsolete($0.inode) } ?? false }
        changes.inodes.removeAll { isObsolete($0.id) }
        changes.patches.removeAll { isObsolete($0.id) }
        changes.times.removeAll { isObsolete($0.id) }
    }

    /// The published number of a staged object. A new one is found by its name.
    private func counterpart(of id: InodeID) -> InodeID? {
        guard id.isProvisional else { return id }
        return staged.names(of: id).first.flatMap { target(of: $0, in: published)?.inode }
    }

    private func target(of name: EntryName, in tree: NamespaceTree) -> EntryTarget? {
        counterpart(of: name.directory).flatMap { tree.entry($0, name.name) }
    }

    private func isPublished(_ entry: EntryChange) -> Bool {
        guard entry.old?.type != .directory, entry.new?.type != .directory else { return false }
        let found = target(of: entry.name, in: published)
        guard let new = entry.new else { return found == nil }
        return found != nil && found?.inode == counterpart(of: new.inode)
    }

    private func isSuperseded(_ name: EntryName) -> Bool { target(of: name, in: latest) != target(of: name, in: published) }

    private func isSame(_ id: InodeID, as other: InodeID) -> Bool {
        guard let mine = staged.inode(id), let its = published.inode(other),
            (mine.type, mine.mode, mine.owner, mine.group, mine.device) == (its.type, its.mode, its.owner, its.group, its.device),
            (mine.born, mine.modified) == (its.born, its.modified), let names = try? staged.xattrNames(of: id),
            names == (try? published.xattrNames(of: other)),
            names.allSatisfy({ (try? staged.xattr(of: id, $0)) == (try? published.xattr(of: other, $0)) })
        else { return false }
        // The target of a symbolic link never changes.
        return mine.type != .file || staged.holdsSame(id, as: other, in: published)
    }
}
