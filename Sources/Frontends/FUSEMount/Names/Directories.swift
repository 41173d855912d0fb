import FileAPI
import Glibc
import Primitives
import Synchronization

/// One reply to a listing. Its cookies (`FileEntry.cookie`) stay valid while entries come and go.
struct DirectoryPage {
    var page: [FileEntry] = []
    /// The cookie after which it begins.
    var begin: UInt64 = 0
    var isLast = false
    /// When it was requested (`NodeTable.tick`), and when it arrived.
    var asked: UInt64 = 0
    var came = ContinuousClock.now
    /// It belongs to an earlier snapshot, so the kernel gets only its names.
    var isEarlier = false
}

/// One entry of a reply to readdir(3).
struct DirectoryItem {
    var name: [UInt8]
    var attributes: FileAttributes
    /// Where the listing continues after it.
    var offset: UInt64
    /// `.` and `..` are not given to the kernel as objects.
    var isDot = false
    /// Of its page.
    var asked: UInt64 = 0
    var came = ContinuousClock.now
}

/// The open directories. On a volume, one pass through a directory lists one snapshot.
final class Directories: Sendable {
    /// Entries in the first page, which is all that most directories have, and in later pages.
    static let (firstEntries, pageEntries): (UInt32, UInt32) = (512, 4_096)
    /// The offsets of `.` and `..` are below all cookies.
    private static let dots: [(name: String, offset: UInt64)] = [(".", 1), ("..", 2)]
    private static let access = Access(flags: O_RDONLY)

    private struct Listing {
        let node: UInt64
        var last = DirectoryPage()
        var snapshot: Snapshot?
        /// `DirectoryPage.asked` of its first page. Zero after a seek, because the listing may then skip names.
        var began: UInt64 = 0
        /// The first page, if the open has fetched it.
        var early: DirectoryPage?
    }

    private let calls: SessionCalls
    private let inodes: Inodes
    private let hiddenNames: HiddenNames
    let prefetcher: NamePrefetcher?
    private let lifetime: Duration
    private let state = Mutex<(open: [UInt64: Listing], next: UInt64)>(([:], 0))

    init(_ calls: SessionCalls, _ inodes: Inodes, _ hiddenNames: HiddenNames, _ prefetcher: NamePrefetcher?, options: MountOptions) {
        (self.calls, self.inodes, self.hiddenNames, self.prefetcher) = (calls, inodes, hiddenNames, prefetcher)
        // At least a second, or each reply would take a page.
        lifetime = .seconds(max(1, options.attributeSeconds))
    }

    var count: Int { state.withLock { $0.open.count } }
    /// The snapshots that unfinished listings still read.
    var snapshots: [Snapshot] { state.withLock { $0.open.values.compactMap(\.snapshot) } }

    /// Drops the cached names that another host has removed, and returns the first page, which shows that. The kernel locks the directory
    /// while it is read, so only the open can wait for this. Nil if the kernel caches no name in it.
    func expireMissingNames(in number: UInt64, _ kernel: KernelCache) async throws(FileFailure) -> DirectoryPage? {
        guard let node = inodes.with({ $0.cachesNames(in: number, now: .now) ? $0[number] : nil }) else { return nil }
        await hiddenNames.awaitRemovals(in: node.inode)
        let (page, _) = try await page(of: node, after: 0, in: nil)
        for (place, stale) in inodes.with({ $0.missingNames(in: number, endingWith: page, began: page.asked, now: .now) }) {
            await kernel.expire([place], of: stale, asked: page.asked)
        }
        return page
    }

    func open(_ number: UInt64, first: DirectoryPage? = nil) throws(FileFailure) -> UInt64 {
        try inodes.with { table throws(FileFailure) in try table.beginUse(number, Self.access) }
        return state.withLock { state in
            state.next += 1
            state.open[state.next] = Listing(node: number, early: first)
            return state.next
        }
    }

    func release(_ open: UInt64) {
        guard let listing = state.withLock({ $0.open.removeValue(forKey: open) }) else { return }
        inodes.with { $0.endUse(listing.node, Self.access) }
    }

