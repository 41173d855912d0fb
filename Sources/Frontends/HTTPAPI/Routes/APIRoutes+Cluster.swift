internal import APISchema
internal import Catalog
internal import FileAPI
internal import Foundation
internal import HTTPTypes
internal import HummingbirdCore
internal import NIOCore
internal import NodeAPI
internal import Primitives

/// What this node knows: it answers from memory, also while everything else hangs.
extension APIRoutes {
    var cluster: [APIRoute] {
        let service = service
        return [
            APIRoute(
                method: .get, path: "/v1/status", name: "getStatus", about: "This node: state, endpoints, groups.",
                query: [.init(name: "sizes", type: "boolean", about: "report each replica's bytes and files in place of its digest")],
                givesSchema: "Status"
            ) { try await status($0) },
            APIRoute(
                method: .get, path: "/v1/waits", name: "getWaits",
                about: """
                    Up to 100 requests pending on this node for over a second, oldest first. Covers file systems that the \
                    token may read; only admins see catalog changes.
                    """, givesSchema: "Waits"
            ) { request in
                let filesystems = await service.catalog().filesystems
                let waits = await service.waits().filter { wait in
                    guard !request.principal.isAdmin else { return true }
                    return wait.filesystem.flatMap { filesystems[$0] }.map { request.principal.allows($0, write: false) } ?? false
                }
                let node = await service.status().node
                return .json { writer in
                    writer.object {
                        $0.field("node", node.rawValue)
                        $0.field("waits", waits.map(WaitReport.init))
                    }
                }
            },
            APIRoute(
                method: .get, path: "/v1/members", name: "getMembers", about: "The nodes of the cluster as this node sees them.",
                givesSchema: "Members"
            ) { _ in
                let status = await service.status()
                return .json { writer in
                    writer.object {
                        $0.field("node", status.node.rawValue)
                        $0.field("members", status.members.map(MemberReport.init))
                        if status.members.contains(where: { $0.endpoint("https") != nil }), let node = service as? any CertificateService {
                            $0.field("ca", node.certificatesInUse.authorities)
                        }
                    }
                }
            },
            APIRoute(
                method: .get, path: "/v1/regions", name: "getRegions", about: "The measured region-to-region table of this node.",
                givesSchema: "Regions"
            ) { _ in
                let status = await service.status()
                return .json { writer in
                    writer.object {
                        $0.field("node", status.node.rawValue)
                        $0.field("pairs", status.regions.map(RegionPairReport.init))
                    }
                }
            },
        ]
    }

    private func status(_ request: APIRequest) async throws -> Response {
        let wantsSizes = try request.flag("sizes")
        var status = await service.status(with: wantsSizes ? .sizes : .digests)
        if wantsSizes, !request.principal.isAdmin {
            let catalog = await service.catalog()
            status.groups.removeAll { group in
                group.filesystem != nil && catalog.filesystem(of: group.id).map { request.principal.allows($0, write: false) } != true
            }
        }
        if !status.outages.isEmpty || !status.content.isEmpty, !request.principal.isAdmin {
            let catalog = await service.catalog()
            status.content.removeAll { catalog.filesystems[$0.filesystem].map { request.principal.allows($0, write: false) } != true }
            status.outages.removeAll { outage in
                outage.filesystem != nil && catalog.filesystem(of: outage.group).map { request.principal.allows($0, write: false) } != true
            }
        }
        if !request.principal.isAdmin { status.timeline.removeAll(where: \.kind.isOfGroups) }
        return .json(NodeReport(status, process: Int(getpid())))
    }

    /// The same routes, failing while this node's replica of the catalog is halted: its names and tokens are out of date.
    func requiringCatalog(_ routes: [APIRoute]) -> [APIRoute] {
        let service = service
        return routes.map { (route: APIRoute) -> APIRoute in
            let handler = route.handler
            var guarded = route
            guarded.handler = { request in
                if let failure = service.catalogFailure { throw failure }
                return try await handler(request)
            }
            return guarded
        }
    }

