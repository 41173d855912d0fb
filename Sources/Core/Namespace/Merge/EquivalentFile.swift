package import Primitives

/// A file of the volume that has the content and extended attributes that a session saw in another one.
///
/// Hosts that write equal content replace each other's files without a conflict. This lets each of them change the survivor later,
/// although no retained version has its own file any more.
struct EquivalentFile: Hashable, Sendable {
    /// The session's file.
    var id: InodeID
    var other: InodeID
    var otherEdit: UInt64
}

extension EquivalentFile: XDRCodable {
    func encode(to writer: inout XDRWriter) {
        writer.write(id)
        writer.write(other)
        writer.write(otherEdit)
    }

    init(from reader: inout XDRReader) throws(XDRError) {
        self.init(id: try reader.value(), other: try reader.value(), otherEdit: try reader.uint64())
    }
}

extension NamespaceTree {
    /// Whether two objects other than directories have the same type and bytes. Equal bytes in different chunks count as different.
    func hasSameContent(_ id: InodeID, as other: InodeID, in tree: NamespaceTree) -> Bool {
        guard let mine = inode(id), let theirs = tree.inode(other), !mine.isDirectory else { return false }
        return mine.type == theirs.type && mine.size == theirs.size && mine.device == theirs.device
            && content(of: id, mine) == tree.content(of: other, theirs)
    }

    /// `hasSameContent` for a session's tree and a `version` of the volume, which may lack the zeros at the end of inline content.
    func isStored(_ id: InodeID, as other: InodeID, in version: NamespaceTree) -> Bool {
        hasSameContent(id, as: other, in: version)
            || inode(id)?.size == version.inode(other)?.size && holdsPrefix(id, of: other, in: version)
    }

    /// Whether a file of another tree begins with the whole content of a file here. See `FileContent.begins(with:)`.
    package func holdsPrefix(_ id: InodeID, of other: InodeID, in tree: NamespaceTree) -> Bool {
        guard let mine = inode(id), let theirs = tree.inode(other), mine.type == .file, theirs.type == .file else { return false }
        return mine.size <= theirs.size && tree.content(of: other, theirs).begins(with: content(of: id, mine))
    }

    /// The entry that has the same path as `place` has in `tree`. Symbolic links are not followed.
    func entry(atPathOf place: EntryName, in tree: NamespaceTree) -> EntryTarget? {
        tree.path(of: place).flatMap { path in
            path.split(separator: UInt8(ascii: "/")).reduce(EntryTarget(inode: .root, type: .directory) as EntryTarget?) { above, name in
                above.flatMap { entry($0.inode, Array(name)) }
            }
        }
    }
}

extension VolumeChanges {
    /// Adds what a merge by path cannot find in the volume, for each file that `latest` no longer has as the session saw it: an equivalent
    /// file, or else the content that restores it. The changes must still have the session's numbers.
    mutating func describeChangedFiles(
        base: NamespaceTree, staged: NamespaceTree, latest: NamespaceTree, isIntact: (_ id: InodeID, _ edit: UInt64) -> Bool
    ) {
        var examined: Set<UInt64> = []  // looked up only
        func equivalent(of id: InodeID) -> EquivalentFile? {
            guard examined.insert(id.rawValue).inserted else { return nil }
            for name in base.names(of: id) {
                guard let other = latest.entry(atPathOf: name, in: base)?.inode, let edit = latest.inode(other)?.editID,
                    base.isStored(id, as: other, in: latest), base.xattrs(of: id) == latest.xattrs(of: other)
                else { continue }
                return EquivalentFile(id: id, other: other, otherEdit: edit)
            }
            return nil
        }
        for (position, change) in inodes.enumerated() {
            guard let seen = change.base, !change.inode.isDirectory, !isIntact(change.id, seen.editID) else { continue }
            if let found = equivalent(of: change.id) {
                equivalents.append(found)
                continue
            }
            // touch(1) sets both times, and a write only one. Writing the bytes that it saw is an edit, which wins like any other.
            if change.inode.type == .file, change.unchanged.isSuperset(of: [.content, .accessed]), !change.unchanged.contains(.modified) {
                inodes[position].unchanged.remove(.content)
                inodes[position].content = staged.content(of: change.id, change.inode)
            }
            if base.names(of: change.id).contains(where: { latest.entry(atPathOf: $0, in: base)?.type == change.inode.type }) { continue }
            inodes[position].xattrs = staged.xattrs(of: change.id)
            if change.inode.hasContent { inodes[position].content = staged.content(of: change.id, change.inode) }
        }
        for entry in entries {
            guard let old = entry.old, old.type != .directory, !isIntact(old.inode, entry.oldEdit) else { continue }
            if let found = equivalent(of: old.inode) { equivalents.append(found) }
        }
    }
}

extension Inode {
    var hasContent: Bool { type == .file || type == .symlink }
}
