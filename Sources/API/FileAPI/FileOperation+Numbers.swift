package import Primitives

// An operation, and what it gave, with other numbers of objects: for sessions that keep theirs.

extension FileValue {
    /// The same with the numbers of objects mapped.
    package func renumbered(_ number: (InodeID) -> InodeID) -> FileValue {
        mapAttributes { attributes in
            var told = attributes
            told.inode = number(attributes.inode)
            if attributes.parent.rawValue != 0 { told.parent = number(attributes.parent) }
            return told
        }
    }

    /// The same with all that is told of objects mapped.
    package func mapAttributes(_ told: (FileAttributes) -> FileAttributes) -> FileValue {
        switch self {
        case .attributes(let attributes): return .attributes(told(attributes))
        case .opened(let handle, let attributes): return .opened(handle, told(attributes))
        case .entries(let entries, let next):
            return .entries(
                entries.map { FileEntry(name: $0.name, attributes: told($0.attributes), cookie: $0.cookie) }, nextCookie: next)
        case .found(var name):
            name.directory = told(name.directory)
            name.object = name.object.map(told)
            return .found(name)
        case .checked(let value, let attributes): return .checked(value.mapAttributes(told), attributes.map(told))
        default: return self
        }
    }
}
