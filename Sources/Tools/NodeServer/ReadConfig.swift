import Console
import Foundation
package import NodeAPI
import NodeRuntime
import S3Client
import SettingsFiles
import Workloads
import Yams

/// Reads a node's configuration. Every mistake is one line that names the file and the key.
package enum ReadConfig {
    package static func read(_ path: String) throws -> NodeConfig {
        try parse(LocalFiles.text(path), path: path)
    }

    /// `path` names the file in errors, and is the base of relative paths.
    static func parse(_ text: String, path: String) throws -> NodeConfig {
        let root: Node?
        do {
            try YAMLLimits.check(text, name: path)
            root = try Yams.compose(yaml: text)
        } catch {
            let problem = error as? SettingsError ?? SettingsFile.describe(error, name: path)
            let hint = problem.hint.isEmpty ? "" : "; \(problem.hint)"
            throw ConfigError(file: path, key: problem.key, reason: "line \(problem.line): \(problem.reason)\(hint)")
        }
        guard let root, let mapping = root.mapping else { throw ConfigError(file: path, key: "", reason: "expected a mapping of settings") }
        try checkKeys(mapping, Self.known, file: path, prefix: "")
        var config: NodeConfig
        do {
            config = try YAMLDecoder().decode(NodeConfig.self, from: .mapping(expandingSizes(mapping, file: path)))
        } catch let error as DecodingError {
            throw describe(error, path)
        }
        if config.node.zone == nil, let zone = ProcessInfo.processInfo.environment["ATOLL_ZONE"], !zone.isEmpty { config.node.zone = zone }
        let base = (LocalFiles.absolute(path) as NSString).deletingLastPathComponent
        config.dataDirectory = LocalFiles.absolute(config.dataDirectory, from: base)
        config.tlsDirectory = LocalFiles.absolute(config.tlsDirectory, from: base)
        config.gossipKeyFile = LocalFiles.absolute(config.gossipKeyFile, from: base)
        config.adminTokenFile = LocalFiles.absolute(config.adminTokenFile, from: base)
        config.auditFile = config.auditFile.map { LocalFiles.absolute($0, from: base) }
        config.linkRulesFile = config.linkRulesFile.map { LocalFiles.absolute($0, from: base) }
        config.http.certificateFile = config.http.certificateFile.map { LocalFiles.absolute($0, from: base) }
        config.http.keyFile = config.http.keyFile.map { LocalFiles.absolute($0, from: base) }
        if var store = config.objectStore {
            store.credentialsFile = store.credentialsFile.map { LocalFiles.absolute($0, from: base) }
            store.caFile = store.caFile.map { LocalFiles.absolute($0, from: base) }
            store.keyFile = store.keyFile.map { LocalFiles.absolute($0, from: base) }
            store.previousKeyFiles = store.previousKeyFiles?.map { LocalFiles.absolute($0, from: base) }
            do { _ = try BucketAddress(store) } catch { throw ConfigError(file: path, key: "object_store", reason: error.description) }
            config.objectStore = store
        }
        try config.check(file: path)
        return config
    }

    /// The settings that there are: a misspelt one must not be ignored.
    private static let known: [String: [String]] = [
        "": NodeConfig.CodingKeys.allCases.map(\.rawValue), "node": NodeConfig.Identity.CodingKeys.allCases.map(\.rawValue),
        "cluster": ["id", "name"],
        "listen": NodeConfig.Listen.CodingKeys.allCases.map(\.rawValue), "http": HTTPSettings.CodingKeys.allCases.map(\.rawValue),
        "nfs": NFSSettings.CodingKeys.allCases.map(\.rawValue), "nfs.rules": NFSSettings.Rule.CodingKeys.allCases.map(\.rawValue),
        "s3": S3Settings.CodingKeys.allCases.map(\.rawValue), "object_store": ObjectStoreSettings.CodingKeys.allCases.map(\.rawValue),
        "limits": NodeLimits.CodingKeys.allCases.map(\.rawValue), "bootstrap": ["id", "name", "region", "peer", "gossip", "http"],
    ]

    private static func checkKeys(_ mapping: Node.Mapping, _ known: [String: [String]], file: String, prefix: String) throws {
        for (key, value) in mapping {
            guard let name = key.scalar?.string else {
                throw ConfigError(file: file, key: prefix, reason: "line \(key.mark?.line ?? 1): keys must be strings")
            }
            let allowed = known[prefix] ?? []
            let place = prefix.isEmpty ? name : "\(prefix).\(name)"
            guard allowed.contains(name) else {
                throw ConfigError(
                    file: file, key: place,
                    reason: "line \(key.mark?.line ?? 1): unknown setting; valid settings are \(allowed.sorted().joined(separator: ", "))")
            }
            guard known[place] != nil else { continue }
            if let inner = value.mapping { try checkKeys(inner, known, file: file, prefix: place) }
            for item in value.sequence ?? [] { if let inner = item.mapping { try checkKeys(inner, known, file: file, prefix: place) } }
        }
    }

    /// Replaces sizes with units, such as `4 GiB`, by their bytes.
    private static func expandingSizes(_ root: Node.Mapping, file: String) throws -> Node.Mapping {
        var root = root
        for section in known.keys.sorted() {
            guard var mapping = root[section]?.mapping else { continue }
            for key in known[section] ?? [] where key.contains("_bytes") {
                guard let value = mapping[key], let text = value.scalar?.string, value.int == nil, value.null == nil else { continue }
                guard let bytes = ByteSize.parse(text) else {
                    throw ConfigError(file: file, key: "\(section).\(key)", reason: "must be a size, such as 1048576, 512 MiB or 4GiB")
                }
                mapping[key] = Node(String(bytes))
            }
            root[section] = .mapping(mapping)
        }
        return root
    }

    private static func describe(_ error: DecodingError, _ path: String) -> ConfigError {
        func key(_ path: [any CodingKey]) -> String {
            path.map { $0.intValue.map { "[\($0)]" } ?? $0.stringValue }.joined(separator: ".").replacing(".[", with: "[")
        }
        switch error {
        case .keyNotFound(let missing, let context):
            return ConfigError(file: path, key: key(context.codingPath + [missing]), reason: "is missing")
        case .typeMismatch(let type, let context):
            return ConfigError(file: path, key: key(context.codingPath), reason: "must be \(words(type))")
        case .valueNotFound(let type, let context):
            return ConfigError(file: path, key: key(context.codingPath), reason: "must be \(words(type)), and is empty")
        case .dataCorrupted(let context): return ConfigError(file: path, key: key(context.codingPath), reason: context.debugDescription)
        @unknown default: return ConfigError(file: path, key: "", reason: "\(error)")
        }
    }

    private static func words(_ type: Any.Type) -> String {
        switch type {
        case is Int.Type, is UInt64.Type, is UInt32.Type: "a whole number"
        case is Bool.Type: "true or false"
        case is String.Type: "text"
        default: "a mapping or list"
        }
    }
}

extension BucketAddress {
    init(_ settings: ObjectStoreSettings) throws(BucketFailure) {
        try self.init(url: settings.url, endpoint: settings.endpoint, region: settings.region, caFile: settings.caFile)
    }
}
