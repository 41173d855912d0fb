import NFSProtocol
import NIOCore

/// A connection that the server has made to a client of 4.0: calls out, answers in.
final class CallbackConnection: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let owner: NFSLoop
    private let id: ConnectionID
    /// An answer is a few words, a verifier and a tag.
    private var assembler = RecordAssembler(limit: 4_096)

    init(owner: NFSLoop, id: ConnectionID) {
        self.owner = owner
        self.id = id
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard let records = try? unwrapInboundIn(data).withUnsafeReadableBytes({ try assembler.append($0) }) else {
            return context.close(promise: nil)
        }
        for record in records { owner.received(record, on: id, isLast: false) }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }
}

extension ByteBuffer {
    /// With its mark (RFC 5531 §11).
    init(record: [UInt8]) {
        self.init()
        writeInteger(RecordAssembler.mark(record.count))
        writeBytes(record)
    }
}
