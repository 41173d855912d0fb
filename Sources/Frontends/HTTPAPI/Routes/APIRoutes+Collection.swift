internal import APISchema
internal import Catalog
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import NodeAPI

/// Garbage collection on request.
extension APIRoutes {
    var collection: [APIRoute] {
        let service = service
        @Sendable func report(starting: Bool) throws(FileFailure) -> Response {
            guard let collector = service as? any GarbageCollecting else {
                throw FileFailure(.notSupported, operation: "collect", object: "garbage", cause: "this node has no chunk store")
            }
            return .json(CollectionReport(starting ? collector.startCollection() : collector.collectionStatus()))
        }
        return [
            APIRoute(
                method: .post, path: "/v1/gc", name: "startCollection",
                about: "Empties the trash, then starts garbage collection and compaction on this node. Poll GET /v1/gc for the result.",
                access: .admin, query: [.init(name: "keep_trash", type: "boolean", about: "do not empty the trash")],
                givesSchema: "Collection"
            ) { request in
                if try !request.flag("keep_trash") { try await emptyTrash(of: await service.catalog(), request) }
                return try report(starting: true)
            },
            APIRoute(
                method: .get, path: "/v1/gc", name: "getCollection",
                about: "The progress or result of this node's last requested garbage collection.", access: .admin,
                givesSchema: "Collection"
            ) { _ in try report(starting: false) },
        ]
    }
}

extension CollectionReport {
    init(_ status: CollectionStatus) {
        self.init(state: status.phase.rawValue)
        freedBytes = status.freedBytes
        sweptChunks = status.sweptChunks
        protectedBytes = status.protectedBytes
        protectedSeconds = status.protectedSeconds
        warnings = status.warnings
        failure = status.failure
    }
}
