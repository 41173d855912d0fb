package import Primitives

/// Of what chunks a part of a file is made. By it a front end that keeps chunks tells what it has of a file without asking for a byte,
/// and tells any bytes from those that they should be: the names are hashes.
package struct FileExtents: Hashable, Sendable {
    /// Extents that are told at once, at most.
    package static let limit: UInt32 = 4_096

    /// The state of the file of which this is told (`FileAttributes.changeID`), and its size then.
    package var change: UInt64
    package var size: UInt64
    /// In order and uncut: the first may begin before the offset that was asked for. What lies between them is a hole, or kept inline.
    package var extents: [Extent]
    /// It is told until here: to the end of the file, or where the next part begins.
    package var end: UInt64

    package init(change: UInt64, size: UInt64, extents: [Extent], end: UInt64) {
        self.change = change
        self.size = size
        self.extents = extents
        self.end = end
    }

    /// It is as nodes make it: in order, within the file, and no extent beyond its chunk.
    package var isSound: Bool {
        var at: UInt64 = 0
        for extent in extents {
            let (stop, overflow) = extent.offset.addingReportingOverflow(extent.length)
            guard !overflow, extent.length > 0, extent.offset >= at, stop <= size, extent.length <= UInt64(extent.chunk.length),
                UInt64(extent.chunkOffset) + extent.length <= UInt64(extent.chunk.length)
            else { return false }
            at = stop
        }
        return end <= size
    }
}

extension FileExtents: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(change)
        writer.write(size)
        writer.write(extents)
        writer.write(end)
    }
    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(
            change: try reader.uint64(), size: try reader.uint64(), extents: try reader.array(limit: Int(Self.limit)),
            end: try reader.uint64())
    }
}
