internal import FileAPI
internal import Primitives

/// The names and attributes that the kernel and a mount have cached, by path.
struct NameModel {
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
    }

    private var known: [FilePath: Entry] = [.root: Entry()]  // looked up only
    private var lookups: [FilePath: (until: Instant, count: Int)] = [:]  // looked up only

    func exists(_ path: FilePath) -> Bool { known[path] != nil }
    func size(of path: FilePath) -> UInt64 { known[path]?.size ?? 0 }
    func hasName(_ path: FilePath, at now: Instant) -> Bool { now < known[path]?.nameUntil ?? .zero }
    func hasAttributes(_ path: FilePath, at now: Instant) -> Bool { now < known[path]?.attributesUntil ?? .zero }
    func hasStatus(_ path: FilePath, at now: Instant) -> Bool { hasAttributes(path, at: now) && known[path]?.isTouched == false }

    /// As a mount addresses an object: by its inode.
    func object(_ path: FilePath) -> FilePath { known[path].map { FilePath(base: $0.inode, components: []) } ?? path }
    /// As a mount addresses a name: within its directory's inode.
    func entry(_ path: FilePath) -> FilePath { object(path.parent).appending(path.name ?? []) }

    mutating func learn(_ attributes: FileAttributes, of path: FilePath, withName: Bool, at now: Instant) {
        let nameUntil = withName ? now + Self.timeout : known[path]?.nameUntil ?? .zero
        known[path] = Entry(inode: attributes.inode, size: attributes.size, nameUntil: nameUntil, attributesUntil: now + Self.timeout)
    }

    mutating func invalidateAttributes(_ path: FilePath) { known[path]?.attributesUntil = .zero }
    mutating func touch(_ path: FilePath) { known[path]?.isTouched = true }
    mutating func forget(_ path: FilePath) { known[path] = nil }

    /// A rename, or a removal if `target` is nil.
    mutating func move(_ path: FilePath, to target: FilePath?) {
        let entry = known.removeValue(forKey: path)
        touch(path.parent)
        // A directory that loses names is not listed.
        lookups[path.parent]?.count = Self.lookupsBeforeListing + 1
        guard let target else { return }
        known[target] = entry
        touch(target.parent)
    }

    /// Counts a lookup. True if the mount lists the directory for it.
    mutating func countLookup(in directory: FilePath, at now: Instant) -> Bool {
        if now >= lookups[directory]?.until ?? .zero { lookups[directory] = (now + Self.timeout, 0) }
        lookups[directory]?.count += 1
        return lookups[directory]?.count == Self.lookupsBeforeListing + 1
    }
}
