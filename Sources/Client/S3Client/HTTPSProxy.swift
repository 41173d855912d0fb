internal import AsyncHTTPClient
internal import Foundation

/// The proxy that `HTTPS_PROXY` and `NO_PROXY` select. It tunnels with CONNECT, so TLS still ends at the bucket's server.
enum HTTPSProxy {
    /// Nil for plain HTTP, `localhost`, and the hosts and domains in `NO_PROXY`. Also nil for an IP address: the TLS library would compare
    /// the certificate with the proxy's address.
    static func selected(for origin: String) throws(BucketFailure) -> HTTPClient.Configuration.Proxy? {
        guard let setting = variable("https_proxy") ?? variable("HTTPS_PROXY"), let target = URLComponents(string: origin),
            target.scheme == "https", let host = target.host?.lowercased(), !isExempt(host, port: target.port ?? 443)
        else { return nil }
        // The setting may contain a password, so the message leaves it out.
        guard let proxy = URLComponents(string: setting.contains("://") ? setting : "http://" + setting), proxy.scheme == "http",
            let name = proxy.host, !name.isEmpty, (1...65_535).contains(proxy.port ?? 80)
        else { throw BucketFailure("invalid HTTPS_PROXY; use http://[USER:PASSWORD@]HOST[:PORT]") }
        let authorization = proxy.user.map { HTTPClient.Authorization.basic(username: $0, password: proxy.password ?? "") }
        return .server(host: unbracketed(name), port: proxy.port ?? 80, authorization: authorization)
    }

    private static func isExempt(_ host: String, port: Int) -> Bool {
        let host = unbracketed(host)
        var address = in_addr()
        if host == "localhost" || host.contains(":") || inet_pton(AF_INET, host, &address) == 1 { return true }
        let entries = (variable("no_proxy") ?? variable("NO_PROXY") ?? "").lowercased().split { $0 == "," || $0.isWhitespace }
        return entries.contains { entry in
            let domain = entry.drop { $0 == "*" || $0 == "." }
            return entry == "*" || [host, "\(host):\(port)"].contains { $0 == domain || $0.hasSuffix(".\(domain)") }
        }
    }

    private static func unbracketed(_ host: String) -> String { host.filter { $0 != "[" && $0 != "]" } }
}
