package import Primitives

/// Permission bits as POSIX reads them.
package enum Access: UInt32, Sendable, Hashable {
    case read = 4
    case write = 2
    case execute = 1
}

extension NamespaceTree {
    /// Whether the mode, and the access control list where there is one, let them. Root may do everything, but execute a file only
    /// where somebody may.
    ///
    /// The list is looked at last: the inode says whether there is one, the owner's rights are the mode's, and what neither the
    /// group bits, which are the list's mask, nor those of others grant, no entry does.
    package func allows(_ access: Access, on id: InodeID, _ inode: Inode, _ credentials: Credentials) -> Bool {
        if credentials.isRoot { return access != .execute || inode.isDirectory || inode.mode & 0o111 != 0 }
        if credentials.user == inode.owner { return inode.mode >> 6 & access.rawValue != 0 }
        guard (inode.mode | inode.mode >> 3) & access.rawValue != 0 else { return false }
        if let list = accessList(of: id, inode) {
            return list.grants(access.rawValue, to: credentials.user, owning: inode.group) { credentials.isMember(of: $0) }
        }
        return inode.mode >> (credentials.isMember(of: inode.group) ? 3 : 0) & access.rawValue != 0
    }

    /// Refuses what `allows` does not; `object` where it is to be told by another name than its number.
    func require(
        _ access: Access, on id: InodeID, _ inode: Inode, _ credentials: Credentials, object: @autoclosure () -> String? = nil
    ) throws(NamespaceError) {
        guard allows(access, on: id, inode, credentials) else {
            let list = inode.hasACL ? " and its access control list give" : " gives"
            throw NamespaceError(
                .accessDenied, object: object() ?? "\(id)",
                cause:
                    "mode \(String(inode.mode, radix: 8)) of owner \(inode.owner):\(inode.group)\(list) no \(access) access to user \(credentials.user)"
            )
        }
    }
}
