package import Primitives

/// The times that a session gave to an object that the volume already had.
package struct SessionTimes: Hashable, Sendable {
    package var id: InodeID
    /// The change time in the session's base. If the volume has another, the session has not seen the object's present state.
    package var baseChanged: WallTime
    package var changed: WallTime
    package var modified: WallTime
}

extension SessionTimes: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(id)
        writer.write(baseChanged)
        writer.write(changed)
        writer.write(modified)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(id: try reader.value(), baseChanged: try reader.value(), changed: try reader.value(), modified: try reader.value())
    }
}

extension VolumeChanges {
    /// The highest change counter that the session showed for an object that it changed.
    var highestChangeID: UInt64 {
        max(inodes.reduce(0) { max($0, $1.inode.changeID) }, directories.reduce(0) { max($0, $1.inode.changeID) })
    }
}

// The last two steps of a merge.
extension NamespaceTree {
    /// Directories get the modification times that the session left them, unless another commit was later. A time that only the session
    /// has set stays: tar and rsync put a time of the past on a directory that they have filled.
    mutating func keepDirectoryTimes(_ index: ChangeIndex, in directories: [InodeID], number: (InodeID) -> InodeID?) {
        for directory in directories {
            let change = index.change(of: directory)
            let staged = directory.isProvisional ? change?.inode : index.hint(of: directory)?.inode
            guard let staged, let id = number(directory), var inode = inode(id) else { continue }
            let others = index.before.inode(id).flatMap { $0.editID == change?.base?.editID ? nil : $0.modified }
            let modified = max(others ?? staged.modified, staged.modified)
            guard inode.modified != modified else { continue }
            inode.modified = modified
            set(inode, for: id)
        }
    }

    /// Objects that are exactly as the session saw them get the session's change time. All others keep the commit's, so that a program
    /// which compares change times notices the difference.
    ///
    /// `created` gives the number of a new object that was not merged with another. `isInPlace` is false for an object of the volume
    /// that did not receive the session's changes under its own number.
    mutating func keepSessionTimes(_ index: ChangeIndex, _ stamp: Stamp, created: (InodeID) -> InodeID?, isInPlace: (InodeID) -> Bool) {
        guard index.changes.form.isIncremental else { return }
        for change in index.changes.inodes where change.id.isProvisional {
            guard let id = created(change.id) else { continue }
            setTimes(of: id, changed: change.inode.changed, modified: change.inode.modified, ifLike: change.inode, stamp)
        }
        for time in index.changes.times where isInPlace(time.id) {
            guard let old = index.before.inode(time.id), old.changed == time.baseChanged else { continue }
            let change = index.change(of: time.id)
            if let base = change?.base, base.editID != old.editID { continue }
            let staged = change?.inode ?? index.hint(of: time.id)?.inode
            setTimes(of: time.id, changed: time.changed, modified: time.modified, ifLike: staged, stamp)
        }
    }

    /// A different link count or number of entries means that a conflict kept the merge from doing what the session did.
    private mutating func setTimes(of id: InodeID, changed: WallTime, modified: WallTime, ifLike staged: Inode?, _ stamp: Stamp) {
        guard var inode = inode(id) else { return }
        if let staged, staged.links != inode.links || staged.size != inode.size { return }
        inode.touch(Stamp(time: changed, change: stamp.change))
        if inode.isDirectory { inode.modified = modified }
        set(inode, for: id)
    }
}