    /// The entries after `offset` (0 to begin) that one page has; none at the end.
    func entries(_ open: UInt64, after offset: UInt64) async throws(FileFailure) -> [DirectoryItem] {
        guard let listing = state.withLock({ $0.open[open] }), let node = inodes[listing.node] else {
            throw .refused(.badHandle, "list", "the directory is not open")
        }
        let dots = Self.dots.filter { $0.offset > offset }.map { DirectoryItem(dot: $0.name, of: node.inode, offset: $0.offset) }
        let cookie = offset <= Self.dots[1].offset ? 0 : offset
        // The kernel takes a page for new, so names that were removed here meanwhile would come back.
        let isValid = listing.last.isEarlier || .now - listing.last.came < lifetime && node.lostName < listing.last.asked
        if offset != 0, isValid, let rest = listing.last.rest(after: cookie), !rest.isEmpty || listing.last.isLast {
            return dots + listing.last.items(rest)
        }
        let (page, snapshot): (DirectoryPage, Snapshot?)
        if let early = listing.early, cookie == 0, .now - early.came < .seconds(1), node.touched < early.asked {
            (page, snapshot) = (early, nil)
        } else {
            if cookie == 0 { await hiddenNames.awaitRemovals(in: node.inode) }
            (page, snapshot) = try await self.page(of: node, after: cookie, in: cookie == 0 ? nil : listing.snapshot)
        }
        let continues = listing.last.rest(after: cookie) != nil
        let began: UInt64 = cookie == 0 ? page.asked : continues ? listing.began : 0
        state.withLock {
            if $0.open[open] != nil { $0.open[open] = Listing(node: node.number, last: page, snapshot: snapshot, began: began) }
        }
        inodes.with { table in
            table.didList(page, of: node.number)
            let missing = table.missingNames(in: node.number, endingWith: page, began: began, now: .now)
            table.effects += missing.map { .expire($0.node, [$0.place], asked: began) }
        }
        prefetcher?.didList(page, of: node.inode)
        return dots + page.items(page.page[...])
    }

    private func page(of node: Node, after cookie: UInt64, in begun: Snapshot?) async throws(FileFailure) -> (DirectoryPage, Snapshot?) {
        if cookie == 0, let ahead = await prefetcher?.firstPage(of: node.number) { return (ahead, nil) }
        let limit = cookie == 0 ? Self.firstEntries : Self.pageEntries
        let asked = inodes.tick()
        let reply = try await calls.perform(on: [node.number]) { .list(path: $0[0].path, cookie: cookie, limit: limit) }
        if let begun, begun != reply.snapshot,
            let earlier = try? await calls.volume?.perform(.list(path: node.path, cookie: cookie, limit: limit), inEarlier: begun)
        {
            return (try DirectoryPage(earlier.outcome.value, after: cookie, asked: nil), begun)
        }
        return (try DirectoryPage(reply.value, after: cookie, asked: inodes[node.number]?.isRetired == true ? nil : asked), reply.snapshot)
    }
}

extension Inodes {
    /// An entry for the kernel to keep. Nil if the mount has learned of the object or changed it since the listing was requested: an
    /// older size would cut the file off for its readers.
    func give(_ item: DirectoryItem, in parent: UInt64, _ kernel: KernelCache) -> Entry? {
        let freshness = freshness(asked: item.asked, age: (.now - item.came) / .seconds(1))
        let entry = with { table -> Entry? in
            let known = table.number(of: item.attributes.inode).flatMap { table[$0] }
            guard !item.isDot, item.asked > table.advanced else { return nil }
            if let known, max(known.known, known.touched) > item.asked || table.isUnresolved(known.number) { return nil }
            let number = table.give(item.attributes.inode, item.attributes.type, at: Place(parent: parent, name: item.name))
            return table.present(number, item.attributes, freshness)
        }
        guard let entry, kernel.hasOutgrownPages(entry.number) else { return entry }
        // A listing does not wait for an invalidation, so the kernel gets only the name.
        with { $0.forget(entry.number, 1) }
        return nil
    }
}

extension DirectoryPage {
    /// `asked` is nil for a page of an earlier snapshot.
    init(_ value: FileValue, after cookie: UInt64, asked: UInt64?) throws(FileFailure) {
        guard case .entries(let entries, let next) = value else { throw FileValue.unexpected }
        self.init(page: entries, begin: cookie, isLast: next == nil, asked: asked ?? 0, isEarlier: asked == nil)
    }

    /// Nil if the cookie is not in the page.
    fileprivate func rest(after cookie: UInt64) -> ArraySlice<FileEntry>? {
        if cookie == begin { return page[...] }
        return page.lastIndex { $0.cookie == cookie }.map { page[($0 + 1)...] }
    }

    /// The first of them, more than a reply has room for. Names of one cookie stay together.
    fileprivate func items(_ rest: ArraySlice<FileEntry>) -> [DirectoryItem] {
        var end = min(rest.endIndex, rest.startIndex + Int(Directories.firstEntries))
        while end > rest.startIndex, end < rest.endIndex, rest[end].cookie == rest[end - 1].cookie { end += 1 }
        return rest[..<end].map { DirectoryItem(name: $0.name, attributes: $0.attributes, offset: $0.cookie, asked: asked, came: came) }
    }
}

extension DirectoryItem {
    /// For `.` and `..` the kernel needs only the number and the type.
    fileprivate init(dot name: String, of directory: InodeID, offset: UInt64) {
        let time = WallTime(nanoseconds: 0)
        let attributes = FileAttributes(
            inode: directory, type: .directory, mode: 0, links: 0, owner: 0, group: 0, size: 0, accessed: time, modified: time,
            changed: time, changeID: 0)
        self.init(name: Array(name.utf8), attributes: attributes, offset: offset, isDot: true)
    }
}
