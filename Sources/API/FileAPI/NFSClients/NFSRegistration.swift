package import Primitives

/// Who a client of an NFS server is, as it has named itself (RFC 8881 §18.35, RFC 7530 §16.33).
package struct NFSClientIdentity: Hashable, Sendable {
    /// At most 1,024 bytes.
    package var owner: [UInt8]
    /// Changes when the client starts anew: what it had before is gone.
    package var verifier: UInt64
    /// As far as AUTH_SYS can tell: nobody else takes its place.
    package var flavor: UInt32
    package var user: UInt32
    package var minor: UInt32
    /// At most 64 bytes.
    package var address: String
    /// clientid4: the server's start in the upper half, so that no two establishments have the same.
    package var clientID: UInt64
    /// It has opens that deny others theirs.
    package var denies = false
    /// It may still say what it had before. If not, that ends as it is registered.
    package var mayReclaim: Bool
    /// The client id whose session it has shown to a node that had not given it: it has left the node that had, for this one. 0: none.
    package var former: UInt64 = 0
    package init(
        owner: [UInt8], verifier: UInt64, flavor: UInt32, user: UInt32, minor: UInt32, address: String, clientID: UInt64, mayReclaim: Bool
    ) {
        self.owner = owner
        self.verifier = verifier
        self.flavor = flavor
        self.user = user
        self.minor = minor
        self.address = String(decoding: address.utf8.prefix(64), as: UTF8.self)
        self.clientID = clientID
        self.mayReclaim = mayReclaim
    }
}

/// A client of one node, registered with one file system.
package struct NFSClientEntry: Hashable, Sendable {
    /// Names it in the lock table, as a session of its node; numbers are not used twice, and no session of a node has one of them.
    package let number: UInt64
    package let node: NodeID
    package var identity: NFSClientIdentity
    package let registered: WallTime
    package init(number: UInt64, node: NodeID, identity: NFSClientIdentity, registered: WallTime) {
        self.number = number
        self.node = node
        self.identity = identity
        self.registered = registered
    }

    package var session: SessionID { SessionID(number) }
}

/// What a client is told as it is registered.
package struct NFSRegistration: Hashable, Sendable {
    package var number: UInt64
    /// It was registered before, at another start of its server or with another node, and may reclaim.
    package var isKnown: Bool
    /// Others of its server's earlier start have not come back yet; some of them deny others their opens.
    package var othersMissing: Bool
    package var othersDeny: Bool
    package init(number: UInt64, isKnown: Bool, othersMissing: Bool = false, othersDeny: Bool = false) {
        self.number = number
        self.isKnown = isKnown
        self.othersMissing = othersMissing
        self.othersDeny = othersDeny
    }
}

extension NFSClientIdentity: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(opaque: owner)
        writer.write(verifier)
        for word in [flavor, user, minor] { writer.write(word) }
        writer.write(address)
        writer.write(clientID)
        writer.write(denies)
        writer.write(UInt32((mayReclaim ? 1 : 0) | (former == 0 ? 0 : 2)))
        if former != 0 { writer.write(former) }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        owner = Array(try reader.opaque(limit: 1_024))
        verifier = try reader.uint64()
        flavor = try reader.uint32()
        user = try reader.uint32()
        minor = try reader.uint32()
        address = try reader.string(limit: 64)
        clientID = try reader.uint64()
        denies = try reader.bool()
        let flags = try reader.uint32()
        guard flags <= 3 else { throw .badValue(what: "flags of an NFS client", value: UInt64(flags)) }
        mayReclaim = flags & 1 != 0
        if flags & 2 != 0 {
            former = try reader.uint64()
            guard former != 0 else { throw .badValue(what: "former id of an NFS client", value: 0) }
        }
    }
}

extension NFSClientEntry: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(number)
        writer.write(node)
        writer.write(identity)
        writer.write(registered)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        number = try reader.uint64()
        node = try reader.value()
        identity = try reader.value()
        registered = try reader.value()
    }
}

extension NFSRegistration: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(number)
        for flag in [isKnown, othersMissing, othersDeny] { writer.write(flag) }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(
            number: try reader.uint64(), isKnown: try reader.bool(), othersMissing: try reader.bool(), othersDeny: try reader.bool())
    }
}
