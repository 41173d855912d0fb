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
