import APISchema
import FileAPI
import NIOCore
import Primitives

/// The content of a journal's file, and its encoding (docs/formats/mount-journal.md).
struct JournalLog: Sendable {
    static let format: UInt32 = 1
    static let headerBytes = 24
    private static let magic = Array("ATOLLJNL".utf8)

    private enum Record: UInt32 {
        case part = 1, entry
        /// Ends one save. Records after the last one are ignored.
        case end
    }

    var checkpoint: [KeptWrite] = []
    var entries: [SessionJournal.Entry] = []
    /// No change in the log has a higher sequence number.
    var sequence: UInt64 = 0

    var writes: [KeptWrite] { checkpoint + entries.flatMap(\.content) }
    var namesCommit: Bool { entries.contains(where: \.isAttempt) }

    /// `length` bytes of the file are known to be on the disk. Damage below that is corruption, and not an interrupted save.
    static func header(length: Int, hasUnsavedChanges: Bool) -> [UInt8] {
        var writer = XDRWriter()
        writer.write(format)
        writer.write(hasUnsavedChanges)
        writer.write(UInt64(length))
        return magic + writer.bytes
    }

    static func header(of bytes: [UInt8]) throws(XDRError) -> (length: Int, hasUnsavedChanges: Bool) {
        guard bytes.starts(with: magic) else { throw .badValue(what: "start of a journal", value: 0) }
        var reader = XDRReader(bytes.prefix(headerBytes).dropFirst(magic.count))
        let found = try reader.uint32()
        guard found == format else { throw .badValue(what: "format of a journal", value: UInt64(found)) }
        let hasUnsavedChanges = try reader.bool()
        return (Int(clamping: try reader.uint64()), hasUnsavedChanges)
    }

    // MARK: Writing

    /// The records of one save. Content that is in the spool is referenced, and other content included.
    func encoded(checksum: JournalSpool.Checksum) -> [UInt8] {
        var bytes: [UInt8] = []
        func append(_ kind: Record, _ fill: (inout XDRWriter) -> Void) {
            var (body, frame) = (XDRWriter(), XDRWriter())
            body.write(kind.rawValue)
            fill(&body)
            frame.write(UInt32(body.bytes.count))
            frame.write(body.bytes.withUnsafeBytes(checksum))
            bytes += frame.bytes
            bytes += body.bytes
        }
        for part in checkpoint { append(.part) { Self.write(part, to: &$0) } }
        for entry in entries {
            append(.entry) { writer in
                writer.write(StreamedOperation(entry.operation))
                writer.write(entry.time)
                writer.write(entry.object)
                writer.write(entry.isPartial)
                writer.write(UInt32(entry.opened.count))
                for handle in entry.opened { writer.write(handle.rawValue) }
                writer.write(UInt32(entry.content.count))
                for write in entry.content { Self.write(write, to: &writer) }
            }
        }
        append(.end) { $0.write(sequence) }
        return bytes
    }

    private static func write(_ write: KeptWrite, to writer: inout XDRWriter) {
        writer.write(write.offset)
        switch write.location {
        case .memory(let bytes):
            writer.write(false)
            writer.write(opaque: Array(buffer: bytes))
        case .spooled(_, let place):
            writer.write(true)
            for number in [UInt64(place.offset), UInt64(place.length), place.checksum] { writer.write(number) }
        }
    }

    // MARK: Reading

    /// Reads a whole file, and returns the end of its last complete save.
    static func decode(_ bytes: [UInt8], spool: JournalSpool) throws(XDRError) -> (log: JournalLog, length: Int) {
        var (bodies, complete) = ([ArraySlice<UInt8>](), (count: 0, length: headerBytes))
        var position = headerBytes
        while bytes.count - position >= 12 {
            var frame = XDRReader(bytes[position..<position + 12])
            let (length, checksum) = (Int(try frame.uint32()), try frame.uint64())
            let body = bytes[(position + 12)...].prefix(length)
            guard body.count == length, length >= 4, body.withUnsafeBytes(spool.checksum) == checksum else { break }
            bodies.append(body)
            position += 12 + length
            if body.prefix(4).last == UInt8(Record.end.rawValue) { complete = (bodies.count, position) }
        }
        guard complete.length >= (try header(of: bytes).length) else {
            throw .badValue(what: "offset of an intact record", value: UInt64(position))
        }
        var log = JournalLog()
        for body in bodies.prefix(complete.count) { try log.take(body, spool) }
        // A commit begins only after the one before it is known to have failed, so only the last one can have been published.
        let last = log.entries.lastIndex { $0.isAttempt }
        log.entries = log.entries.enumerated().filter { !$1.isAttempt || $0 == last }.map(\.element)
        return (log, complete.length)
    }

    private mutating func take(_ body: ArraySlice<UInt8>, _ spool: JournalSpool) throws(XDRError) {
        var reader = XDRReader(body)
        let tag = try reader.uint32()
        switch Record(rawValue: tag) {
        case .part: checkpoint.append(try Self.read(&reader, spool))
        case .entry:
            let streamed: StreamedOperation = try reader.value()
            guard let operation = try? streamed.checked() else { throw .badValue(what: "operation of a journal", value: 0) }
            var entry = SessionJournal.Entry(operation: operation, time: try reader.value())
            (entry.object, entry.isPartial) = (try reader.optional(), try reader.bool())
            for _ in 0..<(try reader.count()) { entry.opened.append(HandleID(try reader.uint64())) }
            for _ in 0..<(try reader.count()) { entry.content.append(try Self.read(&reader, spool)) }
            entries.append(entry)
        case .end: sequence = try reader.uint64()
        case nil: throw .badValue(what: "record of a journal", value: UInt64(tag))
        }
        try reader.finish()
    }

    private static func read(_ reader: inout XDRReader, _ spool: JournalSpool) throws(XDRError) -> KeptWrite {
        let offset = try reader.uint64()
        guard try reader.bool() else { return KeptWrite(offset: offset, bytes: ByteBuffer(bytes: try reader.opaque())) }
        let (start, length) = (try reader.uint64(), try reader.uint64())
        guard start < 1 << 62, length < 1 << 31 else { throw .badValue(what: "place in a spool", value: start) }
        return spool.adopt(JournalSpool.Place(offset: Int64(start), length: Int(length), checksum: try reader.uint64()), offset: offset)
    }
}
