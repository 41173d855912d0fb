internal import APISchema
internal import FileAPI
internal import FileService
internal import HTTPTypes
internal import HummingbirdCore
internal import Primitives

/// Recursive listings, a page at a time.
extension APIRoutes {
    var tree: APIRoute {
        APIRoute(
            method: .get, path: "/v1/filesystems/{id}/tree/{path*}", name: "listTree",
            about: "One page of everything below a directory, or the entry of a file. All pages of a volume show one version.",
            query: Self.sessionParameters + [
                .init(name: "depth", type: "integer", about: "levels to list (default: all); 0 returns the path's own entry"),
                .init(name: "cursor", type: "string", about: "next_cursor of the previous page"),
                .init(name: "limit", type: "integer", about: "entries per page, 1 to 10,000 (default 1,000)"),
            ], givesSchema: "Tree"
        ) { try await listTree($0) }
    }

    private func listTree(_ request: APIRequest) async throws -> Response {
        let root = try request.filePath()
        let limit = try request.pageLimit() ?? 1_000
        let depth = Int(clamping: try request.number("depth") ?? .max)
        let cursor = try request.argument("cursor").map { text throws(FileFailure) in try TreeCursor(text: text) } ?? TreeCursor()
        // Each directory of a remote network file system costs a round trip, so a page ends early rather than time out.
        let deadline = ContinuousClock.now + min(request.within / 2, .seconds(2))
        return try await inSession(request, readOnly: true, version: cursor.version > 0 ? VersionID(cursor.version) : nil) {
            session, filesystem, isOwn in
            var version: UInt64?
            if isOwn, filesystem.kind == .volume, case .session(let status) = try await session.perform(.sessionStatus).value {
                version = status.version.rawValue
            }
            if cursor.trail.isEmpty {
                let outcome = try await session.perform(.stat(path: root, followLinks: true))
                if case .attributes(let file) = outcome.value, file.type != .directory || depth == 0 {
                    return Self.page([(root, file)], next: nil, version: version, cost: outcome.cost)
                }
            }
            var walker = TreeWalker(session, root: root, depth: depth, after: cursor)
            var entries: [(path: FilePath, attributes: FileAttributes)] = []
            while let entry = try await walker.next() {
                entries.append(entry)
                guard entries.count < limit, ContinuousClock.now < deadline else {
                    return Self.page(entries, next: walker.cursor(version: version ?? 0), version: version, cost: walker.cost)
                }
            }
            return Self.page(entries, next: nil, version: version, cost: walker.cost)
        }
    }

    private static func page(
        _ entries: [(path: FilePath, attributes: FileAttributes)], next: TreeCursor?, version: UInt64?, cost: OperationCost
    ) -> Response {
        .json { writer in
            writer.object { writer in
                writer.key("entries")
                writer.array { writer in
                    for entry in entries {
                        writer.object {
                            $0.field("path", bytes: [UInt8(ascii: "/")] + entry.path.bytes)
                            entry.attributes.writeFields(to: &$0)
                        }
                    }
                }
                writer.field("next_cursor", next?.text)
                writer.field("version", version)
                writer.field("cost", cost)
            }
        }
    }
}