    var gossipKeys: [APIRoute] {
        let service = service
        @Sendable func report(reloading: Bool) async throws(FileFailure) -> Response {
            let keys = try await service.gossipKeys(reloading: reloading)
            return .json(GossipKeysReport(node: await service.status().node, opens: keys))
        }
        return [
            APIRoute(
                method: .get, path: "/v1/gossip/keys", name: "getGossipKeys",
                about: "The ids of this node's gossip encryption and decryption keys.", access: .admin, givesSchema: "GossipKeys"
            ) { _ in try await report(reloading: false) },
            APIRoute(
                method: .post, path: "/v1/gossip/keys/reload", name: "reloadGossipKeys",
                about: "Reloads the node's gossip key file. If it is unreadable, the keys are unchanged.", access: .admin,
                givesSchema: "GossipKeys"
            ) { _ in try await report(reloading: true) },
        ]
    }

    var faults: [APIRoute] {
        let service = service
        let isAllowed = configuration.allowFaults
        // In network namespaces a router shapes the links, so the nodes accept no link rules.
        let isLocal = isAllowed || configuration.faults != nil
        @Sendable func refusal(_ operation: String, _ object: String) -> FileFailure {
            FileFailure(
                .notPermitted, operation: operation, object: object, cause: "this node's configuration does not allow faults",
                hint: "faults are for local clusters, started by `atoll up`", reason: .needsLocalCluster)
        }
        @Sendable func stallDisk(_ isStalled: Bool) async throws -> Response {
            guard isLocal else { throw refusal("stall", "disk") }
            try await service.stallDisk(isStalled)
            return Response(status: .noContent)
        }
        return [
            APIRoute(
                method: .put, path: "/v1/faults/disk", name: "stallDisk", about: "Makes this node's syncs hang. Local clusters only.",
                access: .admin, gives: .none, status: 204
            ) { _ in try await stallDisk(true) },
            APIRoute(
                method: .delete, path: "/v1/faults/disk", name: "resumeDisk", about: "Lets this node's syncs finish. Local clusters only.",
                access: .admin, gives: .none, status: 204
            ) { _ in try await stallDisk(false) },
            APIRoute(
                method: .put, path: "/v1/faults/links", name: "putLinkRules",
                about:
                    "Replaces the XDR-encoded rules that delay, throttle or cut this node's links. Local clusters only.",
                access: .admin, takes: .bytes, gives: .none, status: 204
            ) { request in
                guard isAllowed else { throw refusal("set", "link rules") }
                let body = try await request.body(limit: 4 << 20)
                try await service.applyLinkRules(Array(body.readableBytesView))
                return Response(status: .noContent)
            },
        ]
    }
}

extension NodeReport {
    init(_ status: NodeStatus, process: Int) {
        self.init(
            node: status.node, region: status.region, cluster: status.clusterName, version: status.version, state: status.state,
            process: process, uptimeSeconds: status.uptime.inMilliseconds / 1_000, dataDirectory: status.dataDirectory,
            endpoints: status.endpoints.map { Endpoint(name: $0.name, address: $0.address) }, groups: status.groups)
        (outages, content, partialFaults, timeline) = (status.outages, status.content, status.partialFaults, status.timeline)
        featureLevel = UInt64(status.featureLevel.rawValue)
        supportedFeatureLevel = UInt64(status.supportedFeatureLevel.rawValue)
        pendingUpgrade = status.pendingUpgrade.map { "\($0.cause); \($0.hint)" }
        certificateExpiry = status.certificateExpiry
        (clusterID, isLoading) = (status.clusterID, status.isLoading)
    }
}

extension WaitReport {
    init(_ wait: NodeStatus.Wait) {
        self.init(
            operation: wait.operation, object: wait.object, filesystem: wait.filesystem, session: wait.session, waitsFor: wait.waitsFor,
            waitedSeconds: wait.waited.inMilliseconds / 1_000, leftSeconds: wait.left.inMilliseconds / 1_000)
    }
}

extension MemberReport {
    init(_ member: NodeStatus.Member) {
        self.init(
            id: member.id, region: member.region, status: member.status, incarnation: member.incarnation,
            roundTripMilliseconds: member.roundTrip?.inMilliseconds,
            endpoints: member.endpoints.map { Endpoint(name: $0.name, address: $0.address) }, diskBytes: member.diskBytes,
            freeBytes: member.freeBytes)
    }
}

extension RegionPairReport {
    init(_ pair: NodeStatus.RegionPair) {
        self.init(
            from: pair.from, to: pair.to, medianMilliseconds: pair.median.inMilliseconds, p90Milliseconds: pair.p90.inMilliseconds,
            leastMilliseconds: pair.least.inMilliseconds, samples: pair.samples)
    }
}
