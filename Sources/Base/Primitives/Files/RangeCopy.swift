/// Bytes of one file that become those of another, or of another place of the same one.
package struct RangeCopy: Hashable, Sendable, XDRCodable {
    /// Where they begin in the source.
    package var source: UInt64
    /// Where they go.
    package var target: UInt64
    /// How many; beyond the end of the source there is nothing to copy.
    package var length: UInt64
    /// All of them in one step, or none. Otherwise a long copy stops early and tells how far it came.
    package var isWhole: Bool

    package init(source: UInt64, target: UInt64, length: UInt64, isWhole: Bool = false) {
        self.source = source
        self.target = target
        self.length = length
        self.isWhole = isWhole
    }

    package func encode(to writer: inout XDRWriter) {
        writer.write(source)
        writer.write(target)
        writer.write(length)
        writer.write(isWhole)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(source: try reader.uint64(), target: try reader.uint64(), length: try reader.uint64(), isWhole: try reader.bool())
    }
}
