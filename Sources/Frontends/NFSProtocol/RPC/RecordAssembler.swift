/// Why a connection's bytes are no records: the connection ends, for nothing after them can be found again.
package enum RecordError: Error, Hashable, Sendable, CustomStringConvertible {
    case tooLong(limit: Int)
    case tooManyFragments

    package var description: String {
        switch self {
        case .tooLong(let limit): "a record of more than \(limit) bytes"
        case .tooManyFragments: "more than \(RecordAssembler.emptyFragmentLimit) empty record fragments in a row"
        }
    }
}

/// Record marking of RPC over a stream (RFC 5531 §11): each fragment has a length of 31 bits behind a bit that says whether
/// it is the record's last. Memory is taken for bytes that have come, and not for those that a length alone announces.
package struct RecordAssembler: Sendable {
    /// Consecutive empty fragments. The record's size limit bounds the number of all others.
    static let emptyFragmentLimit = 64

    private let limit: Int
    private var header: [UInt8] = []
    /// Of the fragment that is being read; nil between fragments.
    private var missing: Int?
    private var isLast = false
    private var emptyFragments = 0
    private var record: [UInt8] = []

    /// `limit`: bytes of a record.
    package init(limit: Int) { self.limit = limit }

    /// Bytes that wait for the rest of their record.
    package var waiting: Int { record.count + header.count }

    /// Nothing has come of a next record.
    package var isBetweenRecords: Bool { header.isEmpty && missing == nil && record.isEmpty && emptyFragments == 0 }

    /// Takes what came; returns the records that are whole now.
    package mutating func append(_ bytes: ArraySlice<UInt8>) throws(RecordError) -> [[UInt8]] {
        try bytes.withUnsafeBufferPointer { (bytes: UnsafeBufferPointer<UInt8>) throws(RecordError) in
            try append(UnsafeRawBufferPointer(bytes))
        }
    }

    package mutating func append(_ bytes: UnsafeRawBufferPointer) throws(RecordError) -> [[UInt8]] {
        var none = RecordRing(limit: 0)
        return try append(bytes, ring: &none)
    }

    package mutating func append(_ bytes: UnsafeRawBufferPointer, ring: inout RecordRing) throws(RecordError) -> [[UInt8]] {
        var bytes = bytes[...]
        var whole: [[UInt8]] = []
        while true {
            if missing == nil {
                let taken = bytes.prefix(4 - header.count)
                header.append(contentsOf: taken)
                bytes = bytes.dropFirst(taken.count)
                guard header.count == 4 else { return whole }
                let word = header.reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
                header.removeAll(keepingCapacity: true)
                isLast = word >> 31 == 1
                missing = Int(word & 0x7fff_ffff)
                emptyFragments = missing == 0 ? emptyFragments + 1 : 0
                guard emptyFragments <= Self.emptyFragmentLimit else { throw .tooManyFragments }
                guard missing! <= limit - record.count else { throw .tooLong(limit: limit) }
            }
            let taken = bytes.prefix(missing!)
            makeRoom(for: taken.count, &ring)
            record.append(contentsOf: UnsafeRawBufferPointer(rebasing: taken))
            bytes = bytes.dropFirst(taken.count)
            missing! -= taken.count
            guard missing == 0 else { return whole }
            missing = nil
            guard isLast else { continue }
            whole.append(record)
            ring.keep(record)
            record = []
            emptyFragments = 0
        }
    }

    /// A record of which a thirty-second has come gets the room for the whole: growing bit by bit, a long one would be copied again and again.
    private mutating func makeRoom(for count: Int, _ ring: inout RecordRing) {
        let (known, whole) = (record.count + count, record.count + missing!)
        // Before the last fragment the length is not known, and the array grows as arrays do.
        guard isLast, whole > record.capacity, whole / 32 <= known else { return }
        var room = ring.take(whole)
        room += record
        record = room
    }

    /// The mark before a record that goes out as one fragment.
    package static func mark(_ length: Int) -> UInt32 {
        precondition(length < 1 << 31, "a record of \(length) bytes")
        return UInt32(length) | 1 << 31
    }
}
