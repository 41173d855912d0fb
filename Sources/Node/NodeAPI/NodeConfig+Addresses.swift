internal import Primitives

// The addresses that a node announces to the cluster.
extension NodeConfig {
    /// The host to announce for a listener. `own` is the listener's override of `listen.host`.
    /// It wins over an IP address in `advertise_host`, at which the listener may not be bound. A DNS name there wins, because certificates
    /// name it.
    package func advertisedHost(for own: String?) -> String {
        if let own, !Self.isWildcard(own), advertiseHost.map(Self.isIPAddress) ?? true { return own }
        let founder = bootstrap.first { $0.id == node.id }.flatMap { HostPort($0.peer)?.host }
        let candidates: [String?] = [listen.host, founder]
        return advertiseHost ?? candidates.compactMap { $0 }.first { !Self.isWildcard($0) } ?? listen.host
    }

    /// False if plain HTTP is off, or `listen.http_host` confines it to this machine. Other machines must not try that port.
    package var advertisesHTTP: Bool {
        guard listen.http != nil else { return false }
        guard let host = listen.httpHost, host != advertisedHost(for: listen.peerHost) else { return true }
        return !Self.isLoopback(host)
    }

    /// Whether other nodes can relay S3 requests to this one over TLS. The certificate is known to name only the host of HTTPS.
    package var acceptsS3OverTLS: Bool {
        listen.https != nil && s3.map { $0.tls || advertisedHost(for: $0.host) == advertisedHost(for: listen.httpsHost) } ?? false
    }

    /// The listeners that accept clear text from other machines.
    package var plainListeners: [String] {
        let hosts: [(name: String, host: String?)] = [
            ("http", listen.http.map { _ in listen.httpHost ?? listen.host }),
            ("s3", s3.flatMap { $0.tls ? nil : $0.host ?? listen.host }),
            ("nfs", nfs.flatMap { $0.tls == "required" ? nil : $0.host ?? listen.host }),
        ]
        return hosts.filter { $0.host.map(Self.isLoopback) == false }.map(\.name)
    }

    package static func isLoopback(_ host: String) -> Bool {
        host.hasPrefix("127.") && isIPAddress(host) || ["::1", "[::1]", "localhost"].contains(host)
    }

    private static func isWildcard(_ host: String) -> Bool { host == "0.0.0.0" || host == "::" }

    private static func isIPAddress(_ host: String) -> Bool { host.contains(":") || host.allSatisfy { $0.isNumber || $0 == "." } }
}
