package import Primitives

extension VolumeChanges {
    /// What turned `base` (the tree of version `version`) into `staged`. Costs what changed, and the
    /// whole content of each file whose content changed.
    package static func between(base: NamespaceTree, staged: NamespaceTree, version: VersionID) -> VolumeChanges {
        between(base: base, staged: staged, version: version, form: .byPath) { !$0.isProvisional }
    }

    /// `isPublished` says which directories the volume has, or is about to have under another number. Only the replay of an
    /// old log entry passes a `form` other than `byPath`.
    static func between(
        base: NamespaceTree, staged: NamespaceTree, version: VersionID, form: Form, isPublished: (InodeID) -> Bool
    ) -> VolumeChanges {
        var builder = ChangeBuilder(base: base, staged: staged, separates: form.separates)
        for difference in staged.records.differences(from: base.records) { builder.take(difference) }
        builder.finishInode()
        var changes = VolumeChanges(base: version, entries: builder.entries, inodes: builder.inodes)
        changes.form = form
        // A merge by path must also find the directories whose attributes have changed, and those in which renamed ones were created.
        var others: [InodeID] = []
        for change in builder.inodes where form == .byPath && change.inode.isDirectory {
            if change.base != nil {
                others.append(change.id)
            } else if let origin = staged.origin(of: change.id, since: base) {
                changes.origins.append(origin)
                others.append(origin.ancestor)
            }
        }
        changes.directories = builder.hints(isPublished, including: others)
        if form.isIncremental { changes.times = builder.times }
        return changes
    }

    /// A deliberate fault for the checkers: files whose attributes alone have changed count as rewritten.
    package mutating func includeUnchangedContent(of staged: NamespaceTree) {
        for (index, change) in inodes.enumerated() where change.inode.type == .file && change.unchanged.contains(.content) {
            inodes[index].content = staged.content(of: change.id, change.inode)
            inodes[index].unchanged.remove(.content)
        }
    }
}

/// Collects the differences of two trees, inode by inode, as their keys come.
private struct ChangeBuilder {
    let base: NamespaceTree
    let staged: NamespaceTree
    let separates: Bool
    var entries: [EntryChange] = []
    var inodes: [InodeChange] = []
    var times: [SessionTimes] = []
    /// The inode whose records are coming, and what of it differs.
    private var current: InodeID?
    private var before: Inode?
    private var after: Inode?
    private var contentDiffers = false
    private var xattrsDiffer = false

    init(base: NamespaceTree, staged: NamespaceTree, separates: Bool) {
        self.separates = separates
        self.base = base
        self.staged = staged
    }

    mutating func take(_ difference: NamespaceTree.Records.Difference) {
        if current != difference.key.inodeID {
            finishInode()
            current = difference.key.inodeID
        }
        guard let kind = NamespaceKey.Kind(rawValue: difference.key.kind) else { return }
        switch kind {
        case .attributes: (before, after) = (difference.old?.heldAttributes, difference.new?.heldAttributes)
        case .inline, .extent: contentDiffers = true
        case .xattr: xattrsDiffer = true
        case .link: break
        case .entry:
            let old = difference.old.flatMap(EntryTarget.init(record:))
            let name = EntryName(directory: difference.key.inodeID, name: difference.key.name)
            entries.append(
                EntryChange(
                    name: name, old: old, oldEdit: old.flatMap { base.inode($0.inode)?.editID } ?? 0,
                    new: difference.new.flatMap(EntryTarget.init(record:))))
        }
    }

    mutating func finishInode() {
        defer {
            (before, after) = (nil, nil)
            contentDiffers = false
            xattrsDiffer = false
        }
        guard let id = current, let inode = after else { return }
        if let before, before.changed != inode.changed, inode.links > 0 {
            times.append(SessionTimes(id: id, baseChanged: before.changed, changed: inode.changed, modified: inode.modified))
        }
        if inode.isDirectory {
            // What is in a directory is told by entries.
            guard before?.editID != inode.editID, id == .root || inode.parent.rawValue != 0 else { return }
        } else if inode.links == 0 {
            return
        }
        let isNew = before == nil
        let holdsContent = inode.type == .file || inode.type == .symlink
        inodes.append(
            InodeChange(
                id: id, inode: inode, base: before.map { .init(editID: $0.editID, links: $0.links) },
                names: inode.isDirectory ? [] : staged.names(of: id),
                content: holdsContent && (isNew || contentDiffers || before?.size != inode.size) ? staged.content(of: id, inode) : nil,
                xattrs: isNew || xattrsDiffer ? staged.xattrs(of: id) : nil))
        if separates, let before { inodes[inodes.count - 1].unchanged = aspects(of: inode, equalTo: before) }
    }

    private func aspects(of inode: Inode, equalTo before: Inode) -> InodeChange.Aspects {
        var equal: InodeChange.Aspects = []
        if inode.isDirectory || !contentDiffers && inode.size == before.size { equal.insert(.content) }
        if !xattrsDiffer { equal.insert(.xattrs) }
        if inode.mode == before.mode { equal.insert(.mode) }
        if inode.owner == before.owner { equal.insert(.owner) }
        if inode.group == before.group { equal.insert(.group) }
        if inode.accessed == before.accessed { equal.insert(.accessed) }
        if inode.modified == before.modified { equal.insert(.modified) }
        return equal
    }

    /// The directories of the base in which names changed or changed files lie, and all above them.
    func hints(_ isPublished: (InodeID) -> Bool, including others: [InodeID]) -> [DirectoryHint] {
        var wanted = others
        for entry in entries { wanted.append(entry.name.directory) }
        for inode in inodes { for name in inode.names { wanted.append(name.directory) } }
        var found: [UInt64: DirectoryHint] = [:]
        var ids: [InodeID] = []
        for start in wanted {
            var id = start
            while found[id.rawValue] == nil, let inode = staged.inode(id), inode.isDirectory {
                let name = id == .root ? EntryName(directory: .root, name: []) : staged.names(of: id).first
                guard let name else { break }
                found[id.rawValue] = DirectoryHint(id: id, inode: inode, name: name)
                ids.append(id)
                id = name.directory
            }
        }
        return ids.sorted().compactMap { isPublished($0) ? found[$0.rawValue] : nil }
    }
}

extension NamespaceRecord {
    /// The attributes, if this record holds any.
    var heldAttributes: Inode? {
        guard case .attributes(let inode) = self else { return nil }
        return inode
    }
}

extension EntryTarget {
    init?(record: NamespaceRecord) {
        guard case .entry(let inode, let type) = record else { return nil }
        self.init(inode: inode, type: type)
    }
}
