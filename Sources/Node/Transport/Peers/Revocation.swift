package import Primitives

/// A live view of the nodes whose certificates the peer port refuses, for other listeners.
package struct RevocationList: Sendable {
    let context: PeerContext

    package func contains(_ node: NodeID) -> Bool { context.revocation(of: node) != nil }
}

/// The only two responses that the holder of a revoked certificate gets.
struct Revocation: Sendable {
    let refusal: Refusal
    /// Sent before the refusal on a sync connection, whatever the request.
    let syncReply: [UInt8]
}
