internal import Glibc
package import Logging
package import NIOCore
internal import NIOSSL
package import Primitives
internal import Synchronization

/// The certificate and key of the HTTPS listener. New connections get the latest valid pair in the files, or the node's identity.
package final class ServerCertificate: Sendable {
    private struct Loaded: Sendable {
        let pem: [UInt8]
        let context: NIOSSLContext
        /// Seconds since 1970.
        let validity: (start: Int, end: Int)

        /// Nil while the certificate is valid.
        var dateProblem: String? {
            let now = Int(time(nil))
            return validity.end < now ? "the certificate has expired" : now < validity.start ? "the certificate is not valid yet" : nil
        }
    }

    private let certificateFile: String
    /// Nil if it is the node's own certificate, which changes only through `use`.
    private let keyFile: String?
    private let current: Mutex<Loaded>

    /// Accepts an expired certificate: the node must still start and serve its replicas.
    package init(certificateFile: String, keyFile: String) throws(TransportError) {
        let loaded = try Self.load(certificateFile, keyFile)
        self.certificateFile = certificateFile
        self.keyFile = keyFile
        current = Mutex(loaded)
    }

    package init(_ identity: TLSIdentity) throws(TransportError) {
        let loaded = try Self.load(identity)
        certificateFile = TLSIdentity.certificateFile
        keyFile = nil
        current = Mutex(loaded)
    }

    /// Serves an identity that the node has accepted.
    package func use(_ identity: TLSIdentity) throws(TransportError) {
        let next = try Self.load(identity)
        current.withLock { $0 = next }
    }

    /// When the certificate in use expires. Dates that `WallTime` cannot hold, such as the year 9999, are clamped.
    package var expires: WallTime {
        let seconds = Int64(current.withLock { $0.validity.end })
        return WallTime(nanoseconds: min(max(seconds, 0), Int64.max / 1_000_000_000) * 1_000_000_000)
    }

    /// The certificate in use, without the rest of its file, which may hold the key.
    package var pem: String? { TrustBundle(String(decoding: current.withLock { $0.pem }, as: UTF8.self)).authorities.first }

    /// Adds TLS to a new connection. Call it on the connection's event loop.
    package func begin(_ pipeline: ChannelPipeline.SynchronousOperations) throws {
        try pipeline.addHandler(NIOSSLServerHandler(context: current.withLock { $0.context }))
    }

    /// As `begin`, but the connection stays plain unless its first byte starts a TLS handshake.
    package func offer(_ pipeline: ChannelPipeline.SynchronousOperations) throws {
        try pipeline.addHandler(OptionalTLS(tls: current.withLock { $0.context }))
    }

    /// Checks the files every second until the task is cancelled. Each problem is logged once.
    package func watch(logger: Logger) async {
        var reported: String?
        while !Task.isCancelled {
            var problem: (message: Logger.Message, cause: String)?
            do throws(TransportError) {
                if try reload() { logger.notice("reloaded the HTTPS certificate", metadata: ["file": "\(certificateFile)"]) }
                if let cause = current.withLock({ $0.dateProblem }) { problem = ("clients will refuse the HTTPS certificate", cause) }
            } catch {
                problem = ("keeping the previous HTTPS certificate", error.description)
            }
            if let problem, problem.cause != reported {
                logger.warning(problem.message, metadata: ["file": "\(certificateFile)", "cause": "\(problem.cause)"])
            }
            reported = problem?.cause
            try? await Task.sleep(for: .seconds(1))
        }
    }

    /// False if the certificate file is unchanged.
    private func reload() throws(TransportError) -> Bool {
        guard let keyFile, try PrivateFile.read(certificateFile, secret: false) != current.withLock({ $0.pem }) else { return false }
        let next = try Self.load(certificateFile, keyFile)
        if let cause = next.dateProblem { throw TransportError(.identity, "read", certificateFile, cause: cause) }
        current.withLock { $0 = next }
        return true
    }

    private static func load(_ identity: TLSIdentity) throws(TransportError) -> Loaded {
        try load(Array(identity.certificatePEM.utf8), identity.keyPEM.bytes, from: TLSIdentity.certificateFile, TLSIdentity.keyFile)
    }

    private static func load(_ certificateFile: String, _ keyFile: String) throws(TransportError) -> Loaded {
        let pem = try PrivateFile.read(certificateFile, secret: false)
        return try load(pem, try PrivateFile.read(keyFile, secret: true), from: certificateFile, keyFile)
    }

    private static func load(_ pem: [UInt8], _ keyPEM: [UInt8], from certificateFile: String, _ keyFile: String) throws(TransportError)
        -> Loaded
    {
        func invalid(_ file: String, _ cause: String) -> TransportError {
            TransportError(.identity, "read", file, cause: cause, advice: "HTTPS needs a certificate chain and its unencrypted key")
        }
        guard !pem.isEmpty, let chain = try? NIOSSLCertificate.fromPEMBytes(pem), let leaf = chain.first else {
            throw invalid(certificateFile, "it contains no certificate in PEM format")
        }
        guard !keyPEM.isEmpty, let key = try? NIOSSLPrivateKey(bytes: keyPEM, format: .pem) else {
            throw invalid(keyFile, "it contains no private key in PEM format")
        }
        let pair = try KeyPair(pem: keyPEM, object: keyFile)
        guard try Certificate(pem: pem, object: certificateFile).belongs(to: pair) else {
            throw invalid(keyFile, "the key does not match \(certificateFile)")
        }
        var configuration = TLSConfiguration.makeServerConfiguration(
            certificateChain: chain.map { .certificate($0) }, privateKey: .privateKey(key))
        configuration.minimumTLSVersion = .tlsv12
        configuration.applicationProtocols = ["http/1.1"]
        configuration.shutdownTimeout = .seconds(1)
        // Clients present no certificate, so the system's CAs need not be loaded.
        configuration.trustRoots = .certificates([])
        let context: NIOSSLContext
        do { context = try NIOSSLContext(configuration: configuration) } catch { throw invalid(certificateFile, describe(error)) }
        return Loaded(pem: pem, context: context, validity: (Int(leaf.notValidBefore), Int(leaf.notValidAfter)))
    }
}

private final class OptionalTLS: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer

    /// The type of a handshake record (RFC 8446 §5.1). No HTTP method starts with it.
    private static let handshake: UInt8 = 22

    private let tls: NIOSSLContext

    init(tls: NIOSSLContext) { self.tls = tls }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard let first = unwrapInboundIn(data).readableBytesView.first else { return }
        let pipeline = context.pipeline.syncOperations
        if first == Self.handshake {
            do { try pipeline.addHandler(NIOSSLServerHandler(context: tls), position: .after(self)) } catch {
                return context.close(promise: nil)
            }
        }
        context.fireChannelRead(data)
        pipeline.removeHandler(context: context, promise: nil)
    }
}
