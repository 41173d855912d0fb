import CFuse
import Foundation
import Primitives

/// A cached file that is registered with the kernel for FUSE passthrough, until its last reference ends.
final class BackingFile: Sendable {
    let id: Int32
    let key: Digest
    let file: CacheDescriptor
    private let device: Int32

    /// `device` is the mount's /dev/fuse. Throws the reason in words for an operator.
    init(_ file: CacheDescriptor, key: Digest, device: Int32) throws(MountFailure) {
        let id = atoll_fuse_backing_open(device, file.number)
        guard id > 0 else { throw MountFailure(Self.reason(errno)) }
        (self.id, self.key, self.file, self.device) = (id, key, file, device)
    }

    /// Closing a file that was deleted frees its blocks, which must not hold up the thread that reads requests.
    deinit {
        DispatchQueue.global().async { [id, file, device] in withExtendedLifetime(file) { _ = atoll_fuse_backing_close(device, id) } }
    }

    private static func reason(_ error: Int32) -> String {
        switch error {
        case ENOTTY, EOPNOTSUPP, ENOSYS: "the kernel does not support it; it needs Linux 6.9 with CONFIG_FUSE_PASSTHROUGH"
        case EPERM: "it needs root (CAP_SYS_ADMIN), outside a user namespace"
        case ELOOP: "the cache is on a stacked file system; choose another --cache-dir"
        default: "the kernel refuses the cache's files: \(String(cString: strerror(error)))"
        }
    }
}
