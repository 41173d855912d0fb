import FileAPI
import Primitives
import Transfers

extension TreeSession {
    func details(_ attributes: FileAttributes) async throws -> Entry.Details {
        let path = FilePath(attributes.inode)
        var details = Entry.Details()
        if attributes.type == .symlink { details.target = try await readLink(path) }
        for name in try await xattrNames(of: path).sorted(by: { $0.lexicographicallyPrecedes($1) }) {
            details.xattrs.append(Entry.Xattr(name: name, value: try await xattr(name, of: path)))
        }
        return details
    }
}
