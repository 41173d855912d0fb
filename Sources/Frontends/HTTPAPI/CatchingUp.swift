package import Catalog
internal import FileAPI
internal import FileService
package import NodeAPI
internal import Primitives

/// Reads for clients that move between nodes. A node applies a change up to a round trip after another node acknowledged it, so
/// something that is missing here may exist.
extension NodeService {
    /// The catalog with every change that any node has acknowledged. Without a majority, this node's copy after two seconds.
    package func freshCatalog() async -> CatalogState {
        if await catchUpWithCatalog(within: .seconds(2)) != nil { StaleReads.note() }
        return await catalog()
    }

    /// This node's catalog if it passes `isRecent`, otherwise a fresh one.
    package func catalog(where isRecent: (CatalogState) -> Bool) async -> CatalogState {
        let known = await catalog()
        return isRecent(known) ? known : await freshCatalog()
    }

    /// A client that learns that its file system is gone discards what it has for it, so a catalog that may be behind must not say so.
    func filesystem(_ id: FilesystemID, _ operation: String) async throws(FileFailure) -> FilesystemRecord {
        var known = await catalog()
        func mayBeOutdated() -> Bool { known.filesystems[id].map { $0.deletion != nil } ?? true }
        if mayBeOutdated() {
            let failure = await catchUpWithCatalog(within: .seconds(2))
            known = await catalog()
            if let failure, mayBeOutdated() {
                throw FileFailure(
                    .unavailable, operation: operation, object: id.description,
                    cause: "this node does not know it, and cannot confirm that its catalog is current: \(failure.cause)",
                    hint: "see `atoll status`, and try again")
            }
        }
        return try APIRoutes.find(.id(id), operation, in: known)
    }

    /// As `session(on:)`, and also finds a version that this node has yet to apply.
    func recentSession(on id: FilesystemID, options: SessionOptions, within: Duration) async throws(FileFailure) -> ServerSession {
        do throws(FileFailure) {
            return try await session(on: id, options: options, within: within)
        } catch {
            guard error.code == .notFound, options.version != nil else { throw error }
        }
        // Only a session on the latest version asks the leader.
        try await session(on: id, options: SessionOptions(readOnly: true), within: within).close()
        return try await session(on: id, options: options, within: within)
    }
}
