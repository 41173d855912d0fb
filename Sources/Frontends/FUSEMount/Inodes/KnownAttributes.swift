import FileAPI
import Primitives

/// The newest attributes that the mount has received for an object. They replace those of any older reply before it reaches the kernel.
///
/// A mount keeps one for each of hundreds of thousands of objects. As a class it takes no space in the unused slots of their table.
final class KnownAttributes: Sendable {
    /// How two replies are ordered.
    enum Order {
        /// Network file systems: the change counter never goes back.
        case byChange
        /// Volumes: a reload may lower the counter, but all changes pass through this mount, so the later request wins.
        case byRequest
    }

    let change: Change
    let size: UInt64
    /// When they were requested (`NodeTable.tick`).
    private let asked: UInt64
    private let (accessed, modified): (WallTime, WallTime)
    private let (allocated, device): (UInt64, UInt64)
    private let (mode, links, owner, group): (UInt32, UInt32, UInt32, UInt32)
    private let (hasACL, hasDefaultACL): (Bool, Bool)

    init(_ attributes: FileAttributes, asked: UInt64) {
        (change, size) = (Change(attributes), attributes.size)
        self.asked = asked
        (accessed, modified) = (attributes.accessed, attributes.modified)
        (allocated, device) = (attributes.allocated, attributes.device)
        (mode, links, owner, group) = (attributes.mode, attributes.links, attributes.owner, attributes.group)
        (hasACL, hasDefaultACL) = (attributes.hasACL, attributes.hasDefaultACL)
    }

    func isNewer(than other: KnownAttributes, _ order: Order) -> Bool {
        order == .byChange ? change.number > other.change.number : asked > other.asked
    }

    func attributes(of inode: InodeID, _ type: FileType) -> FileAttributes {
        var attributes = FileAttributes(
            inode: inode, type: type, mode: mode, links: links, owner: owner, group: group, size: size, accessed: accessed,
            modified: modified, changed: change.time, changeID: change.number, allocated: allocated, device: device)
        (attributes.hasACL, attributes.hasDefaultACL) = (hasACL, hasDefaultACL)
        return attributes
    }
}
