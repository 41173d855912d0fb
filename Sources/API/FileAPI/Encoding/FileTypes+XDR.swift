package import Primitives

extension FilePath: XDRCodable {
    package func encode(to writer: inout XDRWriter) { writer.write(opaque: bytes) }
    package init(from reader: inout XDRReader) throws(XDRError) {
        guard let path = FilePath(try reader.opaque(limit: 8_192)) else { throw .badText }
        self = path
    }
}

extension SessionID: XDRCodable {
    package func encode(to writer: inout XDRWriter) { writer.write(rawValue) }
    package init(from reader: inout XDRReader) throws(XDRError) { self.init(try reader.uint64()) }
}

extension LockRange: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(start)
        writer.write(length)
    }
    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(start: try reader.uint64(), length: try reader.uint64())
    }
}

extension AttributeChanges: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        for field in [mode, owner, group] {
            writer.write(field != nil)
            if let field { writer.write(field) }
        }
        writer.write(size != nil)
        if let size { writer.write(size) }
        writer.write(accessed)
        writer.write(modified)
    }
    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init()
        if try reader.bool() { mode = try reader.uint32() }
        if try reader.bool() { owner = try reader.uint32() }
        if try reader.bool() { group = try reader.uint32() }
        if try reader.bool() { size = try reader.uint64() }
        accessed = try reader.optional()
        modified = try reader.optional()
    }
}

extension XDRReader {
    /// A name or another short opaque, as an array.
    package mutating func name(limit: Int = 4_096) throws(XDRError) -> [UInt8] { Array(try opaque(limit: limit)) }
}
