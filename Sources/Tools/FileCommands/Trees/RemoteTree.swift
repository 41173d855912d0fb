import Console
import FileAPI

/// The directories that a `get` fetches, and the totals of their files.
struct RemoteTree: Sendable {
    struct Directory: Sendable {
        var item: GetVerb.Item
        /// Whether everything in it is wanted, not only what matches the pattern.
        fileprivate var isWhole: Bool
        fileprivate var parent: Int?
        fileprivate var hasWantedEntries = false
        /// The wanted entries other than directories. Nil if they were dropped to bound memory.
        fileprivate var entries: [FileEntry]?
        /// The names of its `user.*` extended attributes.
        var attributeNames: [[UInt8]] = []
    }

    /// Entries that stay in memory. Directories beyond them are listed a second time.
    private static let entryLimit = 1 << 17
    /// Directories that are listed at the same time.
    private static let listingWidth = 8

    private let files: Files
    private let pattern: [String]
    private let rootDepth: Int
    /// Parents come before their subdirectories. Empty if a pattern matches nothing.
    private(set) var directories: [Directory] = []
    /// The size of the regular files, and the number of all entries other than directories.
    private(set) var bytes: UInt64 = 0
    private(set) var count = 0
    /// The first local name that a wanted entry would replace. Set only with `findsTaken`.
    private(set) var taken: LocalPath?

    /// Lists everything below `root`. A `pattern` selects paths relative to it; a matching directory is wanted with its contents.
    init(_ root: GetVerb.Item, matching pattern: [String]? = nil, _ files: Files, findsTaken: Bool) async throws {
        self.files = files
        self.pattern = pattern ?? []
        rootDepth = root.remote.components.count
        var waiting = root.attributes.type == .directory ? [Directory(item: root, isWhole: pattern == nil)] : []
        while !waiting.isEmpty {
            let next = Array(waiting.suffix(Self.listingWidth))
            waiting.removeLast(next.count)
            for (directory, listing) in try await next.concurrentMap({ try await Self.list($0, files) }) {
                waiting += try add(directory, listing, findsTaken: findsTaken)
            }
        }
        for index in directories.indices.reversed() where directories[index].hasWantedEntries {
            if let parent = directories[index].parent { directories[parent].hasWantedEntries = true }
        }
        directories.removeAll { !$0.isWhole && !$0.hasWantedEntries }
    }

    /// The wanted entries of a directory, without its subdirectories.
    func entries(of directory: Directory) async throws -> [FileEntry] {
        if let entries = directory.entries { return entries }
        return try await files.list(directory.item.address).filter { try $0.attributes.type != .directory && isWanted($0, in: directory) }
    }

    private static func list(_ directory: Directory, _ files: Files) async throws -> (Directory, [FileEntry]) {
        var directory = directory
        let listing = try await files.list(directory.item.address)
        if !directory.item.isOnTheWay { directory.attributeNames = try await files.userAttributeNames(directory.item.address) }
        return (directory, listing)
    }

    /// Returns the subdirectories.
    private mutating func add(_ directory: Directory, _ listing: [FileEntry], findsTaken: Bool) throws -> [Directory] {
        var directory = directory
        var subdirectories: [Directory] = []
        var wanted: [FileEntry] = []
        for entry in listing {
            let isWanted = try isWanted(entry, in: directory)
            if isWanted { directory.hasWantedEntries = true }
            if entry.attributes.type == .directory {
                var child = directory.item.child(entry)
                child.isOnTheWay = !isWanted
                subdirectories.append(Directory(item: child, isWhole: isWanted, parent: directories.count))
            } else if isWanted {
                wanted.append(entry)
                if entry.attributes.type == .file { bytes += entry.attributes.size }
            }
        }
        let local = directory.item.local
        if findsTaken, taken == nil, local.isDirectory { taken = wanted.lazy.map { local.appending($0.name) }.first { $0.exists } }
        count += wanted.count
        if wanted.isEmpty || count <= Self.entryLimit { directory.entries = wanted }
        directories.append(directory)
        return subdirectories
    }

    /// Throws for a name that is not safe to use locally.
    private func isWanted(_ entry: FileEntry, in directory: Directory) throws -> Bool {
        let name = try GetVerb.localName(entry.name)
        if directory.isWhole { return true }
        let names = directory.item.remote.appending(name).components.dropFirst(rootDepth)
        return Glob.matches(names.map { String(decoding: $0, as: UTF8.self) }, pattern)
    }
}

extension GetVerb.Item {
    /// `entry` must come from a `RemoteTree`, which has checked its name.
    func child(_ entry: FileEntry) -> GetVerb.Item {
        var child = GetVerb.Item(remote: remote.appending(entry.name), local: local.appending(entry.name), attributes: entry.attributes)
        // A mount can create a tree of any depth.
        let length = child.remote.components.reduce(0) { $0 + $1.count + 1 }
        if length > 4_096 { child.relative = FilePath(base: attributes.inode, components: [entry.name]) }
        return child
    }
}
