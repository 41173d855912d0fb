import FileAPI
import FileServer
import Namespace
import Primitives

// Files that are open for reading while their session moves to another version, of sessions that keep numbers: mounts. A
// kernel has one size and one set of pages for a number. So a file that the new version holds unchanged goes on under its
// number, and its readers see what this session writes to it; one that has changed gets a fresh number for what it
// is now, and its old number, with the readers, keeps the old snapshot until the last of them is closed.
//
// A file that has only grown counts as unchanged if the mount follows appends, unless it is also open for writing: a program that has
// read the old end of the file would write over the new bytes.

extension VolumeSession {
    /// What an old number stands for.
    struct Retired {
        let tree: NamespaceTree
        let inode: InodeID
    }

    /// Called once `staged` is on the new version; `before` is the tree that was read until then.
    mutating func keepReaders(before: NamespaceTree) {
        openFiles.didMove(to: staged.tree, base: base)
        guard numbers != nil else { return }
        carryOrphans(from: before)
        let written = Set(handles.compactMap { $0.value.isWritable ? $0.value.inode : nil })
        for id in handles.keys {
            guard let handle = handles[id], !handle.isWritable, !handle.isRetired, let inode = handle.inode, let shown = handle.shown else {
                continue
            }
            let current = numbers!.now(shown)
            // Whoever asks for attributes and bytes apart must not get new ones of the one and old ones of the other.
            if journal != nil {
                _ = handles.update(id) { $0.inode = current }
                continue
            }
            let mayGrow = earlier.followsAppends && !written.contains(current)
            if retired[shown] == nil,
                mayGrow ? before.holdsPrefix(inode, of: current, in: staged.tree) : before.holdsSame(inode, as: current, in: staged.tree)
            {
                _ = handles.update(id) { $0.inode = current }
                continue
            }
            _ = handles.update(id) {
                $0.pinned = before
                $0.isRetired = true
            }
            guard retired[shown] == nil else { continue }
            retired[shown] = Retired(tree: before, inode: inode)
            numbers!.retire(shown)
        }
    }

    /// Old numbers whose last reader is gone are forgotten.
    mutating func forgetRetired() {
        guard !retired.isEmpty else { return }
        let used = Set(handles.compactMap { $0.value.isRetired ? $0.value.shown : nil })
        for number in retired.keys where !used.contains(number) { _ = retired.remove(number) }
    }

    /// Whether the number belongs to an earlier version of a file, with or without readers.
    func isRetired(_ number: InodeID) -> Bool { retired.contains(number) || numbers?.isSuperseded(number) == true }

    /// An operation on an object that lives on in the past only: its attributes are told, anything else is stale. Nil
    /// where it is about none of these.
    func answerOfThePast(_ operation: FileOperation) throws(Interrupt) -> FileValue? {
        for path in operation.paths where isRetired(path.base) {
            if case .stat = operation, path.components.isEmpty, let past = retired[path.base],
                var attributes = try? past.tree.file(past.inode)
            {
                attributes.inode = path.base
                return .attributes(attributes)
            }
            throw .refusal(.stale, operation, "it belongs to an earlier version than the session's", hint: "look up its name again")
        }
        return nil
    }
}
