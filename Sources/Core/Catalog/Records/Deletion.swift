package import Primitives

/// Who moved a file system to the trash, and how long it stays there.
///
/// The proposing node puts its `limits.trash_s` into the command, so that all replicas compute the same expiry. A deleted environment may
/// be created again for other users, so its new tokens do not reach the old one's trash.
package struct Deletion: Hashable, Sendable, XDRCodable {
    package let at: WallTime
    package let by: String
    package let expires: WallTime
    /// The catalog entry that deleted it.
    package let index: UInt64

    package func encode(to writer: inout XDRWriter) {
        writer.write(at)
        writer.write(by)
        writer.write(expires)
        writer.write(index)
    }
}

extension Deletion {
    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(
            at: try reader.value(), by: try reader.string(limit: CatalogCommand.principalLimit), expires: try reader.value(),
            index: try reader.uint64())
    }
}

/// Destroys file systems in the trash.
package struct TrashDisposal: Hashable, Sendable, XDRCodable {
    /// File systems per command.
    package static let limit = 1_024

    package enum Reason: UInt32, Hashable, Sendable, CaseIterable {
        case requested = 1
        case expired = 2
        case lowDisk = 3
        case fullCatalog = 4
        case fileLimit = 5

        package var text: String {
            switch self {
            case .requested: "an admin removed it from the trash, directly or with `atoll gc`"
            case .expired: "its time in the trash ended"
            case .lowDisk: "a disk ran low"
            case .fullCatalog: "the cluster was near its limit of file systems"
            case .fileLimit: "a node reached its limit of files"
            }
        }
    }

    package let filesystems: [FilesystemID]
    /// The catalog's index when the proposer chose them. One that was undeleted and deleted again since then is spared.
    package let asOf: UInt64
    package let reason: Reason

    package init(_ filesystems: [FilesystemID], asOf: UInt64, reason: Reason) {
        (self.filesystems, self.asOf, self.reason) = (filesystems, asOf, reason)
    }

    package func encode(to writer: inout XDRWriter) {
        writer.write(filesystems)
        writer.write(asOf)
        writer.write(reason.rawValue)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(try reader.array(limit: Self.limit), asOf: try reader.uint64(), reason: try reader.choice("reason to empty the trash"))
    }
}
