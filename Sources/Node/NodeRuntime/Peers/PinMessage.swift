import NodeCore
import Primitives

/// The messages of `PinExchange`.
enum PinMessage: Equatable {
    /// First word of the frame header, beside the tags of `DataMessage`.
    static let tag: UInt32 = 4
    /// Chunk ids in one message.
    static let chunkLimit = 8_192

    /// Asks for the chunks in use, once the replicas there have reached these positions.
    case request(token: UInt64, [LogPosition])
    case chunks(token: UInt64, [ChunkID])
    /// Ends the answer, which had `parts` messages of chunks. `problem` is empty if the answer is complete.
    case end(token: UInt64, parts: UInt32, problem: String)

    var frameHeader: [UInt8] {
        var writer = XDRWriter()
        writer.write(Self.tag)
        writer.write(self)
        return writer.bytes
    }
}

extension PinMessage: XDRCodable {
    func encode(to writer: inout XDRWriter) {
        switch self {
        case .request(let token, let positions):
            writer.write(UInt32(1))
            writer.write(token)
            writer.write(UInt32(positions.count))
            for position in positions {
                writer.write(position.group)
                writer.write(position.index)
            }
        case .chunks(let token, let ids):
            writer.write(UInt32(2))
            writer.write(token)
            writer.write(ids)
        case .end(let token, let parts, let problem):
            writer.write(UInt32(3))
            writer.write(token)
            writer.write(parts)
            writer.write(problem)
        }
    }

    init(from reader: inout XDRReader) throws(XDRError) {
        let kind = try reader.uint32()
        let token = try reader.uint64()
        switch kind {
        case 1:
            var positions: [LogPosition] = []
            let count = try reader.count(limit: 1 << 18)
            for _ in 0..<count {
                let group: GroupID = try reader.value()
                let index = try reader.uint64()
                positions.append(LogPosition(group: group, index: index))
            }
            self = .request(token: token, positions)
        case 2: self = .chunks(token: token, try reader.array(limit: Self.chunkLimit))
        case 3: self = .end(token: token, parts: try reader.uint32(), problem: try reader.string(limit: 1_024))
        default: throw .badValue(what: "pin message", value: UInt64(kind))
        }
    }
}
