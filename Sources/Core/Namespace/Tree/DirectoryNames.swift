package import Primitives

/// The names of one directory at one moment. It shares the tree's pages, and keeps none of other objects alive.
package struct DirectoryNames: Sendable {
    private let records: NamespaceTree.Records

    fileprivate init(records: NamespaceTree.Records) { self.records = records }

    /// The names that differ from `earlier`, or all names; the type is nil where one was removed. Its cost follows their number.
    package func changes(since earlier: DirectoryNames?) -> [(name: [UInt8], type: InodeType?)] {
        records.differences(from: earlier?.records ?? NamespaceTree.Records(salt: records.salt)).map { difference in
            guard case .entry(_, let type)? = difference.new else { return (difference.key.name, nil) }
            return (difference.key.name, type)
        }
    }
}

extension NamespaceTree {
    package func directoryNames(_ directory: InodeID) -> DirectoryNames {
        var kept = records
        kept.removeRange(from: NamespaceKey(InodeID(0), .attributes), to: NamespaceKey(directory, .entry))
        let (next, end) = (InodeID(directory.rawValue + 1), NamespaceKey(inode: .max, kind: .max, offset: .max, name: []))
        kept.removeRange(from: NamespaceKey(next, .attributes), to: end)
        return DirectoryNames(records: kept)
    }
}
