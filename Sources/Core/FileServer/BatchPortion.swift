package import FileAPI
package import Primitives

/// The changes of a batch that one compound carries to the leader. Most batches are a single portion.
package struct BatchPortion: Hashable, Sendable {
    package let changes: [ChangeBatch.Change]
    /// Where the content of these changes begins in the batch's payload, which is attached to the compound.
    package let offset: UInt32
    /// The stamps that the leader may use: the compound's own and those that follow it in sequence.
    package let stamps: UInt32

    /// The portion of `batch` that begins with the change at `start`.
    package init(_ batch: ChangeBatch, from start: Int) {
        let fit = BatchSchedule.portion(of: batch.changes[start...])
        changes = Array(batch.changes[start..<start + fit.count])
        offset = UInt32(batch.changes[..<start].reduce(0) { $0 + $1.action.length })
        stamps = UInt32(fit.stamps)
    }

    /// The bytes of content that the changes take from the payload.
    package var length: Int { changes.reduce(0) { $0 + $1.action.length } }
}

extension BatchPortion: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(changes)
        writer.write(offset)
        writer.write(stamps)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        changes = try reader.array(limit: ChangeBatch.changeLimit)
        offset = try reader.uint32()
        stamps = try reader.uint32()
        guard stamps <= UInt32(BatchSchedule.stampLimit) else { throw .badValue(what: "number of stamps", value: UInt64(stamps)) }
    }
}
