import NFSProtocol
import NIOCore

/// What a read has brought, in the buffer that goes out to the client.
struct ReadBuffer: OpaqueBytes {
    let buffer: ByteBuffer

    init(bytes: ByteBuffer?) {
        let bytes = bytes ?? ByteBuffer()
        // A small part of a large buffer would keep all of it, and the bounds of replies count the part.
        buffer = bytes.storageCapacity / 2 > bytes.readableBytes ? ByteBuffer(buffer: bytes) : bytes
    }

    var count: Int { buffer.readableBytes }
    var array: [UInt8] { Array(buffer: buffer) }
}
