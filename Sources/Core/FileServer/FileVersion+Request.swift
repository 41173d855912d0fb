package import FileAPI
import Primitives

extension FileVersion {
    // A compound carries the expected version as a request for an extended attribute with a reserved name.

    private static let prefix = Array("atoll.if_change.".utf8)

    /// The request that goes first in a compound whose change must find the file in this version.
    package var request: FileRequest { .getXattr(inode, name: Self.prefix + Array(String(changeID).utf8)) }

    /// The version that a compound expects. Nil if the compound is unconditional.
    package init?(expectedBy requests: [FileRequest]) {
        guard case .getXattr(let inode, let name)? = requests.first, requests.last?.mayBeConditional == true,
            name.starts(with: Self.prefix),
            let changeID = UInt64(String(decoding: name.dropFirst(Self.prefix.count), as: UTF8.self))
        else { return nil }
        self.init(inode: inode, changeID: changeID)
    }
}

extension FileRequest {
    /// Whether the request can be made conditional on a `FileVersion`.
    package var mayBeConditional: Bool {
        switch self {
        case .replace, .remove, .rename: true
        default: false
        }
    }
}
