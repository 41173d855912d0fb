package import FileAPI
package import Primitives

/// The condition that an owner still holds a lock on a file.
package struct LockFence: Hashable, Sendable, XDRCodable {
    package let inode: InodeID
    package let owner: LockOwner

    package init(inode: InodeID, owner: LockOwner) {
        self.inode = inode
        self.owner = owner
    }

    package func holds(in table: LockTable) -> Bool { table.locks(on: inode).contains { $0.owner == owner } }

    package var failure: FileFailure {
        FileFailure(
            .ioError, operation: "use", object: "\(inode)", cause: FileFailure.ReleasedText.lockLost,
            hint: "unlock or close the file; another client may have changed it", reason: .lockLost)
    }

    package func encode(to writer: inout XDRWriter) {
        writer.write(inode)
        writer.write(owner)
    }

    package init(from reader: inout XDRReader) throws(XDRError) { self.init(inode: try reader.value(), owner: try reader.value()) }
}
