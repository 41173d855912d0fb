import CLinux
import Foundation

/// An empty, read-only file system under a mount of `atoll run`. It stays when the mount ends, so a process that outlives the run gets
/// EROFS instead of writing to the local disk.
enum MountGuard {
    private static let source = "atoll-run-\(getpid())"

    /// Returns false with errno set if the kernel refuses.
    static func install(at point: MountPoint) -> Bool { atoll_mount_empty(source, point.path) == 0 }

    /// Whether `mount` is a guard of this run.
    static func matches(_ mount: MountPoint.Mounted) -> Bool { mount.source == source }
}
