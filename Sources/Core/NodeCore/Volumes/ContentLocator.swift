import Catalog
import FileAPI
import FileServer
import Membership
import Namespace
import Placement
import Primitives

/// Makes the layouts with which a client reads from the holders of its own region.
struct ContentLocator {
    private let filesystem: FilesystemID
    private let region: RegionID
    /// Nil if content must be read through the session.
    private let placement: ChunkPlacement?
    private var holders: [ChunkHolder] = []
    private var indexes: [NodeID: UInt32] = [:]

    init(_ session: SessionContext, _ node: NodeServices) {
        (filesystem, region) = (session.filesystem, node.settings.region)
        // A warming read must reach the gateways.
        placement = node.scope(of: session.group).admits(region) && !session.options.warms ? node.placement(of: session.group) : nil
        for peer in node.catalog.regionTable.nodes(in: region) {
            guard let member = node.swim.member(peer.id), member.status.isPresent else { continue }
            func address(_ service: String) -> String? { member.endpoints.first { $0.name == service }?.endpoint.description }
            indexes[peer.id] = UInt32(holders.count)
            holders.append(ChunkHolder(node: peer.id, zone: peer.zone, http: address("http"), https: address("https")))
        }
    }

    func layouts(_ files: [FileLayout?]) -> FileValue { .layouts(ContentLayouts(filesystem: filesystem, holders: holders, files: files)) }

    /// It begins with the extent that contains `offset`, so that earlier reads of that extent can use it too. It never
    /// includes inline bytes, which only the session has.
    func layout(of inode: InodeID, from offset: UInt64, in tree: NamespaceTree) -> FileLayout? {
        guard let placement, let inline = (try? tree.inlineContent(of: inode)).map({ UInt64($0.count) }),
            let list = try? tree.fileExtents(of: inode, from: max(offset, inline), limit: UInt32(LocateRequest.limit)),
            inline == 0 || inline < list.size
        else { return nil }
        let range = max(inline, min(offset, list.extents.first?.offset ?? offset, list.end))..<list.end
        let extents = list.extents.map { extent in
            var nodes = placement.targets(of: extent.chunk.id, in: region)
            if nodes.isEmpty, let gateway = placement.gateway(of: extent.chunk.id, in: region) { nodes = [gateway] }
            return LocatedExtent(extent.clipped(to: range), holders: nodes.compactMap { indexes[$0] })
        }
        return FileLayout(range: range, size: list.size, extents: extents)
    }

    /// Leaves out the files that `PackedRead` does. The layouts together have at most twice `LocateRequest.limit` extents.
    func layouts(ofSmallFiles paths: [FilePath?], in tree: NamespaceTree, fileLimit: Int) -> [FileLayout?] {
        var room = 2 * LocateRequest.limit
        return paths.map { path in
            guard room > 0, let path, let file = PackedRead.file(at: path, in: tree, sizeLimit: UInt64(fileLimit)),
                let layout = layout(of: file.inode, from: 0, in: tree), layout.range == 0..<file.size
            else { return nil }
            room -= layout.extents.count
            return room >= 0 ? layout : nil
        }
    }
}

extension VolumeSessions {
    /// The caller has waited for the writes that a read of the handle would see.
    func locate(_ id: HandleID, from offset: UInt64, _ session: SessionContext, _ operation: FileOperation, _ node: NodeServices)
        throws(Interrupt) -> FileValue
    {
        let (handle, locator) = (try openHandle(id, session, operation), ContentLocator(session, node))
        // A read of such a handle fails, or has no file yet.
        guard !handle.replaces, handle.failures.count == handle.failures.reported, let inode = handle.inode else {
            return locator.layouts([nil])
        }
        return try staged(session, operation) { locator.layouts([locator.layout(of: inode, from: offset, in: handle.pinned ?? $0)]) }
    }

    mutating func locate(_ paths: [FilePath], _ session: SessionContext, _ node: inout NodeServices, _ progress: inout RequestProgress)
        throws(Interrupt) -> FileValue
    {
        try prefetch(paths, session, &node, &progress)
        try awaitWrites(before: .readFiles(paths), session, &node, &progress)
        let locator = ContentLocator(session, node)
        let ignoresStaged: Bool = node.settings.mutant == .locateIgnoresStaged
        let files = update(session.id) {
            locator.layouts(ofSmallFiles: $0.current(paths), in: ignoresStaged ? $0.base : $0.view, fileLimit: $0.smallFileLimit)
        }
        guard let files else { throw .sessionEnded(.locate(.files(paths))) }
        return locator.layouts(files)
    }
}
