package import FileAPI
package import Primitives

/// The names of a directory at one moment.
package protocol DirectoryState: Sendable {
    /// The names that differ from an earlier state of the same directory, or all names. The type is nil where a name was removed.
    func changes(since earlier: (any DirectoryState)?) -> [(name: [UInt8], type: FileType?)]
}

/// Lets a front end keep an index of a large directory current, at the cost of what changes.
package protocol DirectoryService: Sendable {
    /// From this node's replica: a volume's `version`, or the live tree of a network file system if `version` is nil. Nil unless the
    /// replica has the directory at least as new as `directory` describes it.
    func state(of directory: FileAttributes, in filesystem: FilesystemID, at version: VersionID?) async -> (any DirectoryState)?
}
