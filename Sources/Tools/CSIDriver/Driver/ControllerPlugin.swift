import APIClient
import APISchema
import FileAPI
import MountHost
import Primitives

/// `atoll csi controller`: the Controller service of CSI 1.x. A claim is a file system, and its size is that file system's quota.
///
/// Field numbers are those of csi.proto.
package struct ControllerPlugin: Sendable {
    /// The attributes that a StorageClass may set.
    private static let parameters =
        ["kind", "environment", "region", "owner", "mode", "keepVersions", "keepFor"]
        + MountSpec.Option.sharing.map { OptionSyntax.csi.name($0) }

    private let identity: PluginIdentity
    private let cluster: ClusterAccess

    package init(name: String, version: String, endpoint: String, caFile: String?) throws {
        (identity, cluster) = (PluginIdentity(name: name, version: version), try ClusterAccess(endpoint: endpoint, caFile: caFile))
    }

    /// Serves until SIGTERM.
    package func run(socket: String) async throws { try await identity.serve(at: socket) { try await call($0, $1) } }

    private func call(_ method: String, _ request: ProtobufMessage) async throws -> [ProtobufField] {
        switch method {
        case "/csi.v1.Controller/ControllerGetCapabilities":
            // CREATE_DELETE_VOLUME, EXPAND_VOLUME and SINGLE_NODE_MULTI_WRITER.
            return [1, 9, 13].map { (type: UInt64) in .message(1, [.message(1, [.number(1, type)])]) }
        case "/csi.v1.Controller/CreateVolume": return try await create(request)
        case "/csi.v1.Controller/DeleteVolume": return try await delete(request)
        case "/csi.v1.Controller/ControllerExpandVolume": return try await expand(request)
        case "/csi.v1.Controller/ValidateVolumeCapabilities": return try await validate(request)
        default: throw RPCError(.unimplemented, "unknown method \(method)")
        }
    }

    private func create(_ request: ProtobufMessage) async throws -> [ProtobufField] {
        let (name, capacity) = (try request.string(1), try CapacityRange(try request.message(2)))
        guard !name.isEmpty else { throw RPCError(.invalidArgument, "name is missing") }
        for capability in try Self.capabilities(request) { _ = try Capability(capability) }
        guard try request.message(6) == nil, try request.map(8).isEmpty else {
            throw RPCError(.invalidArgument, "a claim cannot have a dataSource or a volumeAttributesClassName; remove it")
        }
        var context = try request.map(4).filter { !$0.key.hasPrefix("csi.storage.k8s.io/") }
        if let unknown = context.keys.sorted().first(where: { !Self.parameters.contains($0) }) {
            throw RPCError(
                .invalidArgument, "unknown parameter '\(unknown.prefix(100))'; expected \(Self.parameters.joined(separator: ", "))")
        }
        context["name"] = name
        let attributes = try VolumeAttributes(context, readOnly: false)
        var new = attributes.newFilesystem
        new.quotaBytes = capacity.bytes
        let (id, quota) = try await calling(request, secrets: 5, "cannot create \(attributes.label)") { [new] client in
            let id = try await client.createFilesystem(new).id
            return (id, try await client.space(of: id).quota.bytes)
        }
        guard capacity.admits(quota) else { throw RPCError(.alreadyExists, "\(attributes.label) exists already, with another quota") }
        context["id"] = id.description
        // These have taken effect, and the node plugin has no use for them.
        for key in ["keepVersions", "keepFor"] { context[key] = nil }
        let entries = context.sorted { $0.key < $1.key }.map { ProtobufField.message(3, [.string(1, $0.key), .string(2, $0.value)]) }
        return [.message(1, [.number(1, quota ?? 0), .string(2, VolumeHandle(id: id, name: name).text)] + entries)]
    }

    private func delete(_ request: ProtobufMessage) async throws -> [ProtobufField] {
        // This plugin has not created it, so there is nothing of its own to delete.
        guard let handle = try VolumeHandle(request) else { return [] }
        do {
            try await calling(request, secrets: 2, "cannot delete \(handle.label)") { client in
                let found = try await client.filesystem(handle.id)
                guard found.name == handle.name else {
                    throw RPCError(
                        .failedPrecondition,
                        "\(handle.label) has been renamed to '\(found.label)', and is kept; set the PersistentVolume's reclaim policy to Retain"
                    )
                }
                try await client.delete(handle.id)
            }
        } catch let error as RPCError where error.code == .notFound {}
        return []
    }

    /// A quota that an operator has raised or removed stays as it is.
    private func expand(_ request: ProtobufMessage) async throws -> [ProtobufField] {
        let (handle, capacity) = (try VolumeHandle(request), try CapacityRange(try request.message(2)))
        guard let bytes = capacity.bytes else { throw RPCError(.invalidArgument, "capacity_range is missing") }
        guard let handle else { throw VolumeHandle.unknown }
        try await calling(request, secrets: 3, "cannot expand \(handle.label)") { client in
            guard let quota = try await client.space(of: handle.id).quota.bytes, quota < bytes else { return }
            _ = try await client.configure(handle.id, quota: QuotaChange(bytes: bytes))
        }
        return [.number(1, bytes)]
    }

    private func validate(_ request: ProtobufMessage) async throws -> [ProtobufField] {
        let (handle, capabilities) = (try VolumeHandle(request), try Self.capabilities(request))
        guard let handle else { throw VolumeHandle.unknown }
        try await calling(request, secrets: 5, "cannot find \(handle.label)") { _ = try await $0.filesystem(handle.id) }
        do { for capability in capabilities { _ = try Capability(capability) } } catch { return [.string(2, RPCError(error).message)] }
        return [.message(1, request.copies(of: 2, as: 1) + request.copies(of: 3, as: 2) + request.copies(of: 4, as: 3))]
    }

    private static func capabilities(_ request: ProtobufMessage) throws -> [ProtobufMessage] {
        let capabilities = try request.messages(3)
        guard !capabilities.isEmpty else { throw RPCError(.invalidArgument, "volume_capabilities is missing") }
        return capabilities
    }

    private func calling<Value>(_ request: ProtobufMessage, secrets: UInt64, _ subject: String, _ body: (APIClient) async throws -> Value)
        async throws -> Value
    {
        let token = try ClusterAccess.token(in: try request.map(secrets), subject, reference: "the StorageClass")
        do { return try await cluster.withClient(token, body) } catch let failure as FileFailure {
            throw RPCError(failure, subject, missing: "check the StorageClass's parameters")
        }
    }
}

