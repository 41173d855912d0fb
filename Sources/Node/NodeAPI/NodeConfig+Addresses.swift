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

    /// False if `listen.http_host` confines plain HTTP to this machine. Other machines must not try that port.
    package var advertisesHTTP: Bool {
        guard let host = listen.httpHost, host != advertisedHost(for: listen.peerHost) else { return true }
        return !(host.hasPrefix("127.") || host == "::1" || host == "localhost")
    }

    private static func isWildcard(_ host: String) -> Bool { host == "0.0.0.0" || host == "::" }

    private static func isIPAddress(_ host: String) -> Bool { host.contains(":") || host.allSatisfy { $0.isNumber || $0 == "." } }
}
