internal import APISchema
internal import Catalog
internal import FileAPI
internal import FileService
internal import HTTPTypes
internal import HummingbirdCore
internal import NodeAPI
internal import Primitives

/// Warming reads content on the node and discards it, which fills every cache on its way.
extension APIRoutes {
    private static let warmedAtOnce = 8

    var warmRoute: APIRoute {
        APIRoute(
            method: .post, path: "/v1/filesystems/{id}/warm/{path*}", name: "warmVolume",
            about: "Brings a file or directory into this region's caches. It works for about two seconds; repeat it with next_cursor.",
            query: [
                .init(name: "version", type: "string", about: "a version's number or a tag (default: the newest)"),
                .init(name: "cursor", type: "string", about: "next_cursor of the previous step"),
            ], givesSchema: "Warmed"
        ) { try await warm($0) }
    }

    private func warm(_ request: APIRequest) async throws -> Response {
        let (record, root) = (try await volumeRecord(request, manage: false), try request.filePath())
        let parts = (try request.argument("cursor") ?? "0").split(separator: ":", maxSplits: 1)
        guard let offset = parts.first.flatMap({ UInt64($0) }) else { throw JSON.invalid("cursor", "must be a next_cursor") }
        let cursor = parts.count > 1 ? try TreeCursor(text: String(parts[1]), mayBeAtStart: true) : TreeCursor()
        let region = await service.status().region
        if let origin = request.request.headers[values: .atollVia].first(where: { $0 != region.name }) {
            throw FileFailure(
                .unavailable, operation: "warm", object: record.label, cause: "no node of \(origin) that is up has a replica of it",
                hint: "see `atoll status`, and try again")
        }
        // Reads in flight must not evict each other.
        let width = max(1, min(Self.warmedAtOnce, Int(service.readCache(of: record.group).capacity / (4 * UInt64(APILimits.windowBytes)))))
        let version = cursor.version > 0 ? VersionID(cursor.version) : nil
        var report = try await inSession(request, readOnly: true, version: version, warms: true) { session, _, _ in
            try await Self.warm(root, after: cursor, offset: offset, width: width, in: session)
        }
        if !record.policy.scope.stores(region) {
            let nodes = await service.catalog().regionTable.nodes(in: region).count(where: \.acceptsData)
            report.cacheBytes = service.readCache(of: record.group).capacity * UInt64(nodes)
        }
        return .json(report)
    }

    /// `offset` is within the first entry after `cursor`.
    private static func warm(_ root: FilePath, after cursor: TreeCursor, offset: UInt64, width: Int, in session: ServerSession) async throws
        -> WarmReport
    {
        guard case .session(let status) = try await session.perform(.sessionStatus).value,
            case .attributes(let top) = try await session.perform(.stat(path: root, followLinks: true)).value
        else { throw FileFailure(.ioError, operation: "warm", object: root.description, cause: "unexpected result") }
        let end = ContinuousClock.now + .seconds(2)
        return try await withThrowingTaskGroup(of: Void.self) { group in
            var (report, position, offset, started) = (WarmReport(), cursor, offset, 0)
            (report.version, position.version) = (status.version.rawValue, status.version.rawValue)
            var walker = LinkedTreeWalker(session, root: root, after: cursor)
            var entry = top.type == .directory ? try await walker.next() : top.type == .file ? .file(top) : nil
            while let current = entry, .now < end {
                guard case .file(let file) = current, let start = try await data(in: file, from: offset, session) else {
                    if case .file = current { report.files += 1 }
                    if case .brokenLink = current { report.brokenLinks += 1 }
                    (position, offset) = (walker.cursor(version: report.version), 0)
                    entry = top.type == .directory ? try await walker.next() : nil
                    continue
                }
                if started >= width { try await group.next() }
                let length = min(file.size - start, UInt64(APILimits.windowBytes))
                group.addTask { try await read(file.inode, at: start, length: UInt32(length), session) }
                (started, offset, report.bytes) = (started + 1, start + length, report.bytes + length)
            }
            try await group.waitForAll()
            if entry != nil { report.nextCursor = "\(offset):\(position.text)" }
            return report
        }
    }

    /// The next offset that is not in a hole.
    private static func data(in file: FileAttributes, from offset: UInt64, _ session: ServerSession) async throws -> UInt64? {
        guard offset < file.size else { return nil }
        guard file.allocated < file.size else { return offset }
        do throws(FileFailure) {
            let value = try await session.perform(.seek(path: FilePath(base: file.inode, components: []), offset: offset, hole: false))
                .value
            return if case .position(let found) = value, found < file.size { found } else { nil }
        } catch {
            guard error.code == .noSuchPlace else { throw error }
            return nil
        }
    }

    private static func read(_ inode: InodeID, at offset: UInt64, length: UInt32, _ session: ServerSession) async throws {
        guard case .opened(let handle, _) = try await session.perform(.open(path: FilePath(base: inode, components: []), mode: .read)).value
        else { throw FileFailure(.ioError, operation: "warm", object: "\(inode)", cause: "unexpected result") }
        try await session.perform(.read(handle: handle, offset: offset, length: length))
        try await session.perform(.close(handle: handle, abandon: false))
    }
}
