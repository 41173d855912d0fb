import Catalog
import FileAPI
import FileServer
package import Namespace
package import Primitives

/// Why a snapshot cannot be taken up.
package struct MachineSnapshotError: Error, Sendable, CustomStringConvertible {
    package let group: GroupID
    package let cause: String
    package var description: String { "snapshot of group \(group): \(cause); it will be fetched from another replica" }
}

/// A machine as bytes (docs/formats/snapshots.md): pieces, each behind its length. The first tells
/// what the machine is; a file system's tree follows in pieces of at most 1 MiB.
extension GroupMachine {
    private static let format: UInt32 = 4
    /// With share reservations, and only where there are some: older programs read what is without.
    private static let sharingFormat: UInt32 = 5
    /// With holds, and only if there are some. Its share table may be empty.
    private static let holdingFormat: UInt32 = 6
    /// With replaced sessions, and only if there are some. Its share and hold tables may be empty.
    private static let replacingFormat: UInt32 = 7
    /// With receipts, and only if there are some. Its other optional tables may be empty.
    private static let receiptFormat: UInt32 = 8
    /// With held content, and only if there is some. Its other optional tables may be empty.
    private static let contentFormat: UInt32 = 9
    /// With writers' terms or recovered commits, and only if there are some. Its other optional tables may be empty.
    private static let termsFormat: UInt32 = 10
    private static let pieceLimit = 64 << 20

    /// The oldest format that holds this machine.
    private var snapshotFormat: UInt32 {
        guard let files else { return Self.format }
        if files.holds.hasTerms { return Self.termsFormat }
        if !files.holds.content.isEmpty { return Self.contentFormat }
        if !files.receipts.isEmpty { return Self.receiptFormat }
        if !files.replaced.isEmpty { return Self.replacingFormat }
        return !files.holds.isEmpty ? Self.holdingFormat : !files.shares.isEmpty ? Self.sharingFormat : Self.format
    }

    /// Hands out the bytes, one piece after the other. A manifest has only references to the trees' `roots`.
    package func encodeSnapshot<Failure: Error>(asManifest: Bool = false, _ write: ([UInt8]) throws(Failure) -> Void) throws(Failure) {
        var head = XDRWriter()
        let format = snapshotFormat
        head.write(format)
        head.write(files != nil)
        if let files {
            head.write(files.filesystem)
            head.write(files.locks)
            head.write(files.nfsClients)
            head.write(files.clients)
            head.write(files.uploads)
            if format != Self.format { head.write(files.shares) }
            if format >= Self.holdingFormat { head.write(files.holds) }
            if format >= Self.replacingFormat { head.write(files.replaced) }
            if format >= Self.receiptFormat { head.write(files.receipts) }
            if format >= Self.contentFormat { head.write(UInt32(files.holds.content.pieceCount)) }
            if format >= Self.termsFormat { files.holds.encodeTerms(to: &head) }
            // At the end, and only where there are some: who does not know them reads what is without.
            if !files.delegations.isEmpty { head.write(files.delegations) }
        } else {
            head.write(catalog)
        }
        try write(Self.framed(head.bytes))
        guard let files else { return }
        for part in files.uploads.parts + files.holds.results { try write(Self.framed(part)) }
        try files.holds.content.encodePieces { piece throws(Failure) in try write(Self.framed(piece)) }
        var encoder = SnapshotEncoder(files.namespace, asManifest: asManifest)
        while let piece = encoder.next() { try write(Self.framed(piece)) }
    }

    private static func framed(_ piece: [UInt8]) -> [UInt8] {
        var writer = XDRWriter(reserving: piece.count + 8)
        writer.write(opaque: piece)
        return writer.bytes
    }

    package init(snapshot bytes: [UInt8], group: GroupID) throws(MachineSnapshotError) {
        var rest = bytes[...]
        try self.init(snapshotLength: bytes.count, group: group) { count in
            defer { rest = rest.dropFirst(count) }
            return Array(rest.prefix(count))
        }
    }

