/// Settings of the NFS server. Without them NFS is not served: it believes what its clients' machines say of their users.
package struct NFSSettings: Sendable, Hashable, Codable {
    /// TCP, on `listen.host`. Default 2049, range 0 to 65,535; 0 takes a free one at each start.
    package var port = 2_049
    /// Overrides `listen.host`.
    package var host: String?
    /// Whose word counts: `root` makes user 0 nobody, `all` everybody, `none` nobody. Default root. Advice: none only
    /// where every machine that reaches the port is trusted.
    package var squash = "root"
    /// What the machines of a network may do; the first rule that an address is in counts. At most 256.
    package var rules: [Rule] = []
    /// Access for addresses that match no rule: `read-write` (the default), `read-only` or `none`. Advice: none.
    package var defaultAccess = "read-write"
    /// Whether clients must connect from a port below 1024, like `secure` in exports(5). Default no. Advice: yes; otherwise any user of
    /// a trusted host can claim any user id.
    package var privilegedPorts = false
    /// Connections at once. Default 1,024, range 1 to 65,536.
    package var connections = 1_024
    /// Files that a client may open without asking (delegations). Default 1,024, range 0 to 65,536. Advice: 0, none, where files that one
    /// client changes are read by others all the time.
    package var delegations = 1_024
    /// Seconds after which what clients have changed in a volume is published as a version. Default 5, range 1 to 3,600. Advice: more where
    /// versions of every few seconds are of no use, for 1,000 are kept.
    package var commitEvery = 5
    /// Microseconds for which the server's thread stays awake for the next request of clients that are near and ask at once. Default 500,
    /// range 0 to 5,000. Advice: 0, never, where processor time is dearer than the time of such clients.
    package var pollMicroseconds = 500
    /// TLS with the node's certificate: `off`, `allowed` to those who ask for it, or `required`. Default allowed. Advice: required, once
    /// all clients can.
    package var tls = "allowed"
    /// Whether clients must show a certificate of the cluster's authority, as `atoll ca issue --client` makes them. Default no; only
    /// where TLS is required. Advice: yes, so that only machines that you know say who their users are.
    package var requireCertificate = false

    package struct Rule: Sendable, Hashable, Codable {
        /// `10.1.0.0/16`, `fd00::/8`, or a single address.
        package var network: String
        /// `read-write`, `read-only` or `none`.
        package var access: String
        /// As the server's own, which it takes the place of.
        package var squash: String?

        package enum CodingKeys: String, CodingKey, CaseIterable { case network, access, squash }
    }

    package init(port: Int = 2_049) { self.port = port }

    package enum CodingKeys: String, CodingKey, CaseIterable {
        case port, host, squash, rules, connections, delegations, tls
        case commitEvery = "commit_every_s"
        case pollMicroseconds = "poll_us"
        case requireCertificate = "require_certificate"
        case defaultAccess = "default_access"
        case privilegedPorts = "privileged_ports"
    }

    package init(from decoder: any Decoder) throws {
        let values = try decoder.container(keyedBy: CodingKeys.self)
        port = try values.decodeIfPresent(Int.self, forKey: .port) ?? port
        host = try values.decodeIfPresent(String.self, forKey: .host)
        squash = try values.decodeIfPresent(String.self, forKey: .squash) ?? squash
        rules = try values.decodeIfPresent([Rule].self, forKey: .rules) ?? rules
        connections = try values.decodeIfPresent(Int.self, forKey: .connections) ?? connections
        delegations = try values.decodeIfPresent(Int.self, forKey: .delegations) ?? delegations
        commitEvery = try values.decodeIfPresent(Int.self, forKey: .commitEvery) ?? commitEvery
        pollMicroseconds = try values.decodeIfPresent(Int.self, forKey: .pollMicroseconds) ?? pollMicroseconds
        tls = try values.decodeIfPresent(String.self, forKey: .tls) ?? tls
        requireCertificate = try values.decodeIfPresent(Bool.self, forKey: .requireCertificate) ?? requireCertificate
        defaultAccess = try values.decodeIfPresent(String.self, forKey: .defaultAccess) ?? defaultAccess
        privilegedPorts = try values.decodeIfPresent(Bool.self, forKey: .privilegedPorts) ?? privilegedPorts
    }
}
