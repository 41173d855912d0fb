import Foundation
package import Primitives

/// What is known of a local file.
package struct FileStatus: Sendable {
    package let size: UInt64
    package let permissions: UInt32
    package let modified: WallTime
    /// Fewer blocks than its size wants: it may have holes.
    package let isThin: Bool
    private let type: mode_t

    package init?(_ path: String, followLinks: Bool = true) {
        var status = stat()
        guard (followLinks ? stat(path, &status) : lstat(path, &status)) == 0 else { return nil }
        size = UInt64(status.st_size)
        permissions = status.st_mode & 0o7777
        modified = WallTime(nanoseconds: Int64(status.st_mtim.tv_sec) * 1_000_000_000 + Int64(status.st_mtim.tv_nsec))
        isThin = Int64(status.st_blocks) * 512 < Int64(status.st_size)
        type = status.st_mode & S_IFMT
    }

    package var isDirectory: Bool { type == S_IFDIR }
    package var isFile: Bool { type == S_IFREG }
    package var isLink: Bool { type == S_IFLNK }
    /// A pipe or a character device: it has bytes and no size.
    package var isStream: Bool { type == S_IFIFO || type == S_IFCHR }
}
