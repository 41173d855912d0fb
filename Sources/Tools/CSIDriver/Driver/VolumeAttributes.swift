import APIClient
import FileAPI
import FileCommands
import MountHost
import Primitives

/// The `volumeAttributes` of an inline volume or a PersistentVolume. A pod's author chooses them, so none names a host or a local path.
struct VolumeAttributes: Sendable {
    /// The group is the pod's fsGroup, and no attribute.
    private static let options: [MountSpec.Option] = MountSpec.Option.allCases.filter { $0 != .group }
    private static let known: [String] =
        ["name", "kind", "environment", "create", "id", "region", "owner", "mode", "keepVersions", "keepFor"]
        + options.map { OptionSyntax.csi.name($0) }

    /// The attributes without those that Kubernetes adds.
    let given: [String: String]
    let name: String
    let kind: FilesystemKind
    let environment: String
    let creates: Bool
    let spec: MountSpec
    /// Selects the file system in place of its name. The controller sets it.
    let id: FilesystemID?
    /// The next four apply to what the driver creates.
    let region: RegionID?
    let owner: (user: UInt32, group: UInt32)?
    let mode: UInt32?
    let retention: RetentionChange

    var label: String { "\(kind.word)/\(name)" }
    var subPath: FilePath { spec.text(.subPath).flatMap { FilePath($0) } ?? .root }

    var newFilesystem: NewFilesystem {
        var new = NewFilesystem(kind: kind, name: name, environment: environment, region: region, mode: .createIfMissing)
        (new.rootOwner, new.rootGroup, new.rootMode) = (owner?.user, owner?.group, mode)
        new.retention = retention
        return new
    }

    /// `readOnly` is set if the pod or the claim asks for that.
    init(_ context: [String: String], readOnly: Bool) throws {
        let given = context.filter { !$0.key.hasPrefix("csi.storage.k8s.io/") && !$0.key.hasPrefix("storage.kubernetes.io/") }
        func value<Value>(_ key: String, _ expected: String, _ parse: (String) -> Value?) throws -> Value? {
            guard let text = given[key] else { return nil }
            guard !text.isEmpty, let value = parse(text) else {
                throw RPCError(.invalidArgument, "invalid attribute \(key): '\(text.prefix(100))'; expected \(expected)")
            }
            return value
        }
        if let unknown = given.keys.sorted().first(where: { !Self.known.contains($0) }) {
            throw RPCError(.invalidArgument, "unknown attribute '\(unknown.prefix(100))'; expected \(Self.known.joined(separator: ", "))")
        }
        guard let name = try value("name", "the name of a file system", { $0.contains("/") || $0.utf8.count > 255 ? nil : $0 }) else {
            throw RPCError(.invalidArgument, "the attribute 'name' is missing; set it to the name of a volume or network file system")
        }
        (self.given, self.name) = (given, name)
        kind = try value("kind", "volume or nfs") { word in FilesystemKind.allCases.first { $0.word == word } } ?? .volume
        environment = try value("environment", "the name of an environment") { $0 } ?? "main"
        creates = try value("create", "true or false") { Bool($0) } ?? false
        var chosen = MountSpec()
        for option in Self.options { chosen[option] = try value(OptionSyntax.csi.name(option), option.expectedValue) { option.parse($0) } }
        if readOnly { chosen[.readOnly] = .on }
        // The pods of a claim share its attributes. One that only reads stays current by following, and is no writer.
        if readOnly, context["csi.storage.k8s.io/ephemeral"] != "true" {
            if chosen.isOn(.reloadEvery), chosen[.at] == nil, chosen[.follow] == nil { chosen[.follow] = .on }
            for option in Self.options where option.isForWriters { chosen[option] = nil }
        }
        spec = chosen
        id = try value("id", "the id of a file system of that kind") { [kind] in FilesystemID($0).flatMap { $0.kind == kind ? $0 : nil } }
        region = try value("region", "the name of a region") { RegionID($0) }
        owner = try value("owner", "UID or UID:GID, as numbers") { text -> (user: UInt32, group: UInt32)? in
            let ids = text.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false).map { UInt32($0) }
            guard let user = ids[0], let group = ids[ids.count - 1] else { return nil }
            return (user, group)
        }
        mode = try value("mode", "permissions in octal, such as 770") { UInt32($0, radix: 8).flatMap { $0 <= 0o7777 ? $0 : nil } }
        let versions = try value("keepVersions", "1 to \(Retention.versionRange.upperBound), or default") { text -> UInt32? in
            RetentionText.versionLimit(text)
        }
        let age = try value("keepFor", "a duration such as 12h or 30d, or forever") { text -> UInt64? in
            text == "forever" ? 0 : (try? RetentionText.seconds(text, "keepFor", "csi")).flatMap { $0 > 0 ? $0 : nil }
        }
        retention = RetentionChange(versions: versions, ageSeconds: age)
        guard kind == .volume || retention.isEmpty else {
            throw RPCError(.invalidArgument, "the attributes keepVersions and keepFor are for volumes; remove them, or change kind")
        }
        guard kind == .volume || !spec.isOn(.at) else {
            throw RPCError(.invalidArgument, "the attribute version is for volumes; remove it, or change kind")
        }
        if let obstacle = spec.obstacle(kind: kind, .csi) { throw RPCError(.invalidArgument, "invalid attributes: \(obstacle)") }
    }
}
