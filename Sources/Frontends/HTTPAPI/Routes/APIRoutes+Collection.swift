internal import APISchema
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import NodeAPI

/// Garbage collection on request. Both routes answer from memory.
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
                about: "Starts garbage collection and compaction on this node and returns at once. Poll GET /v1/gc for the result.",
                access: .admin, givesSchema: "Collection"
            ) { _ in try report(starting: true) },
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
