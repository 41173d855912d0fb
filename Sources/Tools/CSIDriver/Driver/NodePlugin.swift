import Console
import Foundation
import MountHost
import NIOCore
import Synchronization

/// `atoll csi`: the Identity and Node services of CSI 1.x, and the kubelet's Registration service. It keeps no state.
///
/// Field numbers are those of csi.proto and of pluginregistration/v1/api.proto.
package final class NodePlugin: Sendable {
    private let identity: PluginIdentity
    private let nodeID: String
    private let cluster: ClusterAccess
    private let mounterSocket: String
    private let events: PodEvents?
    /// The targets of the calls in progress. An unpublish must not overtake a publish that the kubelet has abandoned.
    private let busyTargets = Mutex<Set<String>>([])
    /// The targets whose last call was an unpublish that failed.
    private let endedTargets = Mutex<Set<String>>([])

    package init(name: String, version: String, nodeID: String, endpoint: String, caFile: String?, mounterSocket: String, events: Bool)
        throws
    {
        (identity, cluster) = (PluginIdentity(name: name, version: version), try ClusterAccess(endpoint: endpoint, caFile: caFile))
        (self.nodeID, self.mounterSocket) = (nodeID, mounterSocket)
        self.events = events ? try PodEvents(component: name) : nil
    }

    /// Serves until SIGTERM. `kubeletSocket` is the path of `socket` as the kubelet sees it.
    package func run(socket: String, kubeletSocket: String) async throws {
        let reporter = Task { await reportNotices() }
        defer { reporter.cancel() }
        try await identity.serve(at: socket) { [self] in try await call($0, $1, kubeletSocket: kubeletSocket) }
    }

    /// The mounter has no access to the Kubernetes API.
    private func reportNotices() async {
        while let events, (try? await Task.sleep(for: .seconds(1))) != nil {
            for notice in (try? await MounterSocket.send(MounterRequest(action: .notices, authorities: nil), to: mounterSocket))?.notices
                ?? []
            {
                await events.record(notice)
            }
        }
    }

    private func call(_ method: String, _ request: ProtobufMessage, kubeletSocket: String) async throws -> [ProtobufField] {
        switch method {
        case "/pluginregistration.Registration/GetInfo":
            return [.string(1, "CSIPlugin"), .string(2, identity.name), .string(3, kubeletSocket), .string(4, "1.0.0")]
        case "/pluginregistration.Registration/NotifyRegistrationStatus":
            guard request.number(1) == 0 else {
                Terminal.error("registered with the kubelet")
                break
            }
            Terminal.error("the kubelet refused the registration: \(Terminal.escaped(try request.string(2)))")
            // The kubelet tries again only for a new socket. The pause lets the reply reach it.
            Task {
                try? await Task.sleep(for: .milliseconds(200))
                Exit.now(1)
            }
        case "/csi.v1.Node/NodeGetInfo": return [.string(1, nodeID)]
        case "/csi.v1.Node/NodeGetCapabilities":
            // GET_VOLUME_STATS, VOLUME_CONDITION, SINGLE_NODE_MULTI_WRITER and VOLUME_MOUNT_GROUP.
            return [2, 4, 5, 6].map { (type: UInt64) in .message(1, [.message(1, [.number(1, type)])]) }
        case "/csi.v1.Node/NodePublishVolume":
            try await exclusively(try Self.target(of: request, field: 4)) { try await publish(request, at: $0) }
        case "/csi.v1.Node/NodeUnpublishVolume":
            try await exclusively(try Self.target(of: request, field: 2)) { try await unpublish($0) }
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

    private func unpublish(_ target: String) async throws {
        endedTargets.withLock { if $0.count < 4_096 { $0.insert(target) } }
        try await send(.unpublish(target: target))
        _ = endedTargets.withLock { $0.remove(target) }
    }

    private func publish(_ request: ProtobufMessage, at target: String) async throws {
        let context = try request.map(8)
        let capability = try Capability(try request.message(5))
        let attributes = try VolumeAttributes(context, readOnly: request.number(6) != 0 || capability.isReadOnly)
        let token = try ClusterAccess.token(in: try request.map(7), "cannot mount \(attributes.label)", reference: "nodePublishSecretRef")
        var identity = attributes.given
        (identity["volume_id"], identity["readOnly"]) = (try request.string(1), "\(attributes.spec.isReadOnly)")
        identity["group"] = capability.group.map { "\($0)" }
        // The kubelet repeats its calls, with the Secret's current token. They must succeed although the cluster is down, or the volume has been renamed.
        let confirmation = MounterRequest.Action.confirm(target: target, identity: identity, token: token)
        _ = endedTargets.withLock { $0.remove(target) }
        do {
            try await send(confirmation)
            return
        } catch let error as RPCError where error.code == .notFound {}

        let names = ["namespace", "name", "uid"].compactMap { context["csi.storage.k8s.io/pod.\($0)"] }
        let pod = names.count == 3 ? PodReference(namespace: names[0], name: names[1], uid: names[2]) : nil
        let resolved = try await cluster.withClient(token) { client in
            try await VolumeLookup(attributes: attributes, pod: pod, client: client).resolve { source in
                let ended = endedTargets.withLock { Array($0) }
                let writer = MounterRequest.Writer(source: source, namespace: pod?.namespace, token: token, endedTargets: ended)
                do { try await send(confirmation, for: writer) } catch let error as RPCError where error.code == .notFound {}
            }
        }
        var spec = resolved.spec
        spec[.group] = capability.group.map { .number(UInt64($0)) }
        // An exclusive writer has the whole volume, whose other sub-paths may belong to other pods.
        if capability.isSingleWriter, attributes.kind == .volume, !spec.isReadOnly, !spec.isOn(.subPath), spec[.exclusive] != .off {
            spec[.exclusive] = .on
            if spec[.takeOver] == nil { spec[.takeOver] = .on }
            // The only writer is always current.
            spec[.reloadEvery] = nil
        }
        let takesOver = spec.isOn(.takeOver)
        if takesOver {
            spec[.exclusive] = nil
            spec[.takeOver] = nil
        }
        // As arguments, because an older mounter refuses those that it does not know, and would ignore a new field.
        let order = MountOrder(
            target: target, identity: identity, label: attributes.label, endpoint: cluster.endpoint,
            arguments: [resolved.source] + spec.arguments, pod: pod, isExclusive: takesOver)
        try await send(.publish(order: order, token: token))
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
    private func send(_ action: MounterRequest.Action, for writer: MounterRequest.Writer? = nil) async throws -> MounterReply {
        let request = MounterRequest(action: action, authorities: cluster.caFile.flatMap { try? LocalFiles.text($0) }, writer: writer)
        let reply = try await MounterSocket.send(request, to: mounterSocket)
        guard let error = reply.error else { return reply }
        if let pod = reply.pod { await events?.record(PodNotice(pod: pod, reason: "CommitFailed", message: error.message)) }
        throw error
    }
}
