internal import FileAPI
internal import Primitives

/// The names and attributes that the kernel and a mount have cached.
struct NameModel: Sendable {
    /// A mount's default timeout for both.
    private static let timeout = Duration.seconds(3)
    /// After this many lookups in a directory, the mount lists it (`Neighbours` in FUSEMount).
    private static let lookupsBeforeListing = 3

    private struct Entry {
        var inode = InodeID.root
        var size: UInt64 = 0
        var nameUntil = Instant.zero
        var attributesUntil = Instant.zero
        /// Its times or size may have changed. Permission checks do not need them.
        var isTouched = false
        /// The mount has it from a listing, and the kernel has not looked it up since.
        var isPrefetched = false
    }

    /// A name within its directory's inode, so that a renamed directory keeps its entries. The root has no name.
    private struct Place: Hashable {
        var directory = InodeID.root
        var name: [UInt8] = []
    }

    /// The directory that stands for the mount point. The path to it is looked up only once.
    private let root: FilePath
    private var known: [Place: Entry] = [Place(): Entry()]  // looked up only
    private var lookups: [FilePath: (until: Instant, count: Int)] = [:]  // looked up only
    /// When the mount last listed each directory in place of lookups.
    private var prefetched: [FilePath: Instant] = [:]  // looked up only

    init(root: FilePath) { self.root = root }

    private func place(_ path: FilePath) -> Place? {
        var place = Place()
        for name in path.components {
            guard let directory = known[place] else { return nil }
            place = Place(directory: directory.inode, name: name)
        }
        return place
    }

    private subscript(path: FilePath) -> Entry? {
        get { place(path).flatMap { known[$0] } }
        set { if let place = place(path) { known[place] = newValue } }
    }

    private func leadsToRoot(_ path: FilePath) -> Bool { root.components.starts(with: path.components) && exists(path) }

    func exists(_ path: FilePath) -> Bool { self[path] != nil }
    func size(of path: FilePath) -> UInt64 { self[path]?.size ?? 0 }
    func hasName(_ path: FilePath, at now: Instant) -> Bool { leadsToRoot(path) || now < self[path]?.nameUntil ?? .zero }
    func hasAttributes(_ path: FilePath, at now: Instant) -> Bool {
        path != root && leadsToRoot(path) || now < self[path]?.attributesUntil ?? .zero
    }
    func hasStatus(_ path: FilePath, at now: Instant) -> Bool { hasAttributes(path, at: now) && self[path]?.isTouched == false }

    /// As a mount addresses an object: by its inode.
    func object(_ path: FilePath) -> FilePath { self[path].map { FilePath(base: $0.inode, components: []) } ?? path }
    /// As a mount addresses a name: within its directory's inode.
    func entry(_ path: FilePath) -> FilePath { object(path.parent).appending(path.name ?? []) }

    mutating func learn(_ attributes: FileAttributes, of path: FilePath, withName: Bool, at now: Instant) {
        let nameUntil = withName ? now + Self.timeout : self[path]?.nameUntil ?? .zero
        self[path] = Entry(inode: attributes.inode, size: attributes.size, nameUntil: nameUntil, attributesUntil: now + Self.timeout)
    }

    mutating func prefetch(_ entries: [FileEntry], in directory: FilePath, at now: Instant) {
        prefetched[directory] = now
        for entry in entries {
            learn(entry.attributes, of: directory.appending(entry.name), withName: true, at: now)
            self[directory.appending(entry.name)]?.isPrefetched = true
        }
    }

    /// Notes a cached lookup. True if a listing answered it and will soon expire, so that the mount lists the directory again.
    mutating func usesAgingListing(_ path: FilePath, at now: Instant) -> Bool {
        guard self[path]?.isPrefetched == true, let listed = prefetched[path.parent] else { return false }
        self[path]?.isPrefetched = false
        guard now - listed >= Self.timeout * 3 / 4 else { return false }
        prefetched[path.parent] = now
        return true
    }

    /// Applies a listing that was fetched in the background. Names that have changed meanwhile stay as they are.
    mutating func renew(_ entries: [FileEntry], in directory: FilePath, at now: Instant) {
        for entry in entries {
            let path = directory.appending(entry.name)
            guard var known = self[path], known.isPrefetched, known.inode == entry.attributes.inode else { continue }
            (known.nameUntil, known.attributesUntil) = (now + Self.timeout, now + Self.timeout)
            self[path] = known
        }
    }

    mutating func invalidateAttributes(_ path: FilePath) { self[path]?.attributesUntil = .zero }
    mutating func touch(_ path: FilePath) { self[path]?.isTouched = true }
    mutating func forget(_ path: FilePath) { self[path] = nil }

    mutating func extend(_ path: FilePath, to end: UInt64) {
        let size = max(end, size(of: path))
        self[path]?.size = size
    }

    /// A rename, or a removal if `target` is nil.
    mutating func move(_ path: FilePath, to target: FilePath?) {
        let entry = self[path]
        forget(path)
        touch(path.parent)
        // A directory that loses names is not listed.
        lookups[path.parent]?.count = Self.lookupsBeforeListing + 1
        prefetched[path.parent] = nil
        guard let target else { return }
        self[target] = entry
        touch(target.parent)
    }

    /// Counts a lookup. True if the mount lists the directory for it.
    mutating func countLookup(in directory: FilePath, at now: Instant) -> Bool {
        if now >= lookups[directory]?.until ?? .zero { lookups[directory] = (now + Self.timeout, 0) }
        lookups[directory]?.count += 1
        return lookups[directory]?.count == Self.lookupsBeforeListing + 1
    }
}
