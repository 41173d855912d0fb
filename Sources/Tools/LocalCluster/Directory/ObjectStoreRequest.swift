import Console
import Encryption
import Foundation
import NodeAPI
import Primitives
import S3Client
import Workloads
import Yams

/// The buckets requested for the regions of a local cluster. The cluster remembers them, so nodes that are added later get them too.
package struct ObjectStoreRequest: Sendable {
    private static let everyRegion = "*"

    private var wanted: [String: ObjectStoreSettings] = [:]

    package init() {}

    /// Each argument is `[REGION=]s3://BUCKET[/PREFIX]`. Checks that each bucket is writable, with the settings of the AWS variables.
    package init(_ arguments: [String], cache: String?, keyFile: String?) throws {
        if let keyFile {
            guard !arguments.isEmpty else { throw CommandFailure.usage("up", "--object-key-file", "it needs --object-store") }
            do { _ = try EncryptionKey(file: keyFile, mustBePrivate: true) } catch { throw CommandFailure.usage("up", "", "\(error)") }
        }
        let cacheBytes = try cache.map { text in
            guard !arguments.isEmpty else { throw CommandFailure.usage("up", "--object-cache", "it needs --object-store") }
            guard let bytes = try? SettingsNode(.scalar(text), file: "", line: 1, path: "").bytes(in: ObjectStoreSettings.cacheRange) else {
                throw CommandFailure.usage("up", "--object-cache \(text)", "give at least 16MiB, such as 512MiB or 100GiB")
            }
            return bytes
        }
        for argument in arguments {
            let fields = argument.hasPrefix(BucketAddress.scheme) ? [] : argument.split(separator: "=", maxSplits: 1).map(String.init)
            let (region, url) = fields.count == 2 ? (fields[0], fields[1]) : (Self.everyRegion, argument)
            guard wanted[region] == nil else { throw CommandFailure.usage("up", "--object-store", "a region can have only one bucket") }
            let client = try Self.probe(url)
            let address = client.address
            var settings = ObjectStoreSettings(url: url)
            (settings.endpoint, settings.region) = (address.endpoint, address.region)
            settings.caFile = address.caFile.map { LocalFiles.absolute($0) }
            settings.credentialsFile = client.usesRole ? nil : "../../" + Self.credentialsName(region)
            settings.cacheBytes = cacheBytes ?? settings.cacheBytes
            settings.keyFile = keyFile.map { LocalFiles.absolute($0) }
            wanted[region] = settings
        }
    }

    private static func credentialsName(_ region: String) -> String {
        "object-store\(region == everyRegion ? "" : "-" + region).credentials"
    }

    private static func probe(_ url: String) throws -> BucketClient {
        let client: BucketClient
        do { client = try BucketClient(BucketAddress(url: url), retry: .brief) } catch {
            throw CommandFailure.usage("up", "--object-store", error.description)
        }
        do {
            let key = "atoll-probe-\(UInt64.random(in: .min ... .max))"
            _ = try client.list(prefix: key)
            try client.put([0], to: key)
            try client.delete(key)
        } catch {
            throw CommandFailure("up", url, error.description, hint: "check the bucket's name, AWS_ENDPOINT_URL, AWS_REGION and the keys")
        }
        return client
    }

    func check(regions: [String]) throws {
        guard let unknown = wanted.keys.sorted().first(where: { $0 != Self.everyRegion && !regions.contains($0) }) else { return }
        throw CommandFailure.usage(
            "up", "--object-store", "unknown region '\(unknown)'", hint: "the cluster has \(regions.joined(separator: ", "))")
    }

    /// Checks that the request can take effect on an existing cluster that grows to `regions`.
    func check(_ file: ClusterFile, regions: [String], in directory: ClusterDirectory) throws {
        try check(regions: regions)
        let stored = try Self.stored(in: directory)
        if let common = wanted[Self.everyRegion], common != stored[Self.everyRegion], regions.contains(where: { wanted[$0] == nil }),
            regions.allSatisfy({ (wanted[$0] ?? stored[$0]) != nil })
        {
            throw CommandFailure.usage("up", "--object-store", "every region already has its own bucket", hint: "omit the option")
        }
        _ = try configurations(of: file, with: stored.merging(wanted) { $1 }, in: directory)
    }

    /// Adds `object_store` to the configurations that lack it. The caller holds the directory's lock.
    func apply(to file: ClusterFile, in directory: ClusterDirectory) throws {
        let known = try Self.stored(in: directory).merging(wanted) { $1 }
        let changes = try configurations(of: file, with: known, in: directory)
        for (region, settings) in wanted where settings.credentialsFile != nil {
            let text = try BucketCredentials.load(file: nil).fileText
            try LocalFiles.write(text, to: "\(directory.path)/\(Self.credentialsName(region))", secret: true)
        }
        if !wanted.isEmpty { try LocalFiles.write(Self.encode(known), to: Self.path(in: directory)) }
        for change in changes { try LocalFiles.write(change.text, to: change.path) }
    }

    private static func path(in directory: ClusterDirectory) -> String { "\(directory.path)/object-stores.yaml" }

    private static func stored(in directory: ClusterDirectory) throws -> [String: ObjectStoreSettings] {
        LocalFiles.exists(path(in: directory)) ? try decode(path(in: directory)) : [:]
    }

    /// The new text of each configuration that lacks `object_store`.
    private func configurations(of file: ClusterFile, with known: [String: ObjectStoreSettings], in directory: ClusterDirectory) throws
        -> [(path: String, text: String)]
    {
        var changes: [(path: String, text: String)] = []
        for node in file.nodes {
            let key = known[node.region] == nil ? Self.everyRegion : node.region
            guard let settings = known[key] else { continue }
            let configuration = directory.configuration(node.name)
            if let present = (try Self.decode(configuration) as NodeConfig).objectStore {
                guard wanted[key] == nil || present == settings else {
                    throw CommandFailure.usage(
                        "up", "--object-store", "node \(node.name) already has other settings",
                        hint: "omit the option, and edit object_store in \(configuration) if necessary")
                }
                continue
            }
            guard directory.state(of: node) == .gone else {
                throw CommandFailure.usage("up", "--object-store", "node \(node.name) is running", hint: "run `atoll down` first")
            }
            changes.append((configuration, try LocalFiles.text(configuration) + "\n" + Self.encode(["object_store": settings])))
        }
        return changes
    }

    private static func encode(_ settings: [String: ObjectStoreSettings]) throws -> String {
        let encoder = YAMLEncoder()
        encoder.options.sortKeys = true
        return try encoder.encode(settings)
    }

    private static func decode<Value: Decodable>(_ path: String) throws -> Value {
        let text = try LocalFiles.text(path)
        guard let value = try? YAMLDecoder().decode(Value.self, from: text) else {
            throw CommandFailure("up", path, "invalid YAML or settings", hint: "undo the last change to this file")
        }
        return value
    }
}
