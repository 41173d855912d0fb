import FileAPI
import Primitives
import Synchronization

/// A directory that a program reads. Its cookies are those of the listing (FileEntry.cookie), which stay while entries come
/// and go, so that a page is only kept to save asking again for what has come already.
struct OpenDirectory {
    var node: UInt64
    /// The page that was fetched last, and whether the listing ends with it.
    var page: [FileEntry] = []
    /// The cookie behind which the page begins.
    var begin: UInt64 = 0
    var isLast = false
    /// The page was read by the open, and serves until the program rewinds.
    var isKept = false
    var hasBegun = false
    /// When it was asked for (`MountedFiles.moment`), and came.
    var asked: UInt64 = 0
    var came = ContinuousClock.now
}

/// What goes into an answer of readdir(3), with the offset from which to go on behind it.
struct DirectoryItem {
    var name: [UInt8]
    var attributes: FileAttributes
    var offset: UInt64
    /// `.` and `..` are not given to the kernel as objects.
    var isDot = false
    /// Of its page.
    var asked: UInt64 = 0
    var came = ContinuousClock.now
}

extension MountedFiles {
    /// Entries fetched at once: at first, since most directories have fewer and programs may want no more, and behind that. Nodes give no
    /// more than that of a network file system.
    static let (firstEntries, pageEntries): (UInt32, UInt32) = (512, 4_096)
    /// Offsets of `.` and `..`: below all cookies.
    private static let dots: [(name: String, offset: UInt64)] = [(".", 1), ("..", 2)]

    func openDirectory(_ number: UInt64) throws(FileFailure) -> UInt64 {
        try state.withLock { state throws(FileFailure) in
            guard state.nodes[number] != nil else {
                throw .refused(.stale, "open", "unknown FUSE node id \(number)")
            }
            let id = state.nextOpen
            state.nextOpen += 1
            state.directories[id] = OpenDirectory(node: number)
            return id
        }
    }

    func releaseDirectory(_ open: UInt64) { state.withLock { _ = $0.directories.removeValue(forKey: open) } }

    /// Entries behind `offset` (0 to begin): as many as are at hand, none at the end. One question to the node for each page of the listing.
    func entries(_ open: UInt64, after offset: UInt64) async throws(FileFailure) -> [DirectoryItem] {
        guard let directory = state.withLock({ $0.directories[open] }) else {
            throw .refused(.badHandle, "list", "the directory is not open")
        }
        let number = try inode(directory.node)
        let dots = Self.dots.filter { $0.offset > offset }.map { DirectoryItem(dot: $0.name, of: number, offset: $0.offset) }
        let cookie = offset <= Self.dots[1].offset ? 0 : offset
        // Gone on with: from the page at hand where the place is in it. What is begun again is asked for anew.
        let isKept = directory.isKept && (offset != 0 || !directory.hasBegun)
        if isKept { state.withLock { $0.directories[open]?.hasBegun = true } }
        if isKept || offset != 0 && isGood(directory), let rest = directory.rest(after: cookie), !rest.isEmpty || directory.isLast {
            return dots + directory.items(rest)
        }
        if cookie == 0 { await awaitHiddenRemovals(in: number) }
        var found: OpenDirectory
        if cookie == 0, let ahead = await pageAhead(directory.node) {
            found = ahead
        } else {
            found = try await page(of: number, after: cookie)
            found.node = directory.node
        }
        state.withLock { state in if state.directories[open] != nil { state.directories[open] = found } }
        hasListed(found, of: number)
        return dots + found.items(found.page[...])
    }

    /// Of the directory's number the page knows nothing yet.
    func page(of inode: InodeID, after cookie: UInt64, limit: UInt32? = nil) async throws(FileFailure) -> OpenDirectory {
        let asked = moment()
        let limit = limit ?? (cookie == 0 ? Self.firstEntries : Self.pageEntries)
        let operation = FileOperation.list(path: FilePath(base: inode, components: []), cookie: cookie, limit: limit)
        guard case .entries(let page, let next) = try await ask(operation) else { throw unexpected(operation) }
        return OpenDirectory(node: 0, page: page, begin: cookie, isLast: next == nil, asked: asked)
    }

    /// The rest of a page may go to the kernel, which takes it for new: names that were removed here meanwhile would come back. It is kept as
    /// long as names and attributes are believed, and for a second at least, or each answer would take a page.
    private func isGood(_ page: OpenDirectory) -> Bool {
        guard .now - page.came < .seconds(max(1, options.attributeSeconds)) else { return false }
        return state.withLock { $0.nodes[page.node]?.lostName ?? 0 } < page.asked
    }

    /// An entry for the kernel to keep. Nil where the mount has learned of the object, or changed it, since the listing was asked for: an
    /// older size would cut the file off for whoever reads it.
    func give(_ item: DirectoryItem, in parent: UInt64) -> Entry? {
        let known = state.withLock { state in
            state.nodes.number(of: item.attributes.inode).flatMap { state.nodes[$0] }.map { max($0.known, $0.touched) }
        }
        guard !item.isDot, known ?? 0 <= item.asked else { return nil }
        // The page may be of an earlier version.
        guard !options.follows || item.asked > state.withLock({ $0.renewal.began }) else { return nil }
        let entry: Entry = give(
            item.attributes, at: Place(parent: parent, name: item.name), asked: item.asked, age: (.now - item.came) / .seconds(1))
        guard hasOutgrownPages(entry.number) else { return entry }
        // A listing does not wait for an invalidation, so the kernel gets only the name.
        forget(entry.number, 1)
        return nil
    }

    /// Attributes as they are told in a listing, and the number that programs see.
    func told(_ item: DirectoryItem) -> FileAttributes {
        state.withLock { state in Self.told(item.attributes, state.nodes.number(of: item.attributes.inode).flatMap { state.nodes[$0] }) }
    }
}

extension OpenDirectory {
    /// Nil where the place is not in the page.
    fileprivate func rest(after cookie: UInt64) -> ArraySlice<FileEntry>? {
        if cookie == begin { return page[...] }
        guard let last = page.lastIndex(where: { $0.cookie == cookie }) else { return nil }
        return page[(last + 1)...]
    }

    /// The first of them, more than an answer has room for. Names of one cookie stay together.
    fileprivate func items(_ rest: ArraySlice<FileEntry>) -> [DirectoryItem] {
        var end = min(rest.endIndex, rest.startIndex + Int(MountedFiles.firstEntries))
        while end > rest.startIndex, end < rest.endIndex, rest[end].cookie == rest[end - 1].cookie { end += 1 }
        return rest[..<end].map { DirectoryItem($0, of: self) }
    }
}

extension DirectoryItem {
    /// Of `.` and `..` a listing tells number and type alone, and the kernel wants no more: nobody is asked for them.
    fileprivate init(dot name: String, of directory: InodeID, offset: UInt64) {
        let time = WallTime(nanoseconds: 0)
        let attributes = FileAttributes(
            inode: directory, type: .directory, mode: 0, links: 0, owner: 0, group: 0, size: 0, accessed: time, modified: time,
            changed: time,
            changeID: 0)
        self.init(name: Array(name.utf8), attributes: attributes, offset: offset, isDot: true)
    }

    fileprivate init(_ entry: FileEntry, of page: OpenDirectory) {
        self.init(name: entry.name, attributes: entry.attributes, offset: entry.cookie, asked: page.asked, came: page.came)
    }
}
