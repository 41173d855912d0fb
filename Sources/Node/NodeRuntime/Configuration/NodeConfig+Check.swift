package import NodeAPI
internal import Primitives

/// A mistake in a configuration file, by file and key.
package struct ConfigError: Error, Hashable, Sendable, CustomStringConvertible {
    package let file: String
    package let key: String
    package let reason: String
    package init(file: String, key: String, reason: String) {
        self.file = file
        self.key = key
        self.reason = reason
    }
    package var description: String { "configuration \(file): \(key.isEmpty ? "" : "\(key): ")\(reason)" }
}

extension NodeConfig {
    /// The first thing that is wrong with the values, in the words of the file.
    package func check(file: String) throws(ConfigError) {
        func fail(_ key: String, _ reason: String) -> ConfigError { ConfigError(file: file, key: key, reason: reason) }
        func range<Value: Comparable & Sendable>(_ key: String, _ value: Value, _ allowed: ClosedRange<Value>) throws(ConfigError) {
            guard allowed.contains(value) else {
                throw fail(key, "\(value) is out of range; \(allowed.lowerBound) to \(allowed.upperBound)")
            }
        }
        guard Self.isName(node.name) else { throw fail("node.name", "use 1 to 64 of A-Z a-z 0-9 - _ .") }
        guard Self.isName(node.region) else { throw fail("node.region", "use 1 to 64 of A-Z a-z 0-9 - _ .") }
        guard node.zone.map(Self.isName) != false else { throw fail("node.zone (or ATOLL_ZONE)", "use 1 to 64 of A-Z a-z 0-9 - _ .") }
        guard Base62.decode(cluster.id[...]) != nil else {
            throw fail("cluster.id", "must be 22 characters of 0-9A-Za-z, as `atoll ca init` prints")
        }
        guard Self.isName(cluster.name) else { throw fail("cluster.name", "use 1 to 64 of A-Z a-z 0-9 - _ .") }
        for (key, path) in [
            ("data_dir", dataDirectory), ("tls_dir", tlsDirectory), ("gossip_key_file", gossipKeyFile),
            ("admin_token_file", adminTokenFile),
        ] where path.isEmpty { throw fail(key, "must not be empty") }
        for (key, host) in [
            ("listen.host", listen.host), ("listen.peer_host", listen.peerHost), ("listen.gossip_host", listen.gossipHost),
            ("listen.http_host", listen.httpHost), ("listen.https_host", listen.httpsHost), ("nfs.host", nfs?.host), ("s3.host", s3?.host),
        ] where host == "" {
            throw fail(key, "must not be empty; 127.0.0.1 for this machine only, 0.0.0.0 for all interfaces")
        }
        for (key, port) in [("listen.peer", listen.peer), ("listen.gossip", listen.gossip), ("listen.http", listen.http ?? 0)] {
            try range(key, port, 0...65_535)
        }
        guard listen.peer == 0 || listen.peer != listen.http else { throw fail("listen.http", "is the same port as listen.peer") }
        if let port = listen.https { try range("listen.https", port, 0...65_535) }
        try checkHTTPS(file)
        try checkMembers(file)
        if let nfs {
            try range("nfs.port", nfs.port, 0...65_535)
            guard nfs.port == 0 || nfs.port != listen.http && nfs.port != listen.peer else {
                throw fail("nfs.port", "is the same port as listen.http or listen.peer")
            }
            guard ["root", "none", "all"].contains(nfs.squash) else { throw fail("nfs.squash", "must be root, none or all") }
            try checkRules(nfs.rules, file)
            guard ["read-write", "read-only", "none"].contains(nfs.defaultAccess) else {
                throw fail("nfs.default_access", "must be read-write, read-only or none")
            }
            try range("nfs.connections", nfs.connections, 1...65_536)
            try range("nfs.delegations", nfs.delegations, 0...65_536)
            try range("nfs.commit_every_s", nfs.commitEvery, 1...3_600)
            try range("nfs.poll_us", nfs.pollMicroseconds, 0...5_000)
            guard ["off", "allowed", "required"].contains(nfs.tls) else { throw fail("nfs.tls", "must be off, allowed or required") }
            guard !nfs.requireCertificate || nfs.tls == "required" else {
                throw fail("nfs.require_certificate", "needs nfs.tls: required; clients without TLS present no certificate")
            }
        }
        if let s3 {
            try range("s3.port", s3.port, 0...65_535)
            try range("s3.upload_expiry_s", s3.uploadExpirySeconds, 1...31_536_000)
            if let (key, reason) = s3.invalidName { throw fail(key, reason) }
            let others: [(String, Int?)] = [
                ("listen.http", listen.http), ("listen.https", listen.https), ("listen.peer", listen.peer), ("nfs.port", nfs?.port),
            ]
            for (key, other) in others where s3.port != 0 && s3.port == other { throw fail("s3.port", "is the same port as \(key)") }
            guard !s3.tls || listen.https != nil else { throw fail("s3.tls", "needs listen.https, whose certificate it uses") }
        }
        if let objectStore {
            try range("object_store.cache_bytes", objectStore.cacheBytes, ObjectStoreSettings.cacheRange)
            try range("object_store.upload_after_s", objectStore.uploadAfterSeconds, 1...86_400)
            guard objectStore.keyFile != nil || objectStore.previousKeyFiles?.isEmpty != false else {
                throw fail("object_store.previous_key_files", "needs object_store.key_file")
            }
            // A longer wait would outlast the request's deadline, and the client would not learn the cause.
            if let seconds = objectStore.backlogTimeoutSeconds { try range("object_store.backlog_timeout_s", seconds, 1...20) }
        }
        try range("http.request_limit", http.requestLimit, 16...65_536)
        try range("http.window_bytes", http.windowBytes, 65_536...4_194_304)
        try range("http.windows_in_flight", http.windowsInFlight, 1...64)
        if let bytes = limits.readCacheBytes { try range("limits.read_cache_bytes", bytes, 16 << 20...1 << 50) }
        try range("limits.cache_bytes", limits.cacheBytes, 16 << 20...1 << 40)
        try range("limits.disk_reserve_bytes", limits.diskReserveBytes, 64 << 20...1 << 50)
        if let files = limits.files { try range("limits.files", files, 0...1 << 40) }
        try range("limits.sessions", limits.sessions, 16...1_000_000)
        try range("limits.weight", limits.weight, 1...1_048_576)
        try range("limits.replica_grace_s", limits.replicaGraceSeconds, 5...86_400)
        guard node.id > 0 else { throw fail("node.id", "must be the node id in the node's certificate (1 or higher)") }
        try range("limits.scrub_bytes_per_s", limits.scrubBytesPerSecond, 64 << 10...10 << 30)
        if let seconds = limits.trashSeconds { try range("limits.trash_s", seconds, 0...31_536_000) }
        try range("limits.upkeep_interval_s", limits.upkeepIntervalSeconds, 1...86_400)
        try range("limits.garbage_grace_s", limits.garbageGraceSeconds, 1...2_592_000)
        try range("limits.repair_bytes_per_s", limits.repairBytesPerSecond, 64 << 10...10 << 30)
    }

