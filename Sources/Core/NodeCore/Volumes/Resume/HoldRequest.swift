package import Primitives

/// What a resumable session asks its volume to keep for a successor.
package struct HoldRequest: Hashable, Sendable {
    struct Writer: Hashable, Sendable {
        /// The client may have a journal that needs the hold, however long the client stays away.
        var mayHaveJournal: Bool
        /// Set if the session has the changes of a client that has died: the time of the last of them.
        var interrupted: WallTime?
        /// Set if the node commits for a silent client: the highest sequence number that the commit includes.
        var silentAfter: UInt64?
    }

    /// Random. Only the session's client knows it.
    var id: UInt64
    /// Seals the session's checkpoints. The first request of a hold sets it.
    var key: Digest
    /// `ResumeState.order`. A session that has been succeeded has a lower one, and is ignored.
    var order: UInt64
    /// The versions that the client's checkpoints refer to. The first is the one that the session has loaded.
    var versions: [VersionID]
    /// The client's checkpoint includes the commits up to this number.
    var acknowledged: UInt64
    /// Nil for a read-only session, and in entries from below feature level 17.
    var writer: Writer?
}

extension HoldRequest: XDRCodable {
    private static let versionsMax = 4
    /// Added to the number of versions.
    private static let writerBit: UInt32 = 0x100

    package func encode(to out: inout XDRWriter) {
        out.write(id)
        out.write(key)
        out.write(order)
        out.write(UInt32(versions.count) | (writer == nil ? 0 : Self.writerBit))
        for version in versions { out.write(version) }
        out.write(acknowledged)
        guard let writer else { return }
        out.write(writer.mayHaveJournal)
        out.write(writer.interrupted)
        out.write(writer.silentAfter != nil)
        if let sequence = writer.silentAfter { out.write(sequence) }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(id: try reader.uint64(), key: try reader.value(), order: try reader.uint64(), versions: [], acknowledged: 0)
        let word = try reader.uint32()
        let count = Int(word & ~Self.writerBit)
        guard count <= Self.versionsMax else { throw .tooLong(length: count, limit: Self.versionsMax) }
        for _ in 0..<count { versions.append(try reader.value()) }
        acknowledged = try reader.uint64()
        guard word & Self.writerBit != 0 else { return }
        var found = Writer(mayHaveJournal: try reader.bool(), interrupted: try reader.optional())
        if try reader.bool() { found.silentAfter = try reader.uint64() }
        writer = found
    }
}
