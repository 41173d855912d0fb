import Foundation
import Primitives

/// What is known of a local file.
struct FileStatus: Sendable {
    let size: UInt64
    let permissions: UInt32
    let modified: WallTime
    /// Fewer blocks than its size wants: it may have holes.
    let isThin: Bool
    private let type: mode_t

    init?(_ path: String, followLinks: Bool = true) {
        var status = stat()
        guard (followLinks ? stat(path, &status) : lstat(path, &status)) == 0 else { return nil }
        size = UInt64(status.st_size)
        permissions = status.st_mode & 0o7777
        modified = WallTime(nanoseconds: Int64(status.st_mtim.tv_sec) * 1_000_000_000 + Int64(status.st_mtim.tv_nsec))
        isThin = Int64(status.st_blocks) * 512 < Int64(status.st_size)
        type = status.st_mode & S_IFMT
    }

    var isDirectory: Bool { type == S_IFDIR }
    var isFile: Bool { type == S_IFREG }
    var isLink: Bool { type == S_IFLNK }
    /// A pipe or a character device: it has bytes and no size.
    var isStream: Bool { type == S_IFIFO || type == S_IFCHR }
}
