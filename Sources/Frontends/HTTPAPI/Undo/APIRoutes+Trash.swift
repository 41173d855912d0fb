internal import APISchema
internal import Catalog
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import NodeAPI
internal import Primitives

/// The trash: listing, undeleting and destroying deleted file systems.
extension APIRoutes {
    var trashRoutes: [APIRoute] {
        [
            APIRoute(
                method: .get, path: "/v1/trash", name: "listTrash",
                about: "The deleted file systems that can still be undeleted, most recently deleted first.",
                query: [
                    .init(name: "kind", type: "string", about: "nfs or volume"),
                    .init(name: "environment", type: "string", about: "filter by environment"),
                    .init(name: "name", type: "string", about: "filter by name; requires kind (default environment: main); 404 if none"),
                ], givesSchema: "Filesystems"
            ) { try await listTrash($0) },
            APIRoute(
                method: .post, path: "/v1/trash/{id}/undelete", name: "undeleteFilesystem",
                about: "Restores a deleted file system with its id, versions and settings, optionally under another name.", takes: .json,
                takesSchema: "OptionalName", givesSchema: "Filesystem"
            ) { try await undelete($0) },
            APIRoute(
                method: .delete, path: "/v1/trash/{id}", name: "destroyFilesystem", about: "Destroys one deleted file system for good.",
                access: .admin, gives: .none, status: 204
            ) { request in
                let id = try request.filesystemID()
                guard try await !emptyTrash(of: await service.freshCatalog(), only: id, request).isEmpty else { throw Self.notInTrash(id) }
                return Response(status: .noContent)
            },
            APIRoute(
                method: .delete, path: "/v1/trash", name: "emptyTrash",
                about: "Destroys all deleted file systems for good, and lists them.",
                access: .admin, givesSchema: "Filesystems"
            ) { request in Self.page(try await emptyTrash(of: await service.freshCatalog(), request), next: nil) },
        ]
    }

    private func listTrash(_ request: APIRequest) async throws -> Response {
        let (kind, name) = (try request.filesystemKind(), try request.argument("name"))
        let environment = try request.argument("environment").map(Self.environment) ?? (name == nil ? nil : .main)
        let catalog = await service.freshCatalog()
        let found = catalog.trash.filter {
            (kind ?? $0.kind) == $0.kind && (environment ?? $0.environment) == $0.environment && (name ?? $0.name) == $0.name
                && request.principal.allows(trashed: $0, write: false, in: catalog)
        }
        guard let name, let environment else { return Self.page(found, next: nil) }
        guard let kind else { throw JSON.invalid("name", "requires kind") }
        guard found.isEmpty else { return Self.page(found, next: nil) }
        let fate =
            request.principal.allows(environment, write: false) ? catalog.lastDestruction(of: kind, named: name, in: environment) : nil
        throw FileFailure(
            .notFound, operation: "look up", object: "'\(CatalogName.shown(name))'",
            cause: fate ?? "the trash of environment \(environment) has no \(kind.noun) of this name",
            hint: fate == nil ? "see `atoll \(kind.word) list --deleted --all-environments`" : "restore it from a backup")
    }

    private func undelete(_ request: APIRequest) async throws -> Response {
        let json = try await request.json(knownFields: ["name"])
        let (id, catalog) = (try request.filesystemID(), await service.freshCatalog())
        guard let record = catalog.filesystems[id], record.deletion != nil else { throw Self.notInTrash(id) }
        guard request.principal.allows(trashed: record, write: true, in: catalog) else {
            throw Principal.denied("undelete", id.description)
        }
        try Self.require(record.environment, write: true, request)
        let name: String? = json["name"] == nil ? nil : try json.string("name")
        guard case .filesystem(let restored, _) = try await releaseName(.undeleteFilesystem(id, as: name), request) else {
            throw FileFailure(.ioError, operation: "undelete", object: id.description, cause: "unexpected response from the catalog")
        }
        return .json(FilesystemReport(restored))
    }

    /// Destroys what `catalog` has in its trash, and returns those that no other request has destroyed or undeleted first.
    @discardableResult
    func emptyTrash(of catalog: CatalogState, only id: FilesystemID? = nil, _ request: APIRequest) async throws(FileFailure)
        -> [FilesystemRecord]
    {
        let chosen = catalog.trash.filter { (id ?? $0.id) == $0.id }
        var destroyed: Set<FilesystemID> = []
        for start in stride(from: 0, to: chosen.count, by: TrashDisposal.limit) {
            let ids = chosen[start...].prefix(TrashDisposal.limit).map(\.id)
            let disposal = TrashDisposal(ids, asOf: catalog.appliedIndex, reason: .requested)
            if case .ended(_, let ended) = try await releaseName(.emptyTrash(disposal), request) { destroyed.formUnion(ended) }
        }
        return chosen.filter { destroyed.contains($0.id) }
    }

    private static func notInTrash(_ id: FilesystemID) -> FileFailure {
        FileFailure(
            .notFound, operation: "look up", object: id.description, cause: "it is not in the trash",
            hint: "see `atoll \(id.kind.word) list --deleted --all-environments`")
    }
}

extension Principal {
    /// An environment that was deleted and created again may have other users, so its tokens do not reach what the old one left.
    fileprivate func allows(trashed record: FilesystemRecord, write: Bool, in catalog: CatalogState) -> Bool {
        guard !isAdmin else { return true }
        guard let environment = catalog.environments[record.environment], let deletion = record.deletion else { return false }
        return environment.created <= deletion.at && allows(record, write: write)
    }
}
