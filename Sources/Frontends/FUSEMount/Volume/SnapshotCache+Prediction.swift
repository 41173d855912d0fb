import FileAPI
import Primitives

// The effects of changes, computed in the mount so that it can reply before the node has them. They must equal what the namespace
// does. Anything that could fail or has further rules, such as ACLs and set-id bits, is left to the node: these methods then return
// nil or false, and change nothing.

extension SnapshotCache {
    /// Directories with this many subdirectories are near the namespace's limit on links.
    private static let linkLimit: UInt32 = 60_000
    private static let setIDBits: UInt32 = 0o6000
    private static let setGroupID: UInt32 = 0o2000

    mutating func make(_ new: NewObject, at path: FilePath, inode: InodeID, time: WallTime) -> FileAttributes? {
        guard let parent = parent(ofFree: path), !parent.hasDefaultACL, new.mode & Self.setIDBits == 0 else { return nil }
        let inheritsGroup = parent.mode & Self.setGroupID != 0
        var made = FileAttributes(
            inode: inode, type: .file, mode: NewMode.masked(new.mode), links: 1, owner: new.owner,
            group: inheritsGroup ? parent.group : new.group, size: 0, accessed: time, modified: time, changed: time, changeID: 1)
        switch new.form {
        case .file: break
        case .directory:
            (made.type, made.links, made.parent) = (.directory, 2, path.base)
            if inheritsGroup { made.mode |= Self.setGroupID }
        case .symlink(let target) where (1...4_095).contains(target.count):
            (made.type, made.mode, made.size, made.allocated) = (.symlink, 0o777, UInt64(target.count), UInt64(target.count))
        case .symlink, .node: return nil
        }
        insert(made, at: path)
        attach(made, at: path, time)
        return made
    }

    mutating func link(_ existing: FilePath, at path: FilePath, time: WallTime) -> FileAttributes? {
        guard let file = attributes(at: existing), file.type != .directory, (1..<Self.linkLimit).contains(file.links),
            parent(ofFree: path) != nil
        else { return nil }
        attach(file, at: path, time)
        change(file.inode, at: time) { $0.links += 1 }
        return self[file.inode]
    }

    /// Returns the object that had the name.
    mutating func remove(_ path: FilePath, time: WallTime) -> InodeID? {
        guard path.name != nil, self[path.base] != nil, let old = attributes(at: path), old.type != .directory || old.size == 0
        else { return nil }
        unlink(old, at: path, time)
        return old.inode
    }

    /// Returns the objects that were moved or replaced. Directories are left to the node.
    mutating func rename(_ from: FilePath, to: FilePath, noReplace: Bool, time: WallTime) -> [InodeID]? {
        guard from.name != nil, self[from.base] != nil, let moved = attributes(at: from), moved.type != .directory else { return nil }
        var affected = [moved.inode]
        if parent(ofFree: to) == nil {
            guard !noReplace, to.name != nil, self[to.base] != nil, let old = attributes(at: to), old.type != .directory,
                old.inode != moved.inode
            else { return nil }
            unlink(old, at: to, time)
            affected.append(old.inode)
        }
        detach(moved, at: from, time)
        attach(moved, at: to, time)
        change(moved.inode, at: time)
        return affected
    }

    mutating func setAttributes(_ path: FilePath, _ changes: AttributeChanges, time: WallTime) -> FileAttributes? {
        guard let old = attributes(at: path), !changes.followsLinks, changes.size == nil, !old.hasACL,
            (old.mode | (changes.mode ?? 0)) & ~0o1777 == 0
        else { return nil }
        change(old.inode, at: time) { new in
            new.mode = changes.mode ?? new.mode
            new.owner = changes.owner ?? new.owner
            new.group = changes.group ?? new.group
            new.accessed = changes.accessed ?? new.accessed
            new.modified = changes.modified ?? new.modified
        }
        return self[old.inode]
    }

    /// The directory of a valid name that is known not to exist.
    private func parent(ofFree path: FilePath) -> FileAttributes? {
        guard let name = path.name, name.count <= 255, resolve(path) == .missing, let parent = self[path.base],
            parent.type == .directory, (1..<Self.linkLimit).contains(parent.links)
        else { return nil }
        return parent
    }

    private mutating func attach(_ object: FileAttributes, at path: FilePath, _ time: WallTime) {
        set(.object(object.inode), at: path)
        change(path.base, at: time) { parent in
            parent.modified = time
            parent.size += 1
            if object.type == .directory { parent.links += 1 }
        }
    }

    private mutating func detach(_ object: FileAttributes, at path: FilePath, _ time: WallTime) {
        set(.missing, at: path)
        change(path.base, at: time) { parent in
            parent.modified = time
            parent.size -= min(1, parent.size)
            if object.type == .directory { parent.links -= min(1, parent.links) }
        }
    }

    private mutating func unlink(_ object: FileAttributes, at path: FilePath, _ time: WallTime) {
        detach(object, at: path, time)
        if object.type == .directory || object.links <= 1 {
            remove(object.inode)
        } else {
            change(object.inode, at: time) { $0.links -= 1 }
        }
    }
}
