import Framing
internal import NIOCore

/// What a message is for; it decides which flows of the bulk lane it may take.
package enum BulkTraffic: Sendable {
    /// What a reader waits for, and all that is not content.
    case awaited
    /// Content that is pushed.
    case copy
    /// Content that was asked for, though no reader waits for it.
    case repair
}

/// A message on its way into a connection.
struct OutboundMessage: Sendable {
    let header: [UInt8]
    let attachment: ByteBuffer?
    var traffic = BulkTraffic.awaited

    /// Bytes on the wire, before TLS.
    var size: Int { Frame.prefixLength + header.count + (attachment?.readableBytes ?? 0) }
}
