import FileAPI
import FileServer
import Namespace
import Primitives

/// What `ReloadMode.lossless` requires of a session that has nothing staged.
enum LosslessReload {
    /// `target` is the state that the session would move to.
    static func check(_ volume: VolumeSession, target: NamespaceState, newest: NamespaceState) throws(Interrupt) {
        let operation = FileOperation.reload(.lossless, discard: false)
        // Only a user may decide that the session's programs go on without those changes.
        guard !newest.history.isSetAside(volume.version) else {
            throw .refusal(.busy, operation, "this session's changes have been set aside", hint: "reload in another mode")
        }
        guard target.version > volume.origin.version else {
            throw .refusal(.conflict, operation, "this region has no newer version that is complete", hint: "try again later")
        }
        guard let file = changedWriter(of: volume, in: target.tree) else { return }
        let name = volume.staged.tree.path(of: file).map { String(decoding: $0, as: UTF8.self) } ?? "a file"
        throw .refusal(.busy, operation, "\(name) is open for writing, and another client has changed it", hint: "close it")
    }

    /// A file that is open for writing, and that `tree` lacks or has with other content. Orphans move with the session.
    private static func changedWriter(of volume: VolumeSession, in tree: NamespaceTree) -> InodeID? {
        var written: [InodeID] = []
        for (_, handle) in volume.handles where handle.isWritable {
            if let inode = handle.inode { written.append(inode) }
        }
        guard !written.isEmpty else { return nil }
        var orphans: Set<InodeID> = []
        for (_, orphan) in volume.orphans { orphans.insert(orphan) }
        let (staged, renumbering) = (volume.staged.tree, volume.published.renumbering(into: tree))
        for old in written where !orphans.contains(old) {
            guard let before = staged.inode(old) else { continue }
            let new = renumbering.first(where: { $0.provisional == old })?.real ?? old
            guard let after = tree.inode(new) else { return old }
            let isUntouched = old == new && before.editID == after.editID && before.changed == after.changed && before.size == after.size
            if !isUntouched, !staged.holdsSame(old, as: new, in: tree) { return old }
        }
        return nil
    }
}
