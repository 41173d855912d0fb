import Primitives

// Setting access control lists, and what new entries have of their directory's (acl(5)).

extension NamespaceState {
    /// Puts what an attribute says into the tree, and into the mode where it is an access list. The caller stores the inode.
    mutating func storeXattr(
        _ name: [UInt8], _ value: [UInt8], of id: InodeID, _ inode: inout Inode, _ list: AccessControlList?, _ context: CommandContext
    ) {
        guard let list else {
            tree.records.updateValue(.bytes(value), forKey: NamespaceKey(id, .xattr, name: name))
            return
        }
        guard name == AccessControlList.accessName else {
            tree.records.updateValue(.bytes(list.xattr), forKey: NamespaceKey(id, .xattr, name: name))
            inode.hasDefaultACL = true
            return
        }
        inode.mode = inode.mode & 0o7000 | list.mode
        // As chmod: only a member of the group gives the privilege of the group.
        if !context.isPrivileged, !context.credentials.isMember(of: inode.group) { inode.mode &= ~0o2000 }
        inode.hasACL = list.mask != nil
        if inode.hasACL {
            tree.setAccessList(list, of: id)
        } else {
            tree.records.removeValue(forKey: NamespaceKey(id, .xattr, name: name))
        }
    }

    /// The list that an attribute is to hold; nil where the attribute is none of the two.
    func list(_ name: [UInt8], _ value: [UInt8], for id: InodeID, _ inode: Inode) throws(NamespaceError) -> AccessControlList? {
        let isDefault = name == AccessControlList.defaultName
        guard isDefault || name == AccessControlList.accessName else { return nil }
        guard inode.type != .symlink else {
            throw NamespaceError(
                .notSupported, object: "\(id)", cause: "a symlink has no access control list", hint: "set that of its target")
        }
        guard !isDefault || inode.isDirectory else {
            throw NamespaceError(.accessDenied, object: "\(id)", cause: "only a directory has a default access control list")
        }
        do { return try AccessControlList(xattr: value) } catch {
            throw NamespaceError(
                .invalid, object: "\(id)", cause: "no access control list: \(error.cause)", hint: "acl(5) tells what makes one")
        }
    }

    /// Forgets a list that is taken away. The owning group keeps what it had: without the list the group bits are its rights, and no
    /// longer the mask.
    func forgetList(_ name: [UInt8], of id: InodeID, _ inode: inout Inode) {
        if name == AccessControlList.defaultName { inode.hasDefaultACL = false }
        guard name == AccessControlList.accessName else { return }
        if let list = tree.accessList(of: id, inode) { inode.mode = inode.mode & ~0o070 | (list.group & (list.mask ?? 7)) << 3 }
        inode.hasACL = false
    }

    /// The mode of a new entry, and which lists it will have. A default list of the directory decides in place of the umask, and the
    /// program's mode takes away from it.
    func inherited(_ type: InodeType, _ mode: UInt32, in directory: InodeID, _ parent: Inode) -> (mode: UInt32, access: Bool, default: Bool)
    {
        guard type != .symlink, let list = tree.defaultList(of: directory, parent) else { return (NewMode.masked(mode), false, false) }
        return (NewMode.asked(mode) & (0o7000 | list.mode), list.mask != nil, type == .directory)
    }

    /// Gives a new inode the lists that it says it has.
    mutating func inheritLists(_ id: InodeID, _ inode: Inode, from directory: InodeID) {
        guard inode.hasACL || inode.hasDefaultACL, let parent = tree.inode(directory), let list = tree.defaultList(of: directory, parent)
        else { return }
        if inode.hasACL { tree.setAccessList(list, of: id) }
        if inode.hasDefaultACL {
            tree.records.updateValue(.bytes(list.xattr), forKey: NamespaceKey(id, .xattr, name: AccessControlList.defaultName))
        }
    }
}
