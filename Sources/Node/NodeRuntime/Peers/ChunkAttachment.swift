import Chunks
import NIOCore
import Primitives
import Storage

/// The chunks of one frame, in the XDR form of `StoredChunk`. Unlike the XDR codec, it copies each payload only once.
struct ChunkAttachment {
    private var chunks: [StoredChunk] = []
    private(set) var bytes = 0

    mutating func append(_ chunk: StoredChunk) {
        chunks.append(chunk)
        bytes += chunk.encodedBytes
    }

    func encoded() -> ByteBuffer {
        var buffer = ByteBufferAllocator().buffer(capacity: bytes)
        for chunk in chunks {
            buffer.writeBytes(chunk.reference.xdrBytes)
            buffer.writeInteger(UInt32(chunk.codec.rawValue))
            buffer.writeInteger(UInt32(chunk.payload.count))
            buffer.writeBytes(chunk.payload)
            buffer.writeRepeatingByte(0, count: -chunk.payload.count & 3)
        }
        return buffer
    }
}

extension StoredChunk {
    /// The id, three words, the payload and its padding.
    var encodedBytes: Int { 32 + 12 + payload.count + (-payload.count & 3) }
}

extension ByteBuffer {
    /// Nil if the next bytes are not a stored form of `reference`. The store verifies the content.
    mutating func readChunk(_ reference: ChunkReference) -> ReceivedChunk? {
        let expected = reference.xdrBytes
        guard readBytes(length: expected.count) == expected,
            let number = readInteger(as: UInt32.self), let codec = UInt8(exactly: number).flatMap(ChunkCodec.init(rawValue:)),
            let length = readInteger(as: UInt32.self), let payload = readSlice(length: Int(length)),
            readSlice(length: -payload.readableBytes & 3) != nil
        else { return nil }
        return ReceivedChunk(reference: reference, codec: codec, payload: SharedBytes(payload))
    }
}
