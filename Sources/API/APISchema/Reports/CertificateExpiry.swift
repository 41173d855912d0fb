package import Primitives

/// When the certificates that a node uses expire.
package struct CertificateExpiry: Sendable, Hashable, JSONEncodable {
    /// A certificate that has expired or is about to.
    package struct Warning: Sendable, Hashable {
        /// `certificate`, `CA certificate` or `HTTPS certificate`.
        package let subject: String
        /// Such as `expires at 2027-01-02T03:04:05Z`.
        package let event: String
        package let isExpired: Bool
        /// Completes the advice "renew it …".
        package let remedy: String
    }

    private static let noticeSeconds: Int64 = 30 * 86_400

    package var node: WallTime
    /// Nil if the node's `ca.pem` lacks the CA that signed its certificate.
    package var authority: WallTime?
    /// Of `http.certificate_file`. Nil if the node has none.
    package var https: WallTime?

    package init(node: WallTime, authority: WallTime?, https: WallTime? = nil) {
        self.node = node
        self.authority = authority
        self.https = https
    }

    package var earliest: WallTime { min(node, authority ?? node, https ?? node) }

    package func warnings(at now: WallTime) -> [Warning] {
        func warning(_ subject: String, _ end: WallTime?, _ remedy: String) -> Warning? {
            guard let end, end.seconds - now.seconds < Self.noticeSeconds else { return nil }
            let event = "\(end < now ? "expired" : "expires") at \(end.rfc3339)"
            return Warning(subject: subject, event: event, isExpired: end < now, remedy: remedy)
        }
        return [
            warning("certificate", node, "with `atoll ca renew AUTHORITY --all`, or `atoll ca renew AUTHORITY TLS_DIR`"),
            warning("CA certificate", authority, "with `atoll ca renew AUTHORITY AUTHORITY`"),
            warning("HTTPS certificate", https, "with its issuer and overwrite `http.certificate_file`"),
        ].compactMap { $0 }
    }

    package func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("node", node.seconds)
            $0.field("ca", authority?.seconds)
            if let https { $0.field("https", https.seconds) }
        }
    }

    init?(json: JSON) {
        func time(_ name: String) -> WallTime? {
            guard let seconds = json[name]?.uint64, seconds <= UInt64(Int64.max / 1_000_000_000) else { return nil }
            return WallTime(nanoseconds: Int64(seconds) * 1_000_000_000)
        }
        guard let node = time("node") else { return nil }
        self.init(node: node, authority: time("ca"), https: time("https"))
    }
}
