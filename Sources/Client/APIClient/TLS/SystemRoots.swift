internal import Foundation
internal import NIOSSL
internal import Synchronization

/// The system's certificate authorities.
///
/// Their files can vanish under a running process, as when the kubelet deletes the image that a mount was started from. A copy in memory
/// then takes their place.
enum SystemRoots {
    private static let directory = "/etc/ssl/certs"
    private static let chosenBundle: String? = ClientTrust.file(in: "SSL_CERT_FILE").flatMap { isReadable($0) ? $0 : nil }
    private static let bundles = ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/cert.pem"]

    /// Read at the first use, and parsed only if it is needed.
    private static let savedPEM: Data? = (chosenBundle ?? bundles.first(where: isReadable)).flatMap {
        FileManager.default.contents(atPath: $0)
    }
    private static let saved: [NIOSSLCertificate] =
        savedPEM.flatMap { $0.isEmpty ? nil : try? NIOSSLCertificate.fromPEMBytes(Array($0)) } ?? []

    private static let last = Mutex<(roots: NIOSSLTrustRoots, until: ContinuousClock.Instant)?>(nil)

    /// Looks for the files at most once a second.
    static var current: NIOSSLTrustRoots {
        last.withLock { last in
            if let last, .now < last.until { return last.roots }
            _ = savedPEM
            let roots: NIOSSLTrustRoots = path.map { .file($0) } ?? .certificates(saved)
            last = (roots, .now + .seconds(1))
            return roots
        }
    }

    /// A directory of hashed names is preferred to a bundle, because it is read on demand. A minimal container has neither.
    private static var path: String? {
        if let chosenBundle { return isReadable(chosenBundle) ? chosenBundle : nil }
        let names = (try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []
        return names.contains { $0.hasSuffix(".0") } ? directory : bundles.first(where: isReadable)
    }

    private static func isReadable(_ path: String) -> Bool { FileManager.default.isReadableFile(atPath: path) }
}
