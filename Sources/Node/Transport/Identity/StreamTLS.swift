package import NIOCore
internal import NIOSSL
internal import Synchronization

/// TLS 1.3 that a server of another protocol begins within a connection, with the node's certificate. Clients are asked for a certificate
/// of the cluster's authority: whether they must have one is said here; one that they show must be good in any case.
package final class StreamTLS: Sendable {
    private let context: Mutex<NIOSSLContext>
    private let applicationProtocol: String
    private let requiresCertificate: Bool

    /// `applicationProtocol`: what is told to clients that ask for it by ALPN (RFC 7301).
    package init(_ identity: TLSIdentity, applicationProtocol: String, requiresCertificate: Bool) throws(TransportError) {
        let first = try Self.makeContext(identity, applicationProtocol, requiresCertificate)
        self.applicationProtocol = applicationProtocol
        self.requiresCertificate = requiresCertificate
        context = Mutex(first)
    }

    /// Replaces the certificate for new connections.
    package func use(_ identity: TLSIdentity) throws(TransportError) {
        let next = try Self.makeContext(identity, applicationProtocol, requiresCertificate)
        context.withLock { $0 = next }
    }

    private static func makeContext(_ identity: TLSIdentity, _ applicationProtocol: String, _ requiresCertificate: Bool)
        throws(TransportError) -> NIOSSLContext
    {
        do {
            var configuration = try identity.serverConfiguration()
            if !requiresCertificate { configuration.certificateVerification = .optionalVerification }
            configuration.applicationProtocols = [applicationProtocol]
            configuration.sendCANameList = true
            return try NIOSSLContext(configuration: configuration)
        } catch {
            throw TransportError(.identity, "use", "\(identity)", cause: "\(error)", advice: "issue a new certificate for this node")
        }
    }

    /// Whatever is read or written on the connection from here on goes through TLS; to be called on its event loop.
    package func begin(_ pipeline: ChannelPipeline.SynchronousOperations) throws {
        try pipeline.addHandler(NIOSSLServerHandler(context: context.withLock { $0 }), position: .first)
    }

    /// Whose certificate the client of a connection has shown, as it names itself there; nil where it has none.
    package static func client(_ pipeline: ChannelPipeline.SynchronousOperations) -> String? {
        guard let certificate = try? pipeline.nioSSL_peerCertificate() else { return nil }
        return TLSIdentity.alternativeURIs(certificate).first ?? "a certificate without a name"
    }
}
