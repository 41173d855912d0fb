import Console
import FileAPI

/// The directories of a local tree. Their files are listed again when they are needed, so that memory does not grow with the files.
struct LocalTree: Sendable {
    typealias Entry = (name: String, status: FileStatus)

    /// Parents come before their subdirectories.
    private(set) var directories: [PutVerb.Item] = []
    /// The size of all regular files.
    private(set) var bytes: UInt64 = 0

    /// Reads the whole tree, so that an unreadable directory or an invalid name fails before anything is stored.
    init(_ root: PutVerb.Item, _ operation: String) throws {
        var waiting = [root]
        while let directory = waiting.popLast() {
            directories.append(directory)
            for (name, status) in try Self.entries(of: directory, operation) {
                if status.isDirectory {
                    waiting.append(directory.child(name, status))
                } else if status.isFile {
                    bytes += status.size
                } else if !status.isLink {
                    let path = Terminal.escaped("\(directory.local)/\(name)")
                    Terminal.error("\(operation) \(path): skipped, it is not a file, directory or symlink")
                }
            }
        }
    }

    /// In order of name.
    static func entries(of directory: PutVerb.Item, _ operation: String) throws -> [Entry] {
        try LocalFiles.names(directory.local, operation).sorted().compactMap { name -> Entry? in
            FileStatus("\(directory.local)/\(name)", followLinks: false).map { (name, $0) }
        }
    }
}

extension PutVerb.Item {
    func child(_ name: String, _ status: FileStatus) -> PutVerb.Item {
        PutVerb.Item(local: "\(local)/\(name)", remote: remote.appending(Array(name.utf8)), status: status)
    }
}
