import APIClient
import Console
import Foundation
import NIOCore
import Synchronization

/// `atoll csi`: the Identity and Node services of CSI 1.x, and the kubelet's Registration service. It keeps no state.
///
/// Field numbers are those of csi.proto and of pluginregistration/v1/api.proto.
package final class NodePlugin: Sendable {
    private let name: String
    private let version: String
    private let nodeID: String
    private let endpoint: String
    private let caFile: String?
    private let mounterSocket: String
    private let events: PodEvents?
    /// The targets of the calls in progress. An unpublish must not overtake a publish that the kubelet has abandoned.
    private let busyTargets = Mutex<Set<String>>([])

    package init(name: String, version: String, nodeID: String, endpoint: String, caFile: String?, mounterSocket: String, events: Bool)
        throws
    {
        guard let address = APIAddress.parse(endpoint) else {
            throw CommandFailure.usage("csi", "--endpoint", "\"\(endpoint)\" is not a valid address", hint: "give https://HOST:PORT")
        }
        if let caFile { _ = try LocalFiles.text(caFile) }
        (self.name, self.version, self.nodeID, self.endpoint) = (name, version, nodeID, address)
        (self.caFile, self.mounterSocket) = (caFile, mounterSocket)
        self.events = events ? try PodEvents(component: name) : nil
    }

    /// Serves until SIGTERM. `kubeletSocket` is the path of `socket` as the kubelet sees it.
    package func run(socket: String, kubeletSocket: String) async throws {
        let stop = StopRequest()
        let listener = try await UnaryCall.listen(at: socket) { [self] method, request in
            do { return try await call(method, request, kubeletSocket: kubeletSocket) } catch {
                Terminal.error("\(Terminal.escaped(method)): \(RPCError(error).message)")
                throw error
            }
        }
        Terminal.error("\(name) is listening on \(socket)")
        _ = await stop.wait()
        try? await listener.close()
    }

    private func call(_ method: String, _ request: ProtobufMessage, kubeletSocket: String) async throws -> [ProtobufField] {
        switch method {
        case "/pluginregistration.Registration/GetInfo":
            return [.string(1, "CSIPlugin"), .string(2, name), .string(3, kubeletSocket), .string(4, "1.0.0")]
        case "/pluginregistration.Registration/NotifyRegistrationStatus":
            let refusal = "the kubelet refused the registration: \(Terminal.escaped(try request.string(2)))"
            Terminal.error(request.number(1) != 0 ? "registered with the kubelet" : refusal)
        case "/csi.v1.Identity/GetPluginInfo": return [.string(1, name), .string(2, version)]
        case "/csi.v1.Identity/GetPluginCapabilities": break
        case "/csi.v1.Identity/Probe": return [.message(1, [.number(1, 1)])]
        case "/csi.v1.Node/NodeGetInfo": return [.string(1, nodeID)]
        case "/csi.v1.Node/NodeGetCapabilities":
            // GET_VOLUME_STATS, VOLUME_CONDITION and VOLUME_MOUNT_GROUP.
            return [2, 4, 6].map { (type: UInt64) in .message(1, [.message(1, [.number(1, type)])]) }
        case "/csi.v1.Node/NodePublishVolume":
            try await exclusively(try Self.target(of: request, field: 4)) { try await publish(request, at: $0) }
        case "/csi.v1.Node/NodeUnpublishVolume":
            try await exclusively(try Self.target(of: request, field: 2)) { try await send(.unpublish(target: $0)) }
        case "/csi.v1.Node/NodeGetVolumeStats": return try await statistics(of: try Self.target(of: request, field: 2))
        default: throw RPCError(.unimplemented, "unknown method \(method)")
        }
        return []
    }

    private static func target(of request: ProtobufMessage, field: UInt64) throws -> String {
        guard try !request.string(1).isEmpty else { throw RPCError(.invalidArgument, "volume_id is missing") }
        let path = try request.string(field)
        let names = path.split(separator: "/").filter { $0 != "." }
        guard path.hasPrefix("/"), names.count > 1, !names.contains(".."), !path.utf8.contains(0) else {
            throw RPCError(.invalidArgument, "invalid target path '\(path)'; expected an absolute path")
        }
        return "/" + names.joined(separator: "/")
    }

    private func exclusively(_ target: String, _ body: (String) async throws -> Void) async throws {
        guard busyTargets.withLock({ $0.insert(target).inserted }) else {
            throw RPCError(.aborted, "another call for \(target) is in progress")
        }
        defer { _ = busyTargets.withLock { $0.remove(target) } }
        try await body(target)
    }

    private func publish(_ request: ProtobufMessage, at target: String) async throws {
        let context = try request.map(8)
        let capability = try Capability(try request.message(5))
        let attributes = try VolumeAttributes(context, readOnly: request.number(6) != 0 || capability.isReadOnly)
        let token = try Self.token(in: try request.map(7), for: attributes)
        var identity = attributes.given
        (identity["volume_id"], identity["readOnly"]) = (try request.string(1), "\(attributes.isReadOnly)")
        identity["group"] = capability.group.map { "\($0)" }
        // A kubelet that restarts repeats its calls. They must succeed although the cluster is down, or the volume has been renamed.
        do {
            try await send(.confirm(target: target, identity: identity, token: token))
            return
        } catch let error as RPCError where error.code == .notFound {}

        let arguments = try await mountArguments(attributes, token: token) + (capability.group.map { ["--group=\($0)"] } ?? [])
        let names = ["namespace", "name", "uid"].compactMap { context["csi.storage.k8s.io/pod.\($0)"] }
        let pod = names.count == 3 ? PodReference(namespace: names[0], name: names[1], uid: names[2]) : nil
        let order = MountOrder(
            target: target, identity: identity, label: attributes.label, endpoint: endpoint, arguments: arguments, pod: pod)
        try await send(.publish(order: order, token: token))
    }

    /// The first line of the Secret's key, as in a token file.
    private static func token(in secrets: [String: String], for attributes: VolumeAttributes) throws -> String {
        let token = secrets["token"]?.split(whereSeparator: \.isNewline).first?.trimmingCharacters(in: .whitespaces) ?? ""
        guard (1...4_096).contains(token.utf8.count), token.utf8.allSatisfy({ (0x20..<0x7f).contains($0) }) else {
            throw RPCError(
                .invalidArgument,
                "cannot mount \(attributes.label): the token is missing or not ASCII; nodePublishSecretRef must name a Secret with the key 'token'"
            )
        }
        return token
    }

    private func mountArguments(_ attributes: VolumeAttributes, token: String) async throws -> [String] {
        let options = APIClientOptions(timeout: .seconds(20), retryFor: .seconds(3))
        let client = APIClient(address: endpoint, token: token, options: options, trust: ClientTrust(caFile: caFile))
        defer { Task { await client.shutdown() } }
        return try await VolumeLookup(attributes: attributes, client: client).mountArguments()
    }

    private func statistics(of target: String) async throws -> [ProtobufField] {
        let reply = try await send(.statistics(target: target))
        var fields: [ProtobufField] = []
        for case (let usage?, let unit) in [(reply.bytes, UInt64(1)), (reply.inodes, 2)] {
            fields.append(.message(1, [.number(1, usage.available), .number(2, usage.total), .number(3, usage.used), .number(4, unit)]))
        }
        return fields + [.message(2, [.number(1, reply.problem == nil ? 0 : 1), .string(2, reply.problem ?? "the volume is mounted")])]
    }

    @discardableResult
    private func send(_ action: MounterRequest.Action) async throws -> MounterReply {
        let request = MounterRequest(action: action, authorities: caFile.flatMap { try? LocalFiles.text($0) })
        let reply = try await MounterSocket.send(request, to: mounterSocket)
        guard let error = reply.error else { return reply }
        if let pod = reply.pod { await events?.warn(pod, reason: "CommitFailed", message: error.message) }
        throw error
    }
}

/// A VolumeCapability message.
private struct Capability {
    /// The others change nothing: every mount has them.
    private static let flags = ["ro", "rw", "nosuid", "nodev", "noatime"]

    let isReadOnly: Bool
    /// The pod's fsGroup.
    let group: UInt32?

    init(_ message: ProtobufMessage?) throws {
        guard let message else { throw RPCError(.invalidArgument, "volume_capability is missing") }
        guard let mount = try message.message(2) else {
            throw RPCError(.invalidArgument, "Atoll has no block volumes; use volumeMode: Filesystem")
        }
        let (flags, text) = (try mount.strings(2), try mount.string(3))
        if let unknown = flags.first(where: { !Self.flags.contains($0) }) {
            throw RPCError(.invalidArgument, "unsupported mount option '\(unknown)'; remove it from mountOptions")
        }
        // SINGLE_NODE_READER_ONLY and MULTI_NODE_READER_ONLY.
        isReadOnly = try flags.contains("ro") || [2, 3].contains(message.message(3)?.number(1))
        group = UInt32(text)
        guard text.isEmpty || group != nil else { throw RPCError(.invalidArgument, "invalid mount group '\(text)'; expected a number") }
    }
}
