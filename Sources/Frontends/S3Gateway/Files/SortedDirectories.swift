import FileAPI
import Primitives
import Synchronization

/// Sorts directories into key order; the namespace orders them by a hash. A large one is cached until it changes, so that paging
/// through it sorts it once.
final class SortedDirectories: Sendable {
    private static let cachedFrom = 1_000
    /// Bound of the cached names, beyond those of the newest directory.
    private static let nameLimit = 1_000_000

    struct Name: Sendable {
        /// Ends in a slash for a directory.
        let bytes: [UInt8]
        var isLink = false
    }

    private struct Key: Hashable {
        let bucket: FilesystemID
        let inode: InodeID
    }

    private struct Cache {
        var directories = LRUTable<Key, (attributes: FileAttributes, names: [Name])>()
        var names = 0
    }

    private let cache = Mutex(Cache())

    /// A link is returned both as a file and as a directory, because its target can change while the directory does not.
    /// Special files, and names that are not UTF-8, are omitted.
    func names(in directory: FileAttributes, _ tree: Tree) async throws -> [Name] {
        let key = Key(bucket: tree.bucket, inode: directory.inode)
        if let known = cache.withLock({ $0.directories.use(key) }), known.attributes == directory { return known.names }
        let names = try await tree.entries(of: directory.path) { entry -> [Name]? in
            guard String(validating: entry.name, as: UTF8.self) != nil else { return nil }
            // A leader of an older version lists it.
            if directory.inode == .root, entry.name == FilePath.s3Staging.name { return nil }
            switch entry.attributes.type {
            case .directory: return [Name(bytes: entry.name + [.slash])]
            case .file: return [Name(bytes: entry.name)]
            case .symlink: return [Name(bytes: entry.name, isLink: true), Name(bytes: entry.name + [.slash], isLink: true)]
            default: return nil
            }
        }.joined().sorted { $0.bytes.lexicographicallyPrecedes($1.bytes) }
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
