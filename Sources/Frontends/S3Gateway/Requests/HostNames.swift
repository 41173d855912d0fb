import NodeAPI

/// Decides whether the Host header names the bucket (virtual-hosted style) or the path does.
struct HostNames: Sendable {
    enum Style {
        case path
        case virtualHosted(bucket: String)
        /// The name is in no configured domain. It is path style, unless one of these leading parts of it is a bucket.
        case unknown(host: String, candidates: [String])
    }

    /// Longest first, because one may be a subdomain of another.
    private let domains: [String]
    private let ownName: String

    init(_ config: NodeConfig) {
        domains = ((config.s3?.domains ?? []) + ["localhost"]).map { $0.lowercased() }.sorted { $0.count > $1.count }
        ownName = config.advertisedHost(for: config.s3?.host).lowercased()
    }

    func style(of authority: String) -> Style {
        let labels = authority.prefix { $0 != ":" }.prefix(255).split(separator: ".")
        let host = labels.joined(separator: ".")
        let name = host.lowercased()
        let isAddress = labels.count == 4 && labels.allSatisfy { UInt8($0) != nil }
        guard labels.count > 1, !isAddress, !domains.contains(name) else { return .path }
        if let domain = domains.first(where: { name.hasSuffix("." + $0) }) {
            return .virtualHosted(bucket: String(host.dropLast(domain.count + 1)))
        }
        guard name != ownName else { return .path }
        return .unknown(host: host, candidates: (1..<labels.count).map { labels[..<$0].joined(separator: ".") })
    }
}
