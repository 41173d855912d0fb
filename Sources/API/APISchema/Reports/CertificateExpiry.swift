package import Primitives

/// When a node's certificate and its CA's certificate expire.
package struct CertificateExpiry: Sendable, Hashable, JSONEncodable {
    /// A certificate that has expired or is about to.
    package struct Warning: Sendable, Hashable {
        /// `certificate` or `CA certificate`.
        package let subject: String
        /// Such as `expires at 2027-01-02T03:04:05Z`.
        package let event: String
        package let isExpired: Bool
        /// The command that renews it.
        package let command: String
    }

    private static let noticeSeconds: Int64 = 30 * 86_400

    package var node: WallTime
    /// Nil if the node's `ca.pem` lacks the CA that signed its certificate.
    package var authority: WallTime?

    package init(node: WallTime, authority: WallTime?) {
        self.node = node
        self.authority = authority
    }

    package var earliest: WallTime { min(node, authority ?? node) }

    package func warnings(at now: WallTime) -> [Warning] {
        func warning(_ subject: String, _ end: WallTime?, _ command: String) -> Warning? {
            guard let end, end.seconds - now.seconds < Self.noticeSeconds else { return nil }
            let event = "\(end < now ? "expired" : "expires") at \(end.rfc3339)"
            return Warning(subject: subject, event: event, isExpired: end < now, command: command)
        }
        return [
            warning("certificate", node, "atoll ca renew AUTHORITY TLS_DIR"),
            warning("CA certificate", authority, "atoll ca renew AUTHORITY AUTHORITY"),
        ].compactMap { $0 }
    }

    package func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("node", node.seconds)
            $0.field("ca", authority?.seconds)
        }
    }

    init?(json: JSON) {
        func time(_ name: String) -> WallTime? {
            guard let seconds = json[name]?.uint64, seconds <= UInt64(Int64.max / 1_000_000_000) else { return nil }
            return WallTime(nanoseconds: Int64(seconds) * 1_000_000_000)
        }
        guard let node = time("node") else { return nil }
        self.init(node: node, authority: time("ca"))
    }
}
