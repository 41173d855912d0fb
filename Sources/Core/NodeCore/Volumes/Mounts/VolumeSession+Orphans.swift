import FileAPI
import FileServer
import Namespace
import Primitives

// Files that a mount has removed or replaced while its kernel still knows them. They stay in the staged tree without a name, so every
// operation works on them, and a checkpoint includes them. `settledTree` leaves them out.

extension VolumeSession {
    /// Performs `MountStep.keepingOrphan`, with paths in the tree's own numbers.
    mutating func stageKeepingOrphan(_ operation: FileOperation, context: CommandContext) throws(FileFailure) {
        let before = staged.tree
        let victim = operation.paths.last.flatMap { try? before.walk($0, followLast: false) }
        try stage(try before.change(for: operation), context: context)
        guard let victim, victim.type != .directory, !staged.contains(victim.inode) else { return }
        orphans[numbers?.first(victim.inode) ?? victim.inode] = staged.addOrphan(victim.inode, from: before)
    }

    mutating func dropOrphan(_ shown: InodeID) { if let id = orphans.remove(shown) { staged.dropOrphan(id) } }

    /// Copies the orphans into the version that the session has moved to. That version may have the same file with a name, because
    /// another client has edited it. The orphan then keeps the number that the mount knows, and the named file gets a fresh one.
    mutating func carryOrphans(from before: NamespaceTree) {
        for (shown, old) in orphans {
            let isPrivate = old.isProvisional && numbers?.now(shown) == old && !staged.contains(old) && !staged.contains(old.committed)
            let new = staged.addOrphan(old, from: before, renumbers: !isPrivate)
            orphans[shown] = new
            guard !isPrivate else { continue }
            numbers?.retire(shown)
            numbers?.add([SessionNumbers.Pair(first: shown, now: new)])
            for (id, handle) in handles where handle.shown == shown && !handle.isRetired && handle.isWritable {
                if let inode = handle.inode { openFiles.close(inode) }
                openFiles.open(new, before: base)
                _ = handles.update(id) { $0.inode = new }
            }
        }
    }
}
