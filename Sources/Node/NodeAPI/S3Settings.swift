/// Settings of the S3 API.
package struct S3Settings: Sendable, Hashable, Codable {
    /// The key of an endpoint in the catalog that marks a node whose S3 port accepts TLS.
    package static let tlsEndpointKey = "s3-tls"

    /// Default 7,490. With 0 the node takes a free port at each start, and other nodes cannot forward requests to it.
    package var port = 7_490
    /// Overrides `listen.host`.
    package var host: String?
    /// Refuse plain HTTP. With `listen.https`, the port serves HTTPS in any case, with the certificate of the HTTPS API.
    package var tls = false
    /// Seconds without a new part after which a multipart upload is aborted. Default one day, at most 365 days.
    package var uploadExpirySeconds = 86_400
    /// The DNS names under which clients reach the API. A request to `BUCKET.NAME` is virtual-hosted. `localhost` is always one.
    package var domains: [String]?
    /// The origins of the web pages that may use the API. One `*` in each matches any text.
    package var corsOrigins: [String]?

    package init(port: Int) { self.port = port }

    package enum CodingKeys: String, CodingKey, CaseIterable {
        case port, host, tls, domains
        case corsOrigins = "cors_origins"
        case uploadExpirySeconds = "upload_expiry_s"
    }

    package init(from decoder: any Decoder) throws {
        let values = try decoder.container(keyedBy: CodingKeys.self)
        port = try values.decodeIfPresent(Int.self, forKey: .port) ?? port
        host = try values.decodeIfPresent(String.self, forKey: .host)
        tls = try values.decodeIfPresent(Bool.self, forKey: .tls) ?? tls
        domains = try values.decodeIfPresent([String].self, forKey: .domains)
        corsOrigins = try values.decodeIfPresent([String].self, forKey: .corsOrigins)
        uploadExpirySeconds = try values.decodeIfPresent(Int.self, forKey: .uploadExpirySeconds) ?? uploadExpirySeconds
    }

    /// The first domain or origin that could never match a request.
    package var invalidName: (key: String, reason: String)? {
        func isHost(_ text: some StringProtocol, also extra: String) -> Bool {
            text.split(separator: ".", omittingEmptySubsequences: false).allSatisfy { label in
                !label.isEmpty && label.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || extra.contains($0)) }
            }
        }
        for domain in domains ?? [] where !isHost(domain, also: "-_") {
            return ("s3.domains", "'\(domain)' is not a DNS name such as s3.example.com; omit the scheme, the port and wildcards")
        }
        for origin in corsOrigins ?? [] where origin != "*" {
            let parts = origin.split(separator: "://")
            if parts.count == 2, isHost(parts[1], also: "-_:*[]"), origin.count(where: { $0 == "*" }) <= 1 { continue }
            return ("s3.cors_origins", "'\(origin)' is not an origin such as https://app.example.com; use no path, and at most one *")
        }
        return nil
    }
}
