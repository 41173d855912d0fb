package import Primitives

/// What a compound came to: the last operation that was carried out, its status (nfsstat4), and what the operations told.
package struct NFSResults {
    package struct ChangeInfo: Hashable {
        package var isAtomic: Bool
        package var before: UInt64
        package var after: UInt64
        package init(isAtomic: Bool, before: UInt64, after: UInt64) {
            self.isAtomic = isAtomic
            self.before = before
            self.after = after
        }
    }

    package private(set) var transaction: UInt32 = 0
    package private(set) var operation: UInt32 = 0
    package private(set) var status: UInt32 = 0
    /// Of EXCHANGE_ID, with the sequence of the first CREATE_SESSION; and of that.
    package private(set) var client: UInt64 = 0
    package private(set) var sequence: UInt32 = 0
    package private(set) var session: [UInt8] = []
    package private(set) var handle: [UInt8] = []
    package var state: [UInt8] = []
    package private(set) var changes: [ChangeInfo] = []
    /// Where GETATTR asked for these two, and nothing else.
    package private(set) var change: UInt64 = 0
    package private(set) var size: UInt64 = 0
    package private(set) var data: [UInt8] = []
    package private(set) var names: [String] = []
    /// Of a WRITE, whether it is durable, and the verifier of that or of a COMMIT.
    package private(set) var isDurable = false
    package private(set) var verifier: [UInt8] = []

    /// Of a reply without its record mark. Throws where it is none, refuses the call as such, or has a result that no client of this kind
    /// asks for.
    package init(reply: [UInt8]) throws(XDRError) {
        var reader = XDRReader(reply)
        transaction = try reader.uint32()
        // A reply that was accepted, with no verifier, and whose call was carried out (RFC 5531 §9).
        for expected: UInt32 in [1, 0, 0, 0, 0] {
            let word = try reader.uint32()
            guard word == expected else { throw .badValue(what: "the head of a reply", value: UInt64(word)) }
        }
        _ = try reader.uint32()
        _ = try reader.opaque()
        _ = try reader.uint32()
        while reader.remaining > 0, status == 0 {
            operation = try reader.uint32()
            status = try reader.uint32()
            if status == 0 { try read(&reader) }
        }
    }

    private mutating func read(_ reader: inout XDRReader) throws(XDRError) {
        switch operation {
        case 15, 22, 24, 32, 58: break
        case 3: _ = try reader.fixed(8)
        case 4, 14: state = Array(try reader.fixed(16))
        case 5: verifier = Array(try reader.fixed(8))
        case 6:
            try readChange(&reader)
            try skipBitmap(&reader)
        case 9:
            try skipBitmap(&reader)
            var values = XDRReader(Array(try reader.opaque()))
            (change, size) = (try values.uint64(), try values.uint64())
        case 10: handle = Array(try reader.opaque())
        case 12: state = Array(try reader.fixed(16))
        case 18:
            state = Array(try reader.fixed(16))
            try readChange(&reader)
            _ = try reader.uint32()
            try skipBitmap(&reader)
            let delegation = try reader.uint32()
            guard delegation == 0 else { throw .badValue(what: "a delegation that nobody asked for", value: UInt64(delegation)) }
        case 25:
            _ = try reader.bool()
            data = Array(try reader.opaque())
        case 26:
            _ = try reader.uint64()
            while try reader.bool() {
                _ = try reader.uint64()
                names.append(try reader.string())
                try skipBitmap(&reader)
                _ = try reader.opaque()
            }
            _ = try reader.bool()
        case 28: try readChange(&reader)
        case 29: for _ in 0..<2 { try readChange(&reader) }
        case 34: try skipBitmap(&reader)
        case 38:
            _ = try reader.uint32()
            isDurable = try reader.uint32() == 2
            verifier = Array(try reader.fixed(8))
        case 42:
            (client, sequence) = (try reader.uint64(), try reader.uint32())
            // Flags, no protection of state, the server's owner and scope, and no names of programs.
            _ = try reader.fixed(16)
            for _ in 0..<2 { _ = try reader.opaque() }
            _ = try reader.uint32()
        case 43:
            session = Array(try reader.fixed(16))
            // The sequence, flags and two channels of seven words.
            _ = try reader.fixed(64)
        case 53: _ = try reader.fixed(36)
        default: throw .badValue(what: "an operation", value: UInt64(operation))
        }
    }

    /// For the event log.
    var words: String { "status \(status) of operation \(operation)" }

    private mutating func readChange(_ reader: inout XDRReader) throws(XDRError) {
        changes.append(ChangeInfo(isAtomic: try reader.bool(), before: try reader.uint64(), after: try reader.uint64()))
    }

    private func skipBitmap(_ reader: inout XDRReader) throws(XDRError) {
        for _ in 0..<(try reader.count()) { _ = try reader.uint32() }
    }
}
