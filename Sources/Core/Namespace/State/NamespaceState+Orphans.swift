package import Primitives

// Orphans of a volume session: objects without a name, which its mount still uses. No change set includes them.

extension NamespaceState {
    /// Copies an object that is not a directory from `source`, without its names. Returns its number, which is new if `renumbers`.
    @discardableResult
    package mutating func addOrphan(_ id: InodeID, from source: NamespaceTree, renumbers: Bool = false) -> InodeID {
        precondition(isSession, "only a session has orphans without a reference")
        let number = renumbers ? allocateInode() : id
        for (key, record) in source.recordList(of: id) where key.kind != NamespaceKey.Kind.link.rawValue {
            var record = record
            if var inode = record.heldAttributes {
                (inode.links, inode.parent, inode.nameHash) = (0, InodeID(0), 0)
                record = .attributes(inode)
            }
            guard let kind = NamespaceKey.Kind(rawValue: key.kind) else { continue }
            tree.replace(NamespaceKey(number, kind, offset: key.offset, name: key.name), with: record)
        }
        return number
    }

    package mutating func dropOrphan(_ id: InodeID) { if let inode = tree.inode(id), inode.isOrphan { tree.destroy(id) } }

    /// The orphans that this session has and `base` lacks.
    package func orphans(beyond base: NamespaceTree) -> [InodeID] {
        var found: [InodeID] = []
        for difference in tree.records.differences(from: base.records) where difference.new?.heldAttributes?.isOrphan == true {
            found.append(difference.key.inodeID)
        }
        return found
    }
}

extension Inode {
    fileprivate var isOrphan: Bool { links == 0 && !isDirectory }
}
