import FileAPI
import Glibc
import Primitives
import Synchronization

// Linux clears the set-group-ID bit when a user outside the file's group writes, truncates or chowns the file, or sets its ACL
// (`setattr_should_drop_sgid` in fs/attr.c). FUSE passes that on only for group-executable files, and the session may be root's, for whom
// the file system keeps the bit. So the mount clears it. A write arrives here as a SETATTR that changes nothing.

extension MountedFiles {
    /// `isExempt` gets the file's group; it is true for root and for members.
    func dropSetGroupID(_ number: UInt64, unless isExempt: (UInt32) -> Bool) async throws(FileFailure) {
        guard let known = state.withLock({ $0.nodes[number]?.attributes }), known.mode & 0o2000 != 0, !isExempt(known.group) else { return }
        let mode = try await status(number).mode
        if mode & 0o2000 != 0 { _ = try await change(number, AttributeChanges(mode: mode & ~0o2000)) }
    }

    /// Whether these changes are those of a write, truncate or chown of a regular file. With a mode, the kernel has decided already.
    func dropsPrivileges(_ changes: AttributeChanges, of number: UInt64) -> Bool {
        guard changes.mode == nil, state.withLock({ $0.nodes[number]?.type }) == .file else { return false }
        return changes.size != nil || changes.modified == nil && changes.accessed == nil
    }
}
