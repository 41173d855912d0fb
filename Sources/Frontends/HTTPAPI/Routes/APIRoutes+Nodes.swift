internal import APISchema
internal import Catalog
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import NIOCore
internal import NodeAPI
internal import Primitives

/// The nodes as the catalog has them, and what an operator decides about them.
extension APIRoutes {
    var nodes: [APIRoute] {
        [
            APIRoute(
                method: .get, path: "/v1/nodes", name: "listNodes",
                about: "Current and former nodes, by id: state, weight and what they store.", givesSchema: "Nodes"
            ) { _ in
                let catalog = await service.catalog()
                return .json { $0.object { $0.field("nodes", catalog.nodes.values.map { CatalogNodeReport($0, catalog) }) } }
            },
            APIRoute(
                method: .post, path: "/v1/nodes/{node}/drain", name: "drainNode",
                about: "Drains a node: stops new placements and moves its data to other nodes.", access: .admin, givesSchema: "Node"
            ) { request in try await change(request) { .drainNode($0) } },
            APIRoute(
                method: .post, path: "/v1/nodes/{node}/resume", name: "resumeNode", about: "Cancels a drain.", access: .admin,
                givesSchema: "Node"
            ) { request in try await change(request) { .resumeNode($0) } },
            APIRoute(
                method: .delete, path: "/v1/nodes/{node}", name: "removeNode",
                about:
                    "Permanently removes a drained node; its id is never reused. `force` also removes a lost node; data stored only there is lost.",
                access: .admin,
                query: [.init(name: "force", type: "boolean", about: "remove even if not drained, or if it has last copies")],
                givesSchema: "Node"
            ) { request in
                let force = try request.flag("force")
                if !force { try await requireOtherCopies(than: try await node(of: request), request) }
                return try await change(request) { .removeNode($0, force: force) }
            },
            APIRoute(
                method: .get, path: "/v1/groups/{group}/snapshot", name: "getSnapshot",
                about:
                    "A snapshot of this node's applied state of a group, for repairing a corrupt replica. The header atoll-snapshot has its metadata (XDR in base64), atoll-digest the SHA-256 of the body.",
                access: .admin, gives: .bytes
            ) { try await snapshot($0) },
            APIRoute(
                method: .post, path: "/v1/replicas/check", name: "checkReplicas",
                about: "Compares the replicas of the groups that this node leads, for up to 5 s. A replica that differs halts.",
                access: .admin, givesSchema: "ReplicaCheck"
            ) { _ in .json(try await service.checkReplicas()) },
            APIRoute(
                method: .post, path: "/v1/groups/{group}/rebuild", name: "rebuildReplica",
                about: "Deletes this node's diverged replica of a group, and begins to copy it from the others.", access: .admin,
                gives: .none, status: 204
            ) { request in
                guard let number = UInt64(try request.text("group")) else { throw JSON.invalid("group", "must be a group id") }
                try await service.rebuildReplica(of: GroupID(number))
                return Response(status: .noContent)
            },
            APIRoute(
                method: .post, path: "/v1/recovery", name: "recoverGroups",
                about: "One XDR-encoded step of `atoll node recover` on this node. Returns the positions of its replicas.", access: .admin,
                takes: .bytes, gives: .bytes
            ) { request in
                let report = try await service.recover(Array(try await request.body(limit: 1 << 20).readableBytesView))
                return Response(
                    status: .ok, headers: [.contentType: "application/octet-stream", .contentLength: String(report.count)],
                    body: ResponseBody(byteBuffer: ByteBuffer(bytes: report)))
            },
        ]
    }

    private func snapshot(_ request: APIRequest) async throws -> Response {
        let text = try request.text("group")
        guard let number = UInt64(text) else { throw JSON.invalid("group", "must be a group id") }
        // Groups of different clusters have the same numbers.
        if let asked = try request.argument("cluster") {
            let id = await service.catalog().cluster?.id
            guard id == asked else {
                throw FileFailure(
                    .conflict, operation: "read", object: "group \(number)",
                    cause: "this node is of cluster \(id ?? "none"), not of \(asked)", hint: "use a node of that cluster")
            }
        }
        guard let (metadata, content) = await service.snapshot(of: GroupID(number)) else {
            throw FileFailure(
                .notFound, operation: "read", object: "group \(number)", cause: "this node has no replica of it", hint: "try another node")
        }
        guard content.count <= APILimits.snapshotBytes else {
            throw FileFailure(
                .tooLarge, operation: "read", object: "group \(number)",
                cause: "its state exceeds the response limit of \(APILimits.snapshotBytes) bytes",
                hint: "remove the node with the corrupt replica and replace it with another")
        }
        return Response(
            status: .ok,
            headers: [
                .contentType: "application/octet-stream", .contentLength: String(content.count), .atollSnapshot: Base64.encode(metadata),
                .atollDigest: SHA256.hash(content).hex,
            ], body: ResponseBody(byteBuffer: ByteBuffer(bytes: content)))
    }

    private func node(of request: APIRequest) async throws -> NodeID {
        let text = try request.text("node")
        let catalog = await service.catalog()
        let number = UInt64(text.hasPrefix("n") ? text.dropFirst() : text[...]).map { NodeID($0) }
        guard let id = catalog.node(named: text)?.id ?? number else {
            throw FileFailure(.notFound, operation: "node", object: text, cause: "there is no such node", hint: "see `atoll node list`")
        }
        return id
    }

    private func change(_ request: APIRequest, _ action: (NodeID) -> CatalogAction) async throws -> Response {
        let id = try await node(of: request)
        guard case .node(let record) = try await change(action(id), request) else { preconditionFailure("no node in the outcome") }
        let now = await service.catalog()
        return .json { CatalogNodeReport(record, now).write(to: &$0) }
    }
}

extension CatalogNodeReport {
    init(_ record: NodeRecord, _ catalog: CatalogState) {
        let plans = catalog.placements(on: record.id).map(\.plan)
        let votes = plans.count { $0.isVoter(record.id) }
        let endpoints = record.endpoints.filter {
            ![FeatureLevel.endpointKey, NodeRecord.zoneKey, S3Settings.tlsEndpointKey].contains($0.key)
        }
        self.init(
            id: record.id, name: record.name, region: record.region, state: catalog.isDrained(record.id) ? "drained" : record.state.word,
            weight: record.weight, votes: votes, replicas: plans.count - votes,
            holds: record.state == .draining ? catalog.holdings(of: record.id) : nil, joinedAt: record.joined.rfc3339,
            endpoints: endpoints.map { Endpoint(name: $0.key, address: HostPort(host: $0.host, port: Int($0.port)).description) })
        zone = record.zone
    }
}
