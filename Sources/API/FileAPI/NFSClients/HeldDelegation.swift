package import Primitives

/// What the delegation of an NFS server's client is known by.
package struct NFSDelegationName: Hashable, Sendable, XDRCodable {
    /// The registration.
    package var client: UInt64
    /// The server's, never used twice within a registration: a return that comes late ends no later delegation.
    package var number: UInt64
    package init(client: UInt64, number: UInt64) {
        self.client = client
        self.number = number
    }
    package func encode(to writer: inout XDRWriter) {
        writer.write(client)
        writer.write(number)
    }
    package init(from reader: inout XDRReader) throws(XDRError) { self.init(client: try reader.uint64(), number: try reader.uint64()) }
}

/// A delegation (RFC 8881 §10.4): until it is recalled the client may open and read the file without asking, or do all that is done to
/// content and locks.
package struct HeldDelegation: Hashable, Sendable, XDRCodable {
    package let inode: InodeID
    package let name: NFSDelegationName
    /// The node that serves the client.
    package let node: NodeID
    package let granted: WallTime
    /// A write delegation: it is the file's only one. Not among its bytes, whatever holds them tells it beside.
    package var writes: Bool
    package init(inode: InodeID, name: NFSDelegationName, node: NodeID, granted: WallTime, writes: Bool = false) {
        self.inode = inode
        self.name = name
        self.node = node
        self.granted = granted
        self.writes = writes
    }

    package func encode(to writer: inout XDRWriter) {
        writer.write(inode)
        writer.write(name)
        writer.write(node)
        writer.write(granted)
    }
    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(inode: try reader.value(), name: try reader.value(), node: try reader.value(), granted: try reader.value())
    }
}

extension FileFailure {
    private static let recall = "recall"

    /// A change that waits for a client to give its delegation back. Nothing of it was done.
    package static func delegated(_ inode: InodeID) -> FileFailure {
        FileFailure(
            .busy, operation: recall, object: "\(inode)", cause: "an NFS client that may keep the file has not given it back yet",
            hint: "try again; a client that does not answer loses it with its lease, a node that is gone some minutes later")
    }

    package var isRecall: Bool { code == .busy && operation == Self.recall }
}