    /// Decodes one piece at a time. `read` returns that many of the next bytes, or fewer if it cannot. A manifest needs `pages`, which
    /// returns the root page that a reference names.
    package init(snapshotLength: Int, group: GroupID, pages: ((PageReference) -> AddressedPage?)? = nil, read: @escaping (Int) -> [UInt8])
        throws(MachineSnapshotError)
    {
        do {
            try self.init(decoding: SnapshotPieces(remaining: snapshotLength, read: read), pages: pages)
        } catch {
            throw MachineSnapshotError(group: group, cause: "\(error)")
        }
        loadedBytes = UInt64(snapshotLength)
        isPaged = pages != nil
    }

    private init(decoding pieces: SnapshotPieces, pages: ((PageReference) -> AddressedPage?)?) throws {
        var reader = pieces
        var head = XDRReader(try reader.next(limit: Self.pieceLimit))
        let format = try head.uint32()
        let unknown = XDRError.badValue(what: "format of a snapshot", value: UInt64(format))
        guard (Self.format...Self.termsFormat).contains(format) else { throw unknown }
        self.init()
        guard try head.bool() else {
            guard format == Self.format else { throw unknown }
            catalog = try head.value()
            try head.finish()
            guard reader.remaining == 0 else { throw XDRError.trailing(reader.remaining) }
            return
        }
        let filesystem: FilesystemID = try head.value()
        let locks: LockTable = try head.value()
        let nfsClients: NFSClientTable = try head.value()
        let clients: ClientTable = try head.value()
        var uploads: CommitUploads = try head.value()
        let shares: ShareTable = format != Self.format ? try head.value() : ShareTable()
        var holds: HoldTable = format >= Self.holdingFormat ? try head.value() : HoldTable()
        let replaced: ReplacedSessions = format >= Self.replacingFormat ? try head.value() : ReplacedSessions()
        let receipts: ChangeReceipts = format >= Self.receiptFormat ? try head.value() : ChangeReceipts()
        let contentPieces = format >= Self.contentFormat ? try head.uint32() : 0
        if format >= Self.termsFormat { try holds.restoreTerms(from: &head) }
        let delegations: DelegationTable = head.remaining > 0 ? try head.value() : DelegationTable()
        try head.finish()
        try uploads.restore { () throws(XDRError) in try reader.next(limit: CommitUploads.partBytes) }
        try holds.restoreResults { () throws(XDRError) in try reader.next(limit: .max) }
        for _ in 0..<contentPieces { try holds.restoreContent(piece: try reader.next(limit: Self.pieceLimit)) }
        var decoder = SnapshotDecoder(pages: pages)
        while reader.remaining > 0 { try decoder.consume(try reader.next(limit: Self.pieceLimit)) }
        files = FilesMachine(
            filesystem: filesystem, namespace: try decoder.finish(), locks: locks, nfsClients: nfsClients, delegations: delegations,
            shares: shares, clients: clients, uploads: uploads)
        files?.holds = holds
        files?.replaced = replaced
        files?.receipts = receipts
        guard format == snapshotFormat else { throw unknown }
        files?.namespace.hold(holds.versions, pruningAt: nil)
        if pages == nil { files?.namespace.tree.summarise() }
    }
}

/// Splits a stream into XDR opaques.
private struct SnapshotPieces {
    var remaining: Int
    let read: (Int) -> [UInt8]

    mutating func next(limit: Int) throws(XDRError) -> [UInt8] {
        var header = try take(4)
        let length = Int(try header.uint32())
        guard length <= limit else { throw .tooLong(length: length, limit: limit) }
        var body = try take((length + 3) / 4 * 4)
        return Array(try body.fixed(length))
    }

    private mutating func take(_ count: Int) throws(XDRError) -> XDRReader {
        guard count <= remaining else { throw .truncated(needed: count, remaining: remaining) }
        remaining -= count
        return XDRReader(read(count))
    }
}
