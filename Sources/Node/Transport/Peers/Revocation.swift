package import NIOCore
internal import NIOSSL
package import Primitives

/// A live view of the certificates that this node refuses although its CA has issued them.
package struct RevocationList: Sendable {
    let context: PeerContext

    package func contains(_ node: NodeID) -> Bool { context.revocation(of: node) != nil }

    /// Starts to watch the certificate of a connection whose handshake is complete. Nil if the peer has presented none.
    package func watch(_ pipeline: ChannelPipeline.SynchronousOperations) -> WatchedCertificate? {
        guard let certificate = try? pipeline.nioSSL_peerCertificate(), let facts = CertificateFacts(certificate) else { return nil }
        return WatchedCertificate(facts, context: context)
    }
}

/// The certificate of an open connection, which a later `ca.pem` can invalidate.
package struct WatchedCertificate {
    package let facts: CertificateFacts
    private let context: PeerContext
    /// False if an intermediate CA has signed it.
    private let hadIssuer: Bool
    private var acceptedGeneration: Int?

    fileprivate init(_ facts: CertificateFacts, context: PeerContext) {
        (self.facts, self.context, hadIssuer) = (facts, context, context.identity.trust.hasIssuer(of: facts))
    }

    /// Why the certificate is no longer accepted, or nil. It is cheap while `ca.pem` is unchanged.
    package mutating func refusal() -> String? {
        let generation = context.trustGeneration
        guard generation != acceptedGeneration else { return nil }
        let trust = context.identity.trust
        if trust.revokes(facts) { return "the certificate of \(facts.holder) is revoked" }
        if hadIssuer, !trust.hasIssuer(of: facts) { return "the CA that signed the certificate of \(facts.holder) is no longer trusted" }
        acceptedGeneration = generation
        return nil
    }
}

/// The only two responses that the holder of a revoked certificate gets.
struct Revocation: Sendable {
    let refusal: Refusal
    /// Sent before the refusal on a sync connection, whatever the request.
    let syncReply: [UInt8]
}
