package import Primitives

// Access control lists: extended attributes in the form of Linux, so that whatever carries those carries them.
//
// Of an access list the mode holds what a mode can say: the rights of the owner, the mask (as group bits) and those of others. The
// attribute is stored with zeros there, and told with the mode's bits: so a change of the mode is one of the list, whoever makes it, a
// merge too, and trees that look the same have the same digest. The inode says whether it has lists, which saves the look-up where
// it has none.

extension NamespaceTree {
    /// The list by which access is checked; nil where the mode says all.
    package func accessList(of id: InodeID, _ inode: Inode) -> AccessControlList? {
        guard inode.hasACL, var list = storedList(AccessControlList.accessName, of: id) else { return nil }
        list.take(mode: inode.mode)
        return list
    }

    /// The list from which new entries of a directory have theirs.
    func defaultList(of id: InodeID, _ inode: Inode) -> AccessControlList? {
        inode.hasDefaultACL ? storedList(AccessControlList.defaultName, of: id) : nil
    }

    private func storedList(_ name: [UInt8], of id: InodeID) -> AccessControlList? {
        guard case .bytes(let value)? = records[NamespaceKey(id, .xattr, name: name)] else { return nil }
        return try? AccessControlList(xattr: value)
    }

    mutating func setAccessList(_ list: AccessControlList, of id: InodeID) {
        var stored = list
        stored.take(mode: 0)
        records.updateValue(.bytes(stored.xattr), forKey: NamespaceKey(id, .xattr, name: AccessControlList.accessName))
    }

    /// Stores extended attributes as they lie in a tree, beside those that the inode has.
    mutating func addXattrs(_ xattrs: [Xattr], to id: InodeID, _ inode: inout Inode) {
        for xattr in xattrs {
            records.updateValue(.bytes(xattr.value), forKey: NamespaceKey(id, .xattr, name: xattr.name))
            if xattr.name == AccessControlList.accessName { inode.hasACL = (try? AccessControlList(xattr: xattr.value)) != nil }
            if xattr.name == AccessControlList.defaultName { inode.hasDefaultACL = (try? AccessControlList(xattr: xattr.value)) != nil }
        }
    }

    /// The same in the place of those that it has.
    mutating func replaceXattrs(_ xattrs: [Xattr], of id: InodeID, _ inode: inout Inode) {
        records.removeRange(from: NamespaceKey(id, .xattr), to: NamespaceKey(id, .link))
        inode.hasACL = false
        inode.hasDefaultACL = false
        addXattrs(xattrs, to: id, &inode)
    }
}
