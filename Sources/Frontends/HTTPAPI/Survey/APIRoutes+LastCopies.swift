internal import APIClient
internal import APISchema
internal import Catalog
internal import FileAPI
internal import NodeAPI
internal import Primitives

extension APIRoutes {
    /// Surveys in flight for one removal.
    private static var surveyWidth: Int { 16 }

    /// Fails unless surveys show that a drained node has no last copy: other nodes may have failed since the drain.
    func requireOtherCopies(than id: NodeID, _ request: APIRequest) async throws {
        let deadline = ContinuousClock.now + request.within * 3 / 4
        let catalog = await service.freshCatalog()
        // The catalog refuses any other node, unless its drain ends meanwhile and has thus just verified the copies.
        guard let node = catalog.nodes[id], catalog.isDrained(id) else { return }
        try await requirePublishedChanges(of: node, until: min(deadline, .now + .seconds(10)), request)
        try await withThrowingTaskGroup(of: Void.self) { surveys in
            for (index, record) in catalog.filesystems.values.filter(\.isActive).enumerated() {
                if index >= Self.surveyWidth { try await surveys.next() }
                surveys.addTask { try await requireOtherCopies(of: record, than: node, until: deadline, request) }
            }
            for try await _ in surveys {}
        }
    }

    /// A drained node deletes each journal of changes over NFS once it has published them.
    private func requirePublishedChanges(of node: NodeRecord, until deadline: ContinuousClock.Instant, _ request: APIRequest) async throws {
        guard let member = await service.status().liveMembers(among: [node.id]).first else { return }
        let peers = Peers(connections: forwarder.client, for: request)
        while let metrics = await peers.call(member, within: .seconds(10), { try await $0.metrics() }),
            let journal = WorkingCopyMetric.all(in: metrics).first
        {
            guard .now < deadline else {
                throw FileFailure(
                    .conflict, operation: "remove", object: node.name,
                    cause: "it has unpublished changes over NFS to volume \(journal.volume)",
                    hint: "its log has the cause; `force` gives those changes up")
            }
            try await Task.sleep(for: .milliseconds(300))
        }
    }

    private func requireOtherCopies(
        of record: FilesystemRecord, than node: NodeRecord, until deadline: ContinuousClock.Instant, _ request: APIRequest
    ) async throws {
        let health: ContentHealth
        do {
            // An earlier survey may have counted a node whose failure gossip has yet to notice.
            let body = try await forwarder.call(
                contentRoute, on: record.id, json: "", query: [("max_age_ms", "0")], for: request,
                within: max(deadline - .now, .milliseconds(100)), service: service)
            health = try ContentHealth(json: JSONParser.parse(body))
        } catch let failure as FileFailure {
            // An outage of a file system that belongs to other regions does not concern this node.
            let isHere = record.plan.replicas.contains { $0.region == node.region }
            guard failure.code != .notFound, isHere || record.kind == .volume && record.policy.scope.mayHold(node.region) else { return }
            throw FileFailure(
                failure.code, operation: "remove", object: node.name,
                cause: "it may have the last copies of '\(record.label)', which cannot be checked: \(failure.cause)",
                hint: "try again when that file system is available; `force` removes the node unchecked")
        }
        guard health.dependsOn(node.name) else { return }
        throw FileFailure(
            .conflict, operation: "remove", object: node.name, cause: "it may have the last copies of content of \(health.subject)",
            hint: "start the nodes that are down, or undo the drain; `force` gives that content up")
    }
}
