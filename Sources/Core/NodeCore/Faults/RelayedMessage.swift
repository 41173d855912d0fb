package import Primitives

/// A message on its way around a cut link. It takes one intermediate node, the *relay*, which passes it on unchanged.
package struct RelayedMessage: Sendable {
    package enum Content: Sendable {
        /// Never another relayed message.
        case message(Message)
        /// Asks the target to confirm that it came through.
        case probe
        case confirmation(relay: NodeID)
        /// The origin's relays have changed, so its answers may have been lost.
        case rerouted
    }

    package let origin: NodeID
    /// The origin's data directory. The target checks it, as the transport does for a direct connection.
    let directory: UInt64
    package let target: NodeID
    let lane: Lane
    package var content: Content
}

extension RelayedMessage: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(origin)
        writer.write(directory)
        writer.write(target)
        writer.write(lane == .bulk)
        switch content {
        case .message(let message):
            writer.write(UInt32(1))
            writer.write(message)
        case .probe: writer.write(UInt32(2))
        case .confirmation(let relay):
            writer.write(UInt32(3))
            writer.write(relay)
        case .rerouted: writer.write(UInt32(4))
        }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        origin = try reader.value()
        directory = try reader.uint64()
        target = try reader.value()
        lane = try reader.bool() ? .bulk : .control
        switch try reader.uint32() {
        case 1: content = .message(try Message(direct: try reader.uint32(), from: &reader))
        case 2: content = .probe
        case 3: content = .confirmation(relay: try reader.value())
        case 4: content = .rerouted
        case let other: throw .badValue(what: "relayed message", value: UInt64(other))
        }
    }
}