/// The volume id of a provisioned claim, `ID:NAME`. The id keeps it from reaching a later file system of the same name.
private struct VolumeHandle {
    static let unknown = RPCError(.notFound, "this driver has not provisioned that volume")

    let id: FilesystemID
    let name: String

    var text: String { "\(id):\(name)" }
    var label: String { "\(id.kind.word)/\(name)" }

    init(id: FilesystemID, name: String) { (self.id, self.name) = (id, name) }

    /// Nil if the request's first field has another form.
    init?(_ request: ProtobufMessage) throws {
        let parts = try request.string(1).split(separator: ":", maxSplits: 1)
        guard !parts.isEmpty else { throw RPCError(.invalidArgument, "volume_id is missing") }
        guard parts.count == 2, let id = FilesystemID(String(parts[0])) else { return nil }
        self.init(id: id, name: String(parts[1]))
    }
}

/// A CapacityRange message. Zero stands for no bound.
private struct CapacityRange {
    private let required: UInt64
    private let limit: UInt64

    /// The quota to set; nil for none.
    var bytes: UInt64? { [required, limit].first { $0 > 0 } }

    init(_ message: ProtobufMessage?) throws {
        (required, limit) = (message?.number(1) ?? 0, message?.number(2) ?? 0)
        guard max(required, limit) <= Int64.max, limit == 0 || required <= limit else {
            throw RPCError(.outOfRange, "invalid capacity_range")
        }
    }

    func admits(_ quota: UInt64?) -> Bool { quota.map { $0 >= required && (limit == 0 || $0 <= limit) } ?? (bytes == nil) }
}
