internal import FileAPI
internal import Foundation
internal import NIOCore
internal import NIOHTTP1
internal import NIOPosix
internal import NIOSSL
internal import Primitives

extension APIClient {
    /// Describes an error of sending a request, including why a TLS handshake was refused.
    func describeFailure(of call: Call, _ error: any Error) async -> FileFailure {
        guard let refusal = await handshakeRefusal(error) else { return FileFailure(error, call: call, address: address) }
        return FileFailure(
            .unavailable, operation: call.method.rawValue, object: call.object,
            cause: "TLS handshake with \(APIAddress.authority(address)) failed: \(refusal.reason)", hint: refusal.hint, reason: .tlsRefused)
    }

    private func handshakeRefusal(_ error: any Error) async -> (reason: String, hint: String)? {
        guard let place = HostPort(APIAddress.authority(address)) else { return nil }
        if let error = error as? NIOSSLExtraError, error == .failedToValidateHostname {
            return (
                "its certificate is not valid for \(place.host)",
                "use a name in the certificate, or issue one with `atoll ca issue --host \(place.host)`"
            )
        }
        guard case .handshakeFailed(let detail)? = error as? NIOSSLError else { return nil }
        let text = "\(detail)"
        if text.contains("WRONG_VERSION_NUMBER") {
            return ("the port does not serve HTTPS", "use the node's listen.https port, or http:// with this one")
        }
        guard text.contains("CERTIFICATE_VERIFY_FAILED") else { return nil }
        // The error is the same for every reason, so the dates have to be read from the certificate.
        if let certificate = try? await Self.certificate(at: place) {
            let (start, end) = (Double(certificate.notValidBefore), Double(certificate.notValidAfter))
            let now = Date().timeIntervalSince1970
            func day(_ seconds: Double) -> String { Date(timeIntervalSince1970: seconds).ISO8601Format() }
            if end < now { return ("its certificate expired at \(day(end))", "renew the node's certificate") }
            if now < start { return ("its certificate is not valid before \(day(start))", "check the clock of this machine") }
        }
        return (
            "its certificate is not signed by a valid CA " + (trust.caFile.map { "in \($0) or " } ?? "") + "of this system",
            "set --ca-file or \(ClientTrust.variable) to the cluster's ca.pem"
        )
    }

    /// The certificate that a server presents. The handshake is aborted, so nothing is sent.
    private static func certificate(at place: HostPort) async throws -> NIOSSLCertificate? {
        var configuration = TLSConfiguration.makeClientConfiguration()
        configuration.trustRoots = .certificates([])
        let context = try NIOSSLContext(configuration: configuration)
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        let presented = loop.makePromise(of: NIOSSLCertificate?.self)
        let timeout = loop.scheduleTask(in: .seconds(5)) { presented.succeed(nil) }
        defer { timeout.cancel() }
        let connected = ClientBootstrap(group: loop).connectTimeout(.seconds(5)).channelInitializer { channel in
            channel.eventLoop.makeCompletedFuture {
                let handler = try NIOSSLClientHandler(
                    context: context, serverHostname: place.serverName,
                    customVerificationCallback: { chain, verdict in
                        presented.succeed(chain.first)
                        verdict.succeed(.failed)
                    })
                try channel.pipeline.syncOperations.addHandler(handler)
            }
        }.connect(host: place.host, port: place.port)
        connected.cascadeFailure(to: presented)
        defer { connected.whenSuccess { $0.close(promise: nil) } }
        return try await presented.futureResult.get()
    }
}

extension HostPort {
    /// The name for SNI, which must not be an IP address (RFC 6066 §3). An address is verified against the socket's peer.
    var serverName: String? { (try? SocketAddress(ipAddress: host, port: port)) == nil ? host : nil }
}
