internal import Primitives

// The addresses that a node announces to the cluster.
extension NodeConfig {
    /// The host to announce for a listener. `own` is the listener's override of `listen.host`.
    package func advertisedHost(for own: String?) -> String {
        let founder = bootstrap.first { $0.id == node.id }.flatMap { HostPort($0.peer)?.host }
        let candidates: [String?] = [own, listen.host, founder]
        return advertiseHost ?? candidates.compactMap { $0 }.first { $0 != "0.0.0.0" && $0 != "::" } ?? listen.host
    }

    /// False if `listen.http_host` confines plain HTTP to this machine. Other machines must not try that port.
    package var advertisesHTTP: Bool {
        guard let host = listen.httpHost, host != advertisedHost(for: listen.peerHost) else { return true }
        return !(host.hasPrefix("127.") || host == "::1" || host == "localhost")
    }
}
