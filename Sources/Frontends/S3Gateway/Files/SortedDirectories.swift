import FileAPI
import Primitives
import Synchronization

/// Sorts directories into key order; the namespace orders them by a hash. A large one is cached until it changes, so that paging
/// through it sorts it once.
final class SortedDirectories: Sendable {
    private static let cachedFrom = 1_000
    /// Bound of the cached names, beyond those of the newest directory.
    private static let nameLimit = 1_000_000

    private struct Key: Hashable {
        let bucket: FilesystemID
        let inode: InodeID
    }

    private struct Cache {
        var directories = LRUTable<Key, (attributes: FileAttributes, names: [[UInt8]])>()
        var names = 0
    }

    private let cache = Mutex(Cache())

    /// The name of a directory ends in a slash. Special files, and names that are not UTF-8, are omitted.
    func names(in directory: FileAttributes, _ tree: Tree) async throws -> [[UInt8]] {
        let key = Key(bucket: tree.bucket, inode: directory.inode)
        if let known = cache.withLock({ $0.directories.use(key) }), known.attributes == directory { return known.names }
        let names = try await tree.entries(of: directory.path) { entry -> [UInt8]? in
            guard String(validating: entry.name, as: UTF8.self) != nil else { return nil }
            // A leader of an older version lists it.
            if directory.inode == .root, entry.name == FilePath.s3Staging.name { return nil }
            switch entry.attributes.type {
            case .directory: return entry.name + [.slash]
            case .file, .symlink: return entry.name
            default: return nil
            }
        }.sorted { $0.lexicographicallyPrecedes($1) }
        cache.withLock { cache in
            cache.names -= cache.directories.remove(key)?.names.count ?? 0
            guard names.count > Self.cachedFrom else { return }
            while cache.names > Self.nameLimit, let oldest = cache.directories.oldest?.key {
                cache.names -= cache.directories.remove(oldest)?.names.count ?? 0
            }
            cache.directories.insert(key, (directory, names))
            cache.names += names.count
        }
        return names
    }
}
