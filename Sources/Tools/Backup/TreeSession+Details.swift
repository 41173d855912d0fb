import FileAPI
import Primitives
import Transfers

extension TreeSession {
    func details(_ attributes: FileAttributes) async throws -> Entry.Details {
        let path = FilePath(attributes.inode)
        var details = Entry.Details()
        if attributes.type == .symlink {
            details.target = try await query(.readLink(path: path)) { if case .link(let target) = $0 { target } else { nil } }
        }
        let names: [[UInt8]] = try await query(.listXattrs(path: path)) { if case .names(let names) = $0 { names } else { nil } }
        for name in names.sorted(by: { $0.lexicographicallyPrecedes($1) }) {
            let value: [UInt8] = try await query(.getXattr(path: path, name: name)) {
                if case .bytes(let value) = $0 { value } else { nil }
            }
            details.xattrs.append(Entry.Xattr(name: name, value: value))
        }
        return details
    }
}
