package import Primitives

/// What an open of an NFS client does to a file, and what it denies others (RFC 8881 §9.7). Bits of both: 1 reading, 2 writing.
package struct ShareReservation: Hashable, Sendable, XDRCodable {
    package let inode: InodeID
    /// The server's, never used twice within a registration. A reservation does not change: another takes its place.
    package let number: UInt64
    package let access: UInt32
    package let deny: UInt32
    package init(inode: InodeID, number: UInt64, access: UInt32, deny: UInt32) {
        self.inode = inode
        self.number = number
        self.access = access
        self.deny = deny
    }

    package var deniesReading: Bool { deny & 1 != 0 }

    package func encode(to writer: inout XDRWriter) {
        writer.write(inode)
        writer.write(number)
        writer.write(access)
        writer.write(deny)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(inode: try reader.value(), number: try reader.uint64(), access: try reader.uint32(), deny: try reader.uint32())
        guard access <= 3, deny <= 3 else { throw .badValue(what: "bits of a share reservation", value: UInt64(access | deny)) }
    }
}

/// What an NFS server asks about its clients' opens, where a client of the file system denies others theirs
/// (docs/internals/nfs-server.md#share-reservations). `client`: a registration.
package enum ShareRequest: Hashable, Sendable {
    /// These are all opens of the client, and from now on each is reserved before it is granted.
    case tell(client: UInt64, [ShareReservation])
    /// No more are. Fails (`busy`) while a client denies.
    case stopTelling(client: UInt64)
    /// Fails (`busy`) while a client of another node has not told. Costs no entry of the log.
    case requireTold
    /// Fails (`wouldBlock`) where an open at another node stands against it; `reclaim`: other than the client's own earlier ones.
    case reserve(client: UInt64, ShareReservation, reclaim: Bool)
    case release(client: UInt64, InodeID, numbers: [UInt64])
    /// Fails as `reserve` would, and costs no entry of the log: for what is done without an open.
    case test(ShareReservation)

    package var isChange: Bool {
        switch self {
        case .tell, .stopTelling, .reserve, .release: true
        case .requireTold, .test: false
        }
    }
}

extension ShareRequest: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        switch self {
        case .tell(let client, let all):
            writer.write(UInt32(1))
            writer.write(client)
            writer.write(all)
        case .stopTelling(let client):
            writer.write(UInt32(2))
            writer.write(client)
        case .requireTold: writer.write(UInt32(3))
        case .reserve(let client, let reservation, let reclaim):
            writer.write(UInt32(4))
            writer.write(client)
            writer.write(reservation)
            writer.write(reclaim)
        case .release(let client, let inode, let numbers):
            writer.write(UInt32(5))
            writer.write(client)
            writer.write(inode)
            writer.write(numbers: numbers)
        case .test(let reservation):
            writer.write(UInt32(6))
            writer.write(reservation)
        }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        switch try reader.uint32() {
        case 1: self = .tell(client: try reader.uint64(), try reader.array(limit: NFSClientLimits.reservations))
        case 2: self = .stopTelling(client: try reader.uint64())
        case 3: self = .requireTold
        case 4: self = .reserve(client: try reader.uint64(), try reader.value(), reclaim: try reader.bool())
        case 5:
            self = .release(
                client: try reader.uint64(), try reader.value(), numbers: try reader.numbers(limit: NFSClientLimits.reservations))
        case 6: self = .test(try reader.value())
        case let other: throw .badValue(what: "request about share reservations", value: UInt64(other))
        }
    }
}
