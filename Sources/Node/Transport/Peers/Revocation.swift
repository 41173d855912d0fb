/// The only two responses that the holder of a revoked certificate gets.
struct Revocation: Sendable {
    let refusal: Refusal
    /// Sent before the refusal on a sync connection, whatever the request.
    let syncReply: [UInt8]
}
