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

extension VolumeMerge {
    /// Step 6. Objects that are exactly as the session saw them get the session's change time. All others keep the commit's, so
    /// that a program which compares change times notices the difference.
    mutating func keepSessionTimes() {
        guard changes.form.isIncremental else { return }
        for change in changes.inodes where change.id.isProvisional && merged[change.id.rawValue] == nil {
            guard let id = mapping[change.id.rawValue] else { continue }
            setTimes(of: id, changed: change.inode.changed, modified: change.inode.modified, ifLike: change.inode)
        }
        for time in changes.times where restored[time.id.rawValue] == nil {
            guard let old = before.inode(time.id), old.changed == time.baseChanged else { continue }
            let change = change(of: time.id)
            if let base = change?.base, base.editID != old.editID { continue }
            let staged = change?.inode ?? hintIndex[time.id.rawValue].map { changes.directories[$0].inode }
            setTimes(of: time.id, changed: time.changed, modified: time.modified, ifLike: staged)
        }
    }

    /// A different link count or number of entries means that a conflict kept the merge from doing what the session did.
    private mutating func setTimes(of id: InodeID, changed: WallTime, modified: WallTime, ifLike staged: Inode?) {
        guard var inode = state.tree.inode(id) else { return }
        if let staged, staged.links != inode.links || staged.size != inode.size { return }
        inode.touch(Stamp(time: changed, change: stamp.change))
        if inode.isDirectory { inode.modified = modified }
        state.tree.set(inode, for: id)
    }
}
