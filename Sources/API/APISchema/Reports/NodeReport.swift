package import FileAPI
package import Primitives

/// `GET /v1/status`: a node seen from itself.
package struct NodeReport: Sendable, Hashable {
    package var node: NodeID
    package var region: RegionID
    package var cluster: String
    /// Nil from a node of an older version.
    package var clusterID: String?
    package var version: String
    /// `starting`, `ready`, `halted`, `draining`.
    package var state: String
    /// Whether the node serves, but is still reading large replicas from its disk.
    package var isLoading = false
    package var process: Int
    package var uptimeSeconds: Double
    package var dataDirectory: String
    package var endpoints: [Endpoint]
    package var groups: [GroupReport]
    /// The cluster's feature level, and the highest that the node supports; nil from a node that predates feature levels.
    package var featureLevel: UInt64?
    package var supportedFeatureLevel: UInt64?
    package var certificateExpiry: CertificateExpiry?
    /// Why the node serves no file system yet; nil unless the cluster is below the floor.
    package var pendingUpgrade: String?
    package var outages: [Outage] = []
    package var partialFaults: [PartialFault] = []
    /// Oldest first.
    package var timeline: [TimelineEntry] = []
    /// The file systems led here that lacked copies at their last survey.
    package var content: [ContentHealth] = []

    package init(
        node: NodeID, region: RegionID, cluster: String, version: String, state: String, process: Int, uptimeSeconds: Double,
        dataDirectory: String, endpoints: [Endpoint], groups: [GroupReport]
    ) {
        self.node = node
        self.region = region
        self.cluster = cluster
        self.version = version
        self.state = state
        self.process = process
        self.uptimeSeconds = uptimeSeconds
        self.dataDirectory = dataDirectory
        self.endpoints = endpoints
        self.groups = groups
    }
}

extension NodeReport {
    /// The value of `APIHeader.fingerprint`. It reveals neither id to a caller without a token. It is not a secret, so it exposes a wrong
    /// address but not an impostor; only HTTPS does that.
    package static func fingerprint(of node: NodeID, in clusterID: String) -> String {
        SHA256.hash(Array("\(clusterID)/\(node.rawValue)".utf8)).hex
    }

    package func hasReplica(of filesystem: FilesystemID) -> Bool {
        groups.contains { $0.filesystem == filesystem && ($0.voters.contains(node) || $0.learners.contains(node)) }
    }
}

/// Where a node serves something: `http` at `127.0.0.1:8080`.
package struct Endpoint: Sendable, Hashable {
    package var name: String
    package var address: String
    package init(name: String, address: String) {
        self.name = name
        self.address = address
    }
}

extension JSONWriter {
    /// `{"http": "127.0.0.1:8080", …}`
    package mutating func field(_ name: String, endpoints: [Endpoint]) {
        key(name)
        object { for endpoint in endpoints { $0.field(endpoint.name, endpoint.address) } }
    }
}

extension JSON {
    package func endpoints(_ name: String) throws(FileFailure) -> [Endpoint] {
        guard case .object(let members)? = self[name] else { throw Self.invalid(name, "must be an object") }
        return members.map { Endpoint(name: $0.name, address: $0.value.text ?? "") }
    }

    fileprivate func nodes(_ name: String) throws(FileFailure) -> [NodeID] {
        try array(name).map { NodeID($0.uint64 ?? 0) }
    }
}

