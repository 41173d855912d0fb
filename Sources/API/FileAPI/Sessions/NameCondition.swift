package import Primitives

/// What a mount's kernel believes of a name that it renames or removes. It holds if the name is missing, or if its object matches.
package struct NameCondition: Hashable, Sendable, XDRCodable {
    /// The most conditions of one change.
    package static let limit = 2

    package let directory: InodeID
    package let name: [UInt8]
    package let isDirectory: Bool
    package var inode: InodeID?
    package var owner: UInt32?

    package init(directory: InodeID, name: [UInt8], isDirectory: Bool, inode: InodeID? = nil, owner: UInt32? = nil) {
        (self.directory, self.name, self.isDirectory, self.inode, self.owner) = (directory, name, isDirectory, inode, owner)
    }

    package var failure: FileFailure {
        FileFailure(.stale, operation: "change", object: String(decoding: name, as: UTF8.self), cause: "another client has replaced it")
    }

    package func encode(to writer: inout XDRWriter) {
        writer.write(directory)
        writer.write(opaque: name)
        writer.write(isDirectory)
        writer.write(inode)
        writer.write(owner != nil)
        if let owner { writer.write(owner) }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(
            directory: try reader.value(), name: try reader.name(), isDirectory: try reader.bool(), inode: try reader.optional(),
            owner: try reader.bool() ? try reader.uint32() : nil)
    }
}
