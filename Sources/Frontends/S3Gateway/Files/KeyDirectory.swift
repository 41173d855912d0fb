import FileAPI
import Primitives

/// A directory as a key's prefix reaches it. Listings, reads, writes and deletions all descend this way, so they agree on the keys.
///
/// Symbolic links are followed. As with `find -L`, a prefix never enters a directory twice, so a bucket has finitely many keys.
struct KeyDirectory: Sendable {
    static let root = KeyDirectory(trail: [.root], isBehindLink: false)

    private let trail: [InodeID]
    /// Its files also have other keys.
    let isBehindLink: Bool

    var path: FilePath { FilePath(base: trail[trail.count - 1], components: []) }

    /// Nil if the path is no prefix of keys.
    static func at(_ path: FilePath, in tree: Tree) async throws -> KeyDirectory? {
        var directory: KeyDirectory? = root
        for name in path.components { directory = try await directory?.child(name, in: tree) }
        return directory
    }

    func child(_ name: [UInt8], in tree: Tree) async throws -> KeyDirectory? {
        var found = try await tree.stat(path.appending(name), followLinks: false)
        let isLink = found?.type == .symlink
        if isLink { found = try await tree.stat(path.appending(name)) }
        guard let found, found.type == .directory, !trail.contains(found.inode) else { return nil }
        return KeyDirectory(trail: trail + [found.inode], isBehindLink: isBehindLink || isLink)
    }
}
