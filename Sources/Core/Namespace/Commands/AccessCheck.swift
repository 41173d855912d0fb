package import Primitives

extension NamespaceTree {
    /// Whether the mode, and the access control list if there is one, grant the access.
    package func allows(_ access: Access, on id: InodeID, _ inode: Inode, _ credentials: Credentials) -> Bool {
        access.isGranted(
            to: credentials.user, mode: inode.mode, owner: inode.owner, group: inode.group, isDirectory: inode.isDirectory,
            isMember: { credentials.isMember(of: $0) }, list: { accessList(of: id, inode) })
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
