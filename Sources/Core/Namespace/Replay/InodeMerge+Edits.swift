import Primitives

extension InodeMerge {
    /// Step 4. The deepest first, so that a directory is looked at after what was in it.
    mutating func settleFloating() throws(NamespaceError) {
        // Detaching may have gone on in steps 2 and 3, and each inode counts once.
        let all = floating.enumerated().sorted { a, b in
            a.element.depth == b.element.depth ? a.offset < b.offset : a.element.depth > b.element.depth
        }
        for (_, float) in all {
            guard let inode = state.tree.inode(float.id), inode.parent.rawValue == 0 else { continue }
            if inode.isDirectory {
                try settle(float, inode)
            } else if inode.links == 0, let change = change(of: float.id), !change.names.isEmpty {
                // Each side took one of its names and left it the other's.
                try giveNames(change)
            } else if inode.links == 0 {
                if inode.editID != float.oldEdit { note(.deletedAfterEdit, at: path(of: float.place), losing: float.id) }
                // Where another took its name, that one counts: a replaced file is one change.
                if state.tree.entry(float.place.directory, float.place.name) == nil { filesChanged += 1 }
                state.dropIfUnused(float.id)
            }
        }
    }

    private mutating func settle(_ float: Floating, _ inode: Inode) throws(NamespaceError) {
        if inode.size == 0, mustReturn[float.id.rawValue] == nil {
            state.dropIfUnused(float.id)
            return
        }
        var place = float.place
        if state.tree.inode(resolve(place.directory)) == nil, index.hint(of: place.directory) == nil {
            place = EntryName(directory: .root, name: place.name)
        }
        place = EntryName(directory: try ensureDirectory(place.directory), name: place.name)
        if try state.tree.isAncestor(float.id, of: place.directory) { place = EntryName(directory: .root, name: place.name) }
        if state.tree.entry(place.directory, place.name) != nil { place = freeName(beside: place) }
        attach(float.id, at: place)
        if mustReturn[float.id.rawValue] == nil { note(.directoryKept, at: path(of: place)) }
    }

    /// Step 5.
    mutating func applyEdits() throws(NamespaceError) {
        displaced = []
        // Before anything comes back: the name that a file gives up here may be its.
        for change in changes.inodes where !change.id.isProvisional && restored[change.id.rawValue] == nil {
            if let inode = state.tree.inode(change.id), !inode.isDirectory { settleRenames(change) }
        }
        for change in changes.inodes where !change.id.isProvisional {
            let id = change.id
            guard let inode = state.tree.inode(id) else {
                guard change.isEdit, !change.inode.isDirectory else { continue }
                if isWritten(change) { try bringBack(change) } else { overlaps += change.names.prefix(1).map(path(of:)) }
                continue
            }
            if restored[id.rawValue] != nil { continue }
            if change.isEdit { edit(change, inode) }
        }
        try bringBackDisplaced()
    }

    /// Whether a file that another commit has removed must come back. A new time may mean that the same bytes were written again, which
    /// is worth a free name.
    private func isWritten(_ change: InodeChange) -> Bool {
        guard change.unchanged.contains(.content) else { return true }
        return !change.unchanged.contains(.modified) && change.names.allSatisfy { state.tree.entry(resolve($0.directory), $0.name) == nil }
    }

    /// What came back may have taken its name from another file that the session changed and that someone else had put there: that
    /// one gets the names back that it has in the session. Whatever is placed by now stays, so that each comes back once.
    private mutating func bringBackDisplaced() throws(NamespaceError) {
        while let id = displaced.popLast() {
            guard state.tree.inode(id) == nil, restored[id.rawValue] == nil, let change = change(of: id) else { continue }
            try bringBack(change)
        }
    }

