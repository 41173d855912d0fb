import FileAPI
import NodeAPI
import Primitives
import Synchronization

/// Sorts directories into key order; the namespace orders them by a hash. A large one is cached. After a change it is patched from this
/// node's replica, or listed again where there is none.
final class SortedDirectories: Sendable {
    private static let cachedFrom = 1_000
    /// Bound of the cached names, beyond those of the newest directory.
    private static let nameLimit = 1_000_000

    private struct Key: Hashable {
        let bucket: FilesystemID
        let inode: InodeID
    }

    private struct Entry {
        /// The directory as its reader saw it. On a network file system the names may be newer.
        let attributes: FileAttributes
        /// What the names were made from; nil if from a listing.
        let state: (any DirectoryState)?
        let names: SortedNames
    }

    private struct Cache {
        var directories = LRUTable<Key, Entry>()
        var names = 0
    }

    private let cache = Mutex(Cache())

    func names(in directory: FileAttributes, _ tree: Tree) async throws -> SortedNames {
        let key = Key(bucket: tree.bucket, inode: directory.inode)
        let known = cache.withLock { $0.directories.use(key) }
        if let known, known.attributes == directory { return known.names }
        let state = directory.size > Self.cachedFrom ? try await tree.state(of: directory) : nil
        var names = SortedNames()
        if let state {
            if let known, known.state != nil { names = known.names }
            names.apply(state.changes(since: known?.state), isRoot: directory.inode == .root)
        } else {
            names.apply(try await tree.entries(of: directory.path) { ($0.name, $0.attributes.type) }, isRoot: directory.inode == .root)
        }
        cache.withLock { [names] cache in
            cache.names -= cache.directories.remove(key)?.names.count ?? 0
            guard names.count > Self.cachedFrom else { return }
            while cache.names > Self.nameLimit, let oldest = cache.directories.oldest?.key {
                cache.names -= cache.directories.remove(oldest)?.names.count ?? 0
            }
            cache.directories.insert(key, Entry(attributes: directory, state: state, names: names))
            cache.names += names.count
        }
        return names
    }
}
