/// The configuration of one node: what may differ from node to node. It is read from a YAML file
/// (`docs/reference/configuration.md`); every setting has a unit, a default where one makes sense,
/// a range and advice, and `check` tells the first mistake by file and key.
///
/// What must agree on all nodes of a cluster is in the catalog, and compared when a node joins.
package struct NodeConfig: Sendable, Hashable, Codable {
    package struct Identity: Sendable, Hashable, Codable {
        /// The node's number, which its certificate carries.
        package var id: UInt64
        /// Unique among the nodes, 1 to 64 of `A-Z a-z 0-9 - _ .`.
        package var name: String
        package var region: String
        /// Whether this node may be the first of its region. Default no, so that a misspelt region is refused.
        package var newRegion = false
        /// The failure domain within the region. Default: the variable `ATOLL_ZONE`, or none.
        package var zone: String?
        package init(id: UInt64, name: String, region: String) {
            self.id = id
            self.name = name
            self.region = region
        }

        package enum CodingKeys: String, CodingKey, CaseIterable {
            case id, name, region, zone
            case newRegion = "new_region"
        }

        package init(from decoder: any Decoder) throws {
            let values = try decoder.container(keyedBy: CodingKeys.self)
            id = try values.decode(UInt64.self, forKey: .id)
            name = try values.decode(String.self, forKey: .name)
            region = try values.decode(String.self, forKey: .region)
            newRegion = try values.decodeIfPresent(Bool.self, forKey: .newRegion) ?? newRegion
            zone = try values.decodeIfPresent(String.self, forKey: .zone)
        }
    }

    package struct Cluster: Sendable, Hashable, Codable {
        /// 22 characters of base 62: the 128 bits that tell clusters apart.
        package var id: String
        /// A name for people.
        package var name: String
        package init(id: String, name: String) {
            self.id = id
            self.name = name
        }
    }

    /// Addresses that are listened on. A port of 0 takes a free one at each start.
    package struct Listen: Sendable, Hashable, Codable {
        /// An IP address; loopback unless it is said otherwise.
        package var host: String = "127.0.0.1"
        /// TCP between nodes.
        package var peer: Int = 7400
        /// UDP between nodes.
        package var gossip: Int = 7400
        /// Nil, written `off`: plain HTTP is not served.
        package var http: Int? = 7480
        /// Nil: HTTPS is not served.
        package var https: Int?
        /// Overrides of `host` for one listener.
        package var peerHost: String?
        package var gossipHost: String?
        package var httpHost: String?
        package var httpsHost: String?
        package init() {}
    }

    /// A node that takes part in the making of the cluster.
    package struct Member: Sendable, Hashable, Codable {
        package var id: UInt64
        package var name: String
        package var region: String
        /// `host:port`, as others reach it.
        package var peer: String
        package var gossip: String
        package var http: String?
        package init(id: UInt64, name: String, region: String, peer: String, gossip: String, http: String) {
            self.id = id
            self.name = name
            self.region = region
            self.peer = peer
            self.gossip = gossip
            self.http = http
        }
    }

    package var node: Identity
    package var cluster: Cluster
    /// Where everything durable is kept. One node a directory.
    package var dataDirectory: String
    package var listen = Listen()
    /// Host by which others reach this node, where that is not `listen.host`.
    package var advertiseHost: String?
    /// Holds `node.pem`, `node-key.pem` (mode 0600) and `ca.pem`; made by `atoll ca issue`.
    package var tlsDirectory: String
    /// The gossip key ring (mode 0600), the same on all nodes; made by `atoll ca init`.
    package var gossipKeyFile: String
    /// Holds the admin token (mode 0600), the same on all nodes.
    package var adminTokenFile: String
    /// `host:port` of some other nodes' peer ports, to join by; those that are this node are ignored.
    package var seeds: [String] = []
    /// The nodes that make the cluster at its first start, this one among them, in the order of their
    /// numbers; the same on all of them. Empty on nodes that join later.
    package var bootstrap: [Member] = []
    /// Link rules in XDR that shape this node's links; only on a local cluster.
    package var linkRulesFile: String?
    /// Whether a leader on this node answers reads under its lease, without a round trip to a majority. Nil means yes. Advice: no on
    /// virtual machines that can be paused or live-migrated, because their monotonic clock stops meanwhile.
    package var leaseReads: Bool?
    package var http = HTTPSettings()
    /// Nil: NFS is not served.
    package var nfs: NFSSettings?
    /// Nil: S3 is not served.
    package var s3: S3Settings?
    /// Nil: all packs stay on the local disk.
    package var objectStore: ObjectStoreSettings?
    package var limits = NodeLimits()
    /// Nil: `audit/audit.log` in the data directory.
    package var auditFile: String?

    package init(
        node: Identity, cluster: Cluster, dataDirectory: String, tlsDirectory: String, gossipKeyFile: String, adminTokenFile: String
    ) {
        self.node = node
        self.cluster = cluster
        self.dataDirectory = dataDirectory
        self.tlsDirectory = tlsDirectory
        self.gossipKeyFile = gossipKeyFile
        self.adminTokenFile = adminTokenFile
    }

    /// The host announced for listeners on `listen.host`.
    package var advertisedHost: String { advertisedHost(for: nil) }

    package enum CodingKeys: String, CodingKey, CaseIterable {
        case node, cluster, listen, seeds, bootstrap, http, nfs, s3, limits
        case objectStore = "object_store"
        case dataDirectory = "data_dir"
        case advertiseHost = "advertise_host"
        case tlsDirectory = "tls_dir"
        case gossipKeyFile = "gossip_key_file"
        case adminTokenFile = "admin_token_file"
        case linkRulesFile = "link_rules_file"
        case leaseReads = "lease_reads"
        case auditFile = "audit_file"
    }

    package init(from decoder: any Decoder) throws {
        let values = try decoder.container(keyedBy: CodingKeys.self)
        node = try values.decode(Identity.self, forKey: .node)
        cluster = try values.decode(Cluster.self, forKey: .cluster)
        dataDirectory = try values.decode(String.self, forKey: .dataDirectory)
        listen = try values.decodeIfPresent(Listen.self, forKey: .listen) ?? Listen()
        advertiseHost = try values.decodeIfPresent(String.self, forKey: .advertiseHost)
        tlsDirectory = try values.decode(String.self, forKey: .tlsDirectory)
        gossipKeyFile = try values.decode(String.self, forKey: .gossipKeyFile)
        adminTokenFile = try values.decode(String.self, forKey: .adminTokenFile)
        seeds = try values.decodeIfPresent([String].self, forKey: .seeds) ?? []
        bootstrap = try values.decodeIfPresent([Member].self, forKey: .bootstrap) ?? []
        linkRulesFile = try values.decodeIfPresent(String.self, forKey: .linkRulesFile)
        leaseReads = try values.decodeIfPresent(Bool.self, forKey: .leaseReads)
        auditFile = try values.decodeIfPresent(String.self, forKey: .auditFile)
        http = try values.decodeIfPresent(HTTPSettings.self, forKey: .http) ?? HTTPSettings()
        nfs = try values.decodeIfPresent(NFSSettings.self, forKey: .nfs)
        s3 = try values.decodeIfPresent(S3Settings.self, forKey: .s3)
        objectStore = try values.decodeIfPresent(ObjectStoreSettings.self, forKey: .objectStore)
        limits = try values.decodeIfPresent(NodeLimits.self, forKey: .limits) ?? NodeLimits()
    }
}

