import FileAPI
import FileServer
import Namespace
import Primitives

/// The request that follows a change in its compound, and returns the change attributes of the directories before and after it.
enum DirectoryChangeQuery {
    /// The leader answers it for any inode.
    static var request: FileRequest { .getXattr(.root, name: ReservedXattr.changeInfo) }

    /// Whether a compound that ends with `request` can change a directory.
    static func applies(to request: FileRequest?) -> Bool {
        guard let request else { return false }
        switch request {
        case .create, .replace, .makeDirectory, .make, .makeNode, .symlink, .link, .remove, .rename, .exchange, .setAttributes, .setXattr,
            .removeXattr:
            return true
        default: return false
        }
    }

    /// Empty if the change has left all directories alone, or if the leader has answered a resent change from its records.
    static func changes(in result: FileResult) -> [DirectoryChange] {
        guard case .bytes(let bytes) = result else { return [] }
        var reader = XDRReader(bytes)
        let changes: [ChangeInfo] = (try? reader.array(limit: Compound.maximumRequests)) ?? []
        return changes.map { DirectoryChange(directory: $0.directory, before: $0.before, after: $0.after) }
    }
}
