import Console
import FUSEMount
import Foundation

/// A mount's local disk storage: the chunk cache and the spool of staged changes.
package struct MountCache: Sendable {
    private let cacheDir: String?
    let limit: UInt64?
    let spoolLimit: UInt64

    /// Limits are in bytes. A nil `directory` selects the default. A nil `limit` disables the cache, a `spoolLimit` of 0 the spool.
    package init(directory: String?, limit: UInt64?, spoolLimit: UInt64) {
        cacheDir = directory
        self.limit = limit
        self.spoolLimit = spoolLimit
    }

    private var directory: String {
        if let cacheDir { return LocalFiles.absolute(cacheDir) }
        // Who is root only in a namespace of its own may not write there.
        if geteuid() == 0, access("/var/cache", W_OK) == 0 { return "/var/cache/atoll" }
        let environment = ProcessInfo.processInfo.environment
        // An empty or relative one does not count (XDG Base Directory Specification).
        if let own = environment["XDG_CACHE_HOME"], own.hasPrefix("/") { return own + "/atoll" }
        return (environment["HOME"] ?? "/tmp/atoll-\(geteuid())") + "/.cache/atoll"
    }

    /// Nil where none is asked for, or it can not be had: a mount without it is slower, and not wrong.
    func open(beside point: MountPoint) -> ChunkCache? {
        guard let limit else { return nil }
        let directory = directory
        // Its own mount would wait for itself.
        guard !(MountPoint(directory).path + "/").hasPrefix(point.path + "/") else {
            Terminal.error("warning: the disk cache is disabled: \(Terminal.escaped(directory)) is inside the mount")
            return nil
        }
        do throws(MountFailure) { return try ChunkCache(directory: directory, limit: limit) } catch {
            Terminal.error("warning: the disk cache is disabled: \(Terminal.escaped(error.description))")
            return nil
        }
    }
}