extension NodeReport: JSONEncodable {
    package func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("node", node.rawValue)
            $0.field("region", region.name)
            $0.field("cluster", cluster)
            if let clusterID { $0.field("cluster_id", clusterID) }
            $0.field("loading", isLoading)
            $0.field("version", version)
            $0.field("state", state)
            $0.field("pid", process)
            $0.field("uptime_s", uptimeSeconds)
            $0.field("data_dir", dataDirectory)
            $0.field("endpoints", endpoints: endpoints)
            $0.field("groups", groups)
            $0.field("outages", outages)
            $0.field("partial_faults", partialFaults)
            $0.field("timeline", timeline)
            $0.field("content", content)
            $0.field("feature_level", featureLevel)
            $0.field("supported_feature_level", supportedFeatureLevel)
            if let pendingUpgrade { $0.field("pending_upgrade", pendingUpgrade) }
            if let certificateExpiry { $0.field("certificate_expiry_s", certificateExpiry) }
        }
    }

    package init(json: JSON) throws(FileFailure) {
        self.init(
            node: NodeID(try json.unsigned("node")), region: RegionID(try json.string("region")), cluster: try json.string("cluster"),
            version: try json.string("version"), state: try json.string("state"), process: Int(try json.unsigned("pid")),
            uptimeSeconds: try json.real("uptime_s"), dataDirectory: try json.string("data_dir"),
            endpoints: try json.endpoints("endpoints"),
            groups: try json.rows("groups") { json throws(FileFailure) in try GroupReport(json: json) })
        clusterID = json["cluster_id"]?.text
        isLoading = try json.bool("loading")
        featureLevel = json["feature_level"]?.uint64
        pendingUpgrade = json["pending_upgrade"]?.text
        supportedFeatureLevel = json["supported_feature_level"]?.uint64
        certificateExpiry = json["certificate_expiry_s"].flatMap { CertificateExpiry(json: $0) }
        if json["outages"] != nil { outages = try json.rows("outages") { json throws(FileFailure) in try Outage(json: json) } }
        if json["partial_faults"] != nil { partialFaults = try json.array("partial_faults").compactMap { PartialFault(json: $0) } }
        if json["timeline"] != nil { timeline = try json.array("timeline").compactMap { TimelineEntry(json: $0) } }
        if json["content"] != nil { content = try json.rows("content") { json throws(FileFailure) in try ContentHealth(json: json) } }
    }
}

/// A replicated group as this node sees it.
package struct GroupReport: Sendable, Hashable, JSONEncodable {
    package var id: GroupID
    package var filesystem: FilesystemID?
    package var role: String
    package var term: UInt64
    package var leader: NodeID?
    package var commitIndex: UInt64
    package var appliedIndex: UInt64
    package var digest: Digest?
    package var voters: [NodeID]
    package var learners: [NodeID]
    package var version: VersionID
    /// Why the replica has halted and what to do; nil while it runs.
    package var halted: String?
    /// The replica has halted because it differs from the others.
    package var hasDiverged = false
    /// The name of a halted replica's group, such as "volume 'data'".
    package var subject: String?
    /// Stored bytes and regular files of the file system, without its history. Reported only on request.
    package var bytes: UInt64?
    package var files: UInt64?

    package init(
        id: GroupID, filesystem: FilesystemID?, role: String, term: UInt64, leader: NodeID?, commitIndex: UInt64, appliedIndex: UInt64,
        digest: Digest?, voters: [NodeID], learners: [NodeID], version: VersionID
    ) {
        self.id = id
        self.filesystem = filesystem
        self.role = role
        self.term = term
        self.leader = leader
        self.commitIndex = commitIndex
        self.appliedIndex = appliedIndex
        self.digest = digest
        self.voters = voters
        self.learners = learners
        self.version = version
    }

    package func write(to writer: inout JSONWriter) {
        writer.object { writer in
            writer.field("group", id.rawValue)
            writer.field("filesystem", filesystem?.description)
            writer.field("role", role)
            writer.field("term", term)
            writer.field("leader", leader?.rawValue)
            writer.field("commit_index", commitIndex)
            writer.field("applied_index", appliedIndex)
            writer.field("digest", digest?.hex)
            writer.key("voters")
            writer.array { for node in voters { $0.value(node.rawValue) } }
            writer.key("learners")
            writer.array { for node in learners { $0.value(node.rawValue) } }
            writer.field("version", version.rawValue)
            writer.field("halted", halted)
            writer.field("diverged", hasDiverged)
            if let subject { writer.field("subject", subject) }
            if let bytes { writer.field("bytes", bytes) }
            if let files { writer.field("files", files) }
        }
    }

    package init(json: JSON) throws(FileFailure) {
        self.init(
            id: GroupID(try json.unsigned("group")), filesystem: json["filesystem"]?.text.flatMap { FilesystemID($0) },
            role: try json.string("role"), term: try json.unsigned("term"), leader: json["leader"]?.uint64.map { NodeID($0) },
            commitIndex: try json.unsigned("commit_index"), appliedIndex: try json.unsigned("applied_index"),
            digest: json["digest"]?.text.flatMap { Digest(hex: $0) }, voters: try json.nodes("voters"),
            learners: try json.nodes("learners"),
            version: VersionID(try json.unsigned("version")))
        (halted, subject) = (json["halted"]?.text, json["subject"]?.text)
        if json["diverged"] != nil { hasDiverged = try json.bool("diverged") }
        bytes = json["bytes"]?.uint64
        files = json["files"]?.uint64
    }
}
