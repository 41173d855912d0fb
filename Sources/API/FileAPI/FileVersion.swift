package import Primitives

/// One state of a file. It differs after any change to the file's content, attributes or names.
package struct FileVersion: Hashable, Sendable {
    package let inode: InodeID
    package let changeID: UInt64

    package init(_ attributes: FileAttributes) {
        inode = attributes.inode
        changeID = attributes.changeID
    }

    package init(inode: InodeID, changeID: UInt64) {
        self.inode = inode
        self.changeID = changeID
    }
}