    private func checkHTTPS(_ file: String) throws(ConfigError) {
        func fail(_ key: String, _ reason: String) -> ConfigError { ConfigError(file: file, key: key, reason: reason) }
        let files = [("http.certificate_file", http.certificateFile), ("http.key_file", http.keyFile)]
        guard let port = listen.https else {
            guard listen.http != nil else { throw fail("listen.http", "can be off only with listen.https") }
            for (key, value) in files + [("listen.https_host", listen.httpsHost)] where value != nil {
                throw fail(key, "has no effect without listen.https; set that to a port, such as 7443")
            }
            return
        }
        for (key, other) in [("listen.http", listen.http ?? 0), ("listen.peer", listen.peer), ("nfs.port", nfs?.port ?? 0)] {
            guard port == 0 || port != other else { throw fail("listen.https", "is the same port as \(key)") }
        }
        for (key, value) in files where value == nil && files.contains(where: { $0.1 != nil }) {
            throw fail(key, "is missing; set both http.certificate_file and http.key_file, or neither")
        }
    }

    private func checkRules(_ rules: [NFSSettings.Rule], _ file: String) throws(ConfigError) {
        func fail(_ key: String, _ reason: String) -> ConfigError { ConfigError(file: file, key: "nfs.rules\(key)", reason: reason) }
        guard rules.count <= 256 else { throw fail("", "must have at most 256 rules") }
        for (index, rule) in rules.enumerated() {
            guard IPNetwork(rule.network) != nil else {
                throw fail(
                    "[\(index)].network", "\"\(rule.network.prefix(80))\" is not a valid network; use 10.1.0.0/16, fd00::/8 or an address")
            }
            guard ["read-write", "read-only", "none"].contains(rule.access) else {
                throw fail("[\(index)].access", "must be read-write, read-only or none")
            }
            guard ["root", "none", "all", nil].contains(rule.squash) else { throw fail("[\(index)].squash", "must be root, none or all") }
        }
    }

    private func checkMembers(_ file: String) throws(ConfigError) {
        func fail(_ key: String, _ reason: String) -> ConfigError { ConfigError(file: file, key: key, reason: reason) }
        guard seeds.count <= 64 else { throw fail("seeds", "must have at most 64 entries") }
        for (index, seed) in seeds.enumerated() {
            guard HostPort(seed) != nil else { throw fail("seeds[\(index)]", "\"\(seed.prefix(80))\" is not a valid host:port") }
        }
        guard bootstrap.count <= 1_024 else { throw fail("bootstrap", "must have at most 1,024 entries") }
        for (index, member) in bootstrap.enumerated() {
            let key = "bootstrap[\(index)]"
            guard member.id == UInt64(index) + 1 else { throw fail("\(key).id", "ids must be 1, 2, … in order; expected \(index + 1)") }
            guard Self.isName(member.name) else { throw fail("\(key).name", "use 1 to 64 of A-Z a-z 0-9 - _ .") }
            guard Self.isName(member.region) else { throw fail("\(key).region", "use 1 to 64 of A-Z a-z 0-9 - _ .") }
            for case (let name, let address?) in [("peer", member.peer), ("gossip", member.gossip), ("http", member.http)] {
                guard HostPort(address) != nil else { throw fail("\(key).\(name)", "\"\(address.prefix(80))\" is not a valid host:port") }
            }
        }
        guard bootstrap.isEmpty || bootstrap.contains(where: { $0.id == node.id && $0.name == node.name && $0.region == node.region })
        else {
            throw fail("bootstrap", "does not list this node (\(node.id), \(node.name), \(node.region))")
        }
        guard !bootstrap.isEmpty || !seeds.isEmpty else {
            throw fail("seeds", "list a node to join through, or the initial nodes under bootstrap")
        }
    }

    private static func isName(_ text: String) -> Bool {
        (1...64).contains(text.utf8.count)
            && text.utf8.allSatisfy { byte in
                switch byte {
                case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"), UInt8(ascii: "0")...UInt8(ascii: "9"),
                    UInt8(ascii: "-"), UInt8(ascii: "_"), UInt8(ascii: "."):
                    true
                default: false
                }
            }
    }
}
