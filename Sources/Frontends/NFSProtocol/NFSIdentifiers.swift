import FileAPI
import Primitives

/// A connection, by the number that the listener gave it.
package struct ConnectionID: Hashable, Comparable, Sendable {
    package let rawValue: UInt64
    package init(_ rawValue: UInt64) { self.rawValue = rawValue }
    /// One that the server makes: those have the upper half of the numbers.
    init(dialled number: UInt64) { rawValue = 1 << 63 | number }
    var isDialled: Bool { rawValue >> 63 == 1 }
    package static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }
}

/// A call to the seam that has not been answered.
package struct CallID: Hashable, Comparable, Sendable {
    package let rawValue: UInt64
    package init(_ rawValue: UInt64) { self.rawValue = rawValue }
    package static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }
}

/// clientid4: the start of the server in the upper half, so that one of an earlier start is known as stale.
struct ClientID: Hashable, Comparable, Sendable {
    let rawValue: UInt64
    static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }
}

/// sessionid4, 16 bytes: the client, and a number.
struct SessionKey: Hashable, Comparable, Sendable {
    let client: ClientID
    let number: UInt64

    static func < (a: Self, b: Self) -> Bool { (a.client, a.number) < (b.client, b.number) }

    func encode(to writer: inout XDRWriter) {
        writer.write(client.rawValue)
        writer.write(number)
    }
}

/// stateid4 (RFC 8881 §8.2): a sequence number, and twelve bytes that name the state: the start of the server, and a number.
struct StateID: Hashable, Sendable {
    var sequence: UInt32
    let boot: UInt32
    let number: UInt64

    /// §8.2.3: all zeros, and all ones.
    static let anonymous = StateID(sequence: 0, boot: 0, number: 0)
    static let readBypass = StateID(sequence: .max, boot: .max, number: .max)
    /// The one that the compound has made or used last.
    static let current = StateID(sequence: 1, boot: 0, number: 0)

    var isSpecial: Bool { self == Self.anonymous || self == Self.readBypass }
    /// An `other` field of all zeros or all ones never names state (RFC 7530 §9.1.4.3).
    var isReserved: Bool { (boot == 0 && number == 0) || (boot == UInt32.max && number == UInt64.max) }

    func encode(to writer: inout XDRWriter) {
        writer.write(sequence)
        writer.write(boot)
        writer.write(number)
    }
}

/// A file handle: which file system and which object of it, so that it stays the same over restarts and failovers, and is the
/// same on every node. Inode numbers are never used twice (docs/formats/nfs.md).
enum FileHandle: Hashable, Sendable {
    /// The directory of the exports, and in it that of the volumes.
    case exports
    case volumes
    /// The directory of the environments but `main`, and in it those of one of them, by a hash of its name.
    case environments
    case environment(UInt64)
    case volumesOf(UInt64)
    case object(ExportID, InodeID)

    static let version: UInt8 = 1

    /// Nobody changes anything there.
    var isReadOnly: Bool {
        switch self {
        case .object(let filesystem, _): filesystem.isReadOnly
        default: true
        }
    }

    var bytes: [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(34)
        func begin(_ form: UInt8) {
            bytes.append(Self.version)
            bytes.append(form)
        }
        func append(_ word: UInt64) { withUnsafeBytes(of: word.bigEndian) { bytes.append(contentsOf: $0) } }
        switch self {
        case .exports: begin(0)
        case .volumes: begin(3)
        case .environments: begin(6)
        case .environment(let number):
            begin(7)
            append(number)
        case .volumesOf(let number):
            begin(8)
            append(number)
        case .object(let filesystem, let inode):
            begin(filesystem.isWorkingCopy ? 5 : filesystem.version == nil ? UInt8(filesystem.id.kind.rawValue) : 4)
            append(filesystem.id.high)
            append(filesystem.id.low)
            append(inode.rawValue)
            if let version = filesystem.version { append(version.rawValue) }
        }
        return bytes
    }

    init?(_ bytes: ArraySlice<UInt8>) {
        let bytes = Array(bytes)
        guard bytes.count >= 2, bytes[0] == Self.version else { return nil }
        func word(_ place: Int) -> UInt64 { bytes[place..<place + 8].reduce(UInt64(0)) { $0 << 8 | UInt64($1) } }
        switch (bytes[1], bytes.count) {
        case (0, 2): self = .exports
        case (3, 2): self = .volumes
        case (6, 2): self = .environments
        case (7, 10): self = .environment(word(2))
        case (8, 10): self = .volumesOf(word(2))
        case (1, 26), (2, 26), (4, 34), (5, 26):
            guard word(18) != 0 else { return nil }
            let id = FilesystemID(kind: bytes[1] == 1 ? .nfs : .volume, high: word(2), low: word(10))
            let version = bytes[1] == 4 ? VersionID(word(26)) : nil
            self = .object(ExportID(id, version: version, isWorkingCopy: bytes[1] == 5), InodeID(word(18)))
        default: return nil
        }
    }
}

/// An object that clients have open.
struct ObjectKey: Hashable, Comparable, Sendable {
    let filesystem: ExportID
    let inode: InodeID
    static func < (a: Self, b: Self) -> Bool { (a.filesystem, a.inode) < (b.filesystem, b.inode) }
    var path: FilePath { FilePath(base: inode, components: []) }
    var handle: FileHandle { .object(filesystem, inode) }
    func path(of name: [UInt8]) -> FilePath { FilePath(base: inode, components: [name]) }
}

extension FileHandle {
    /// Nil for a directory of the pseudo file system.
    var key: ObjectKey? {
        if case .object(let filesystem, let inode) = self { ObjectKey(filesystem: filesystem, inode: inode) } else { nil }
    }
}
