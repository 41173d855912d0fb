import Chunks
import NIOCore
import Primitives
import Storage
import Testing

@testable import NodeRuntime

@Suite struct ChunkAttachmentTests {
    private let chunks = (0..<6).map { count in
        let payload = [UInt8](repeating: 7, count: count)
        return StoredChunk(
            reference: ChunkReference(id: SHA256.hash(payload), length: 9), codec: count % 2 == 0 ? .zstd : .stored, payload: payload)
    }

    @Test func theBytesAreThoseOfTheXDRCodec() {
        var attachment = ChunkAttachment()
        for chunk in chunks { attachment.append(chunk) }
        var buffer = attachment.encoded()
        #expect(Array(buffer: buffer) == chunks.flatMap(\.xdrBytes))
        #expect(attachment.bytes == buffer.readableBytes)
        let read = chunks.map { buffer.readChunk($0.reference)?.copy }
        #expect(read == chunks)
    }

    @Test func malformedChunksAreRejected() {
        let whole = chunks[5].xdrBytes
        var unknownCodec = whole
        unknownCodec[38] = 1
        for bytes in whole.indices.map({ Array(whole[..<$0]) }) + [unknownCodec, chunks[4].xdrBytes] {
            var buffer = ByteBuffer(bytes: bytes)
            let read = buffer.readChunk(chunks[5].reference)
            #expect(read == nil)
        }
    }
}