extension NodeConfig.Listen {
    package enum CodingKeys: String, CodingKey, CaseIterable {
        case host, peer, gossip, http, https
        case peerHost = "peer_host"
        case gossipHost = "gossip_host"
        case httpHost = "http_host"
        case httpsHost = "https_host"
    }

    package init(from decoder: any Decoder) throws {
        let values = try decoder.container(keyedBy: CodingKeys.self)
        self.init()
        host = try values.decodeIfPresent(String.self, forKey: .host) ?? host
        peer = try values.decodeIfPresent(Int.self, forKey: .peer) ?? peer
        gossip = try values.decodeIfPresent(Int.self, forKey: .gossip) ?? gossip
        let isOff = ["off", "false"].contains(try? values.decode(String.self, forKey: .http))
        http = isOff ? nil : try values.decodeIfPresent(Int.self, forKey: .http) ?? http
        https = try values.decodeIfPresent(Int.self, forKey: .https)
        peerHost = try values.decodeIfPresent(String.self, forKey: .peerHost)
        gossipHost = try values.decodeIfPresent(String.self, forKey: .gossipHost)
        httpHost = try values.decodeIfPresent(String.self, forKey: .httpHost)
        httpsHost = try values.decodeIfPresent(String.self, forKey: .httpsHost)
    }
}
