package import APISchema
package import FileAPI
internal import NIOHTTP1

extension APIClient {
    /// Starts garbage collection on this node and returns at once. It leaves the trash alone. Needs an admin token.
    package func startCollection() async throws(FileFailure) -> CollectionReport {
        try CollectionReport(json: try await json(Call(.POST, "/v1/gc?keep_trash=true", object: "garbage collection", isRepeatable: true)))
    }

    /// The progress or result of this node's last requested garbage collection.
    package func collection() async throws(FileFailure) -> CollectionReport {
        try CollectionReport(json: try await json(Call(.GET, "/v1/gc", object: "garbage collection")))
    }
}
