internal import APISchema
internal import Catalog
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import Primitives

/// The list of file systems, and lookup by name.
extension APIRoutes {
    var filesystemList: APIRoute {
        APIRoute(
            method: .get, path: "/v1/filesystems", name: "listFilesystems", about: "The file systems that the token may see, newest first.",
            query: [
                .init(name: "kind", type: "string", about: "nfs or volume"),
                .init(name: "environment", type: "string", about: "filter by environment"),
                .init(
                    name: "name", type: "string",
                    about: "filter by name (default environment: main); 404 if not found"),
                .init(name: "created_before_ns", type: "integer", about: "only those created before this time"),
                .init(name: "limit", type: "integer", about: "file systems per page, 1 to 10,000 (default: all)"),
                .init(name: "cursor", type: "string", about: "next_cursor of the previous page"),
                .init(name: "fresh", type: "boolean", about: "include every change that another node has acknowledged"),
            ],
            givesSchema: "Filesystems"
        ) { try await listFilesystems($0) }
    }

    private func listFilesystems(_ request: APIRequest) async throws -> Response {
        let kind = try request.filesystemKind()
        let environment = try request.argument("environment").map(Self.environment)
        let isFresh = try request.flag("fresh")
        if let name = try request.argument("name") {
            let selector = FilesystemSelector.name(name, kind, environment ?? .main)
            let catalog = await service.catalog { !isFresh && (try? $0.find(selector, "look up")) != nil }
            let record = try Self.find(selector, "look up", in: catalog)
            guard request.principal.allows(record, write: false) else { throw Principal.denied("look up", record.label) }
            return Self.page([record], next: nil)
        }
        let before = try request.number("created_before_ns").map { WallTime(nanoseconds: Int64(clamping: $0)) }
        let (limit, cursor) = (try request.pageLimit() ?? .max, try Self.cursor(request))
        let catalog = await service.catalog { known in !isFresh && (environment.map { known.environments[$0] != nil } ?? true) }
        if let environment { try Self.require(environment, in: catalog) }
        let records = catalog.filesystems(of: kind, in: environment, createdBefore: before).filter { record in
            request.principal.allows(record, write: false) && cursor.map { (record.created, record.group) < $0 } ?? true
        }
        let page = Array(records.prefix(limit))
        return Self.page(page, next: records.count > limit ? page.last.map { "\($0.created.nanoseconds).\($0.group.rawValue)" } : nil)
    }

    /// The sort key of the previous page's last file system, which stays valid if that one is deleted.
    private static func cursor(_ request: APIRequest) throws(FileFailure) -> (WallTime, GroupID)? {
        guard let parts = try request.argument("cursor")?.split(separator: ".") else { return nil }
        guard parts.count == 2, let created = Int64(parts[0]), let group = UInt64(parts[1]) else {
            throw JSON.invalid("cursor", "must be the next_cursor of an earlier page")
        }
        return (WallTime(nanoseconds: created), GroupID(group))
    }

    static func page(_ records: [FilesystemRecord], next: String?) -> Response {
        .json { writer in
            writer.object {
                $0.field("filesystems", records.map { FilesystemReport($0) })
                $0.field("next_cursor", next)
            }
        }
    }
}

extension APIRequest {
    /// The query's filter by kind.
    func filesystemKind() throws(FileFailure) -> FilesystemKind? {
        let word = try argument("kind") ?? ""
        let kind = FilesystemKind.allCases.first { $0.word == word }
        guard kind != nil || word.isEmpty else { throw JSON.invalid("kind", "must be nfs or volume") }
        return kind
    }
}