    private mutating func edit(_ change: InodeChange, _ current: Inode) {
        var inode = current
        let lost = current.editID != change.base?.editID
        let unchanged = change.unchanged
        if lost {
            let path = state.tree.path(of: change.id) ?? []
            if unchanged.isSuperset(of: [.content, .xattrs]) {
                overlaps.append(path)
            } else {
                note(.bothEdited, at: path, losing: change.id)
            }
        }
        let patch = index.patch(of: change.id)
        let writes = !unchanged.contains(.content)
        if writes, let patch, !lost {
            state.tree.apply(patch, &inode)
            bytesAdded += inode.allocated
        } else if writes, change.inode.type == .file, let content = index.wholeContent(of: change) {
            state.tree.setContent(content, of: change.id, &inode)
            bytesAdded += content.allocated
        }
        if let xattrs = change.xattrs, !unchanged.contains(.xattrs) { state.tree.replaceXattrs(xattrs, of: change.id, &inode) }
        if !unchanged.contains(.mode) { inode.mode = change.inode.mode }
        if !unchanged.contains(.owner) { inode.owner = change.inode.owner }
        if !unchanged.contains(.group) { inode.group = change.inode.group }
        if !unchanged.contains(.accessed) { inode.accessed = change.inode.accessed }
        if writes || !unchanged.contains(.modified) {
            // Where only attributes were set on one side, the time of the other side's content stands.
            let keepsContent = lost && change.content == nil && patch == nil
            inode.modified = keepsContent ? max(inode.modified, change.inode.modified) : change.inode.modified
        }
        inode.verifier = change.inode.verifier
        inode.edit(stamp)
        state.tree.set(inode, for: change.id)
        if !inode.isDirectory { filesChanged += 1 }
    }

    /// A file with one name that both renamed keeps the name that the session gave it.
    private mutating func settleRenames(_ change: InodeChange) {
        guard change.base?.links == 1, change.names.count == 1, index.isNamed(change.id) else { return }
        if keepsLinks, before.inode(change.id)?.links ?? 1 > 1 { return }
        let kept = EntryName(directory: resolve(change.names[0].directory), name: change.names[0].name)
        let names = state.tree.names(of: change.id)
        guard names.count > 1, names.contains(kept) else { return }
        for name in names where name != kept {
            note(.renamedTwice, at: path(of: name), losing: changes.form.keepsLinks ? change.id : nil)
            _ = state.tree.detach(name, stamp)
        }
    }

    /// Someone else removed a file that the session changed: it comes back under the names it had.
    private mutating func bringBack(_ change: InodeChange) throws(NamespaceError) {
        guard restore(change.id, change.inode.type) else {
            if let name = change.names.first { note(.contentGone, at: path(of: name)) }
            return
        }
        try giveNames(change)
    }

    private mutating func giveNames(_ change: InodeChange) throws(NamespaceError) {
        for name in change.names {
            let place = EntryName(directory: try ensureDirectory(name.directory), name: name.name)
            if let current = state.tree.entry(place.directory, place.name) {
                guard current.type != .directory, placed[current.inode.rawValue] == nil else {
                    let aside = freeName(beside: place)
                    attach(change.id, at: aside)
                    note(.nameTaken, at: path(of: aside))
                    continue
                }
                // Someone else put another file there, which is a change of that path by both.
                lose(place, current, .bothEdited)
            } else {
                note(.editedAfterDelete, at: path(of: place))
            }
            attach(change.id, at: place)
        }
    }

    /// Makes an inode again that someone else has removed, without a name. What of it the session did
    /// not change comes from the base, if that is kept; false where it is not.
    mutating func restore(_ id: InodeID, _ type: InodeType) -> Bool {
        let change = change(of: id)
        guard let inode = change?.inode ?? base?.inode(id), inode.type == type else { return false }
        var content = change.flatMap { index.wholeContent(of: $0) }
        if content == nil, type == .file || type == .symlink {
            guard let base, let old = base.inode(id) else { return false }
            content = base.content(of: id, old)
        }
        let whole = change ?? InodeChange(id: id, inode: inode, base: nil, names: [], content: nil, xattrs: nil)
        materialize(id, whole, content: content, xattrs: change?.xattrs ?? base?.xattrs(of: id) ?? [])
        restored[id.rawValue] = true
        if type != .directory { filesChanged += 1 }
        return true
    }

    /// Stores an inode without a name as the session left it.
    mutating func materialize(_ id: InodeID, _ change: InodeChange, content: FileContent?, xattrs: [Xattr]) {
        state.tree.store(change.inode, as: id, content: content, xattrs: xattrs, stamp)
        made.append(id)
    }

    /// Changes that no session writes may have left something new without a name.
    mutating func sweep() throws(NamespaceError) {
        for id in made.reversed() {
            guard let inode = state.tree.inode(id), inode.parent.rawValue == 0 else { continue }
            if inode.isDirectory, inode.size > 0 {
                throw NamespaceError(.invalid, object: "\(id)", cause: "malformed changes: a new directory in itself")
            }
            state.dropIfUnused(id)
        }
    }
}
