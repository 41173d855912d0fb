package import Primitives

/// A part of an operation's time, by what it waited for. Every moment belongs to the wait that ended next, so that the parts are the time that
/// the operation took on its node and no more, whatever passed side by side. Waits for the same thing in the same region are one part.
package struct TimePart: Hashable, Sendable {
    /// What was waited for; the words are those of the API and of the wire.
    package enum Cause: String, Hashable, Sendable, CaseIterable {
        /// Messages on their way to a node of the region and back; the count is how often.
        case link
        /// Somebody to lead the file system, or to be found who does.
        case leader
        /// The reply of a node in the region that reports no breakdown: the round trip and all of its work.
        case answer
        /// The disk of the log at the leader, which is in the region.
        case log
        /// From then on, a majority of the replicas to have the entry too, or to confirm who leads; the leader is in the region.
        case quorum
        /// The disk of the chunks at a node of the region.
        case store
        /// Copies of new content elsewhere; the last one that had to be waited for is in the region.
        case copies
        /// Chunks that the node did not have; the last came from the region, the count is how many.
        case chunks
        /// A lock that somebody else holds.
        case lock
        /// An NFS client to give the file back.
        case delegation
        /// A replica in the region to have what was committed.
        case replica
        /// Earlier operations on the same file, or of the same session.
        case turn
    }

    /// Parts that are told of one operation; what goes beyond is left out.
    package static let limit = 32

    package var cause: Cause
    package var region: RegionID
    package var count: UInt32
    package var microseconds: UInt32

    package init(_ cause: Cause, in region: RegionID, count: UInt32 = 0, microseconds: UInt32) {
        self.cause = cause
        self.region = region
        self.count = count
        self.microseconds = microseconds
    }
}

extension TimePart: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(cause.rawValue)
        writer.write(region)
        writer.write(count)
        writer.write(microseconds)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        let word = try reader.string(limit: 16)
        guard let cause = Cause(rawValue: word) else { throw .badValue(what: "cause of a wait", value: UInt64(word.utf8.count)) }
        self.init(cause, in: try reader.value(), count: try reader.uint32(), microseconds: try reader.uint32())
    }
}
