import CFuse
import Glibc
import Synchronization

// libfuse 3.14 cannot request three features, so they are added to its reply to INIT. A kernel ignores the flags that it does not know.
//
// - Without FUSE_PARALLEL_DIROPS the kernel runs one lookup or listing of a directory at a time (`fuse_lock_inode` in fs/fuse/inode.c).
//   The others wait for its round trip, and no signal or timeout interrupts them.
// - FUSE_PASSTHROUGH lets an open name a backing file.
// - FUSE_ALLOW_IDMAP, of Linux 6.12, permits idmapped copies of the mount, which pods with `hostUsers: false` need. It requires
//   default_permissions, and removes the caller's ids from most requests (`CallerCredentials`).

extension FUSESession {
    /// Indexes of the 32-bit words of `fuse_init_out`, and their bits (include/uapi/linux/fuse.h).
    private static let (flags, flags2, maxStackDepth) = (3, 8, 9)
    private static let (parallelBit, extendedBit, passthroughBit): (UInt32, UInt32, UInt32) = (1 << 18, 1 << 30, 1 << 5)
    private static let idmapBit: UInt32 = 1 << 8

    /// If this fails, the mount works without these features.
    static func amendInitReply(of session: OpaquePointer) {
        var calls = fuse_custom_io()
        calls.read = { file, buffer, length, _ in Glibc.read(file, buffer, length) }
        calls.writev = { file, parts, count, data in
            Unmanaged<FUSESession>.fromOpaque(data!).takeUnretainedValue().send(UnsafeBufferPointer(start: parts, count: Int(count)), file)
        }
        _ = fuse_session_custom_io(session, &calls, fuse_session_fd(session))
    }

    /// The kernel sends no other request before it has the reply to INIT.
    private func send(_ parts: UnsafeBufferPointer<iovec>, _ device: Int32) -> Int {
        guard isAnsweringInit.load(ordering: .relaxed) else { return Glibc.writev(device, parts.baseAddress, Int32(parts.count)) }
        isAnsweringInit.store(false, ordering: .relaxed)
        let passthrough = files.opens.passthrough
        if parts.count == 2, parts[1].iov_len > Self.maxStackDepth * 4 {
            let words = parts[1].iov_base.assumingMemoryBound(to: UInt32.self)
            words[Self.flags] |= Self.parallelBit | Self.extendedBit
            if options.allowsOthers, CallerCredentials.areAlwaysKnown { words[Self.flags2] |= Self.idmapBit }
            if let passthrough {
                words[Self.flags2] |= Self.passthroughBit
                words[Self.maxStackDepth] = passthrough.stackDepth
            }
        }
        let written = Glibc.writev(device, parts.baseAddress, Int32(parts.count))
        if written > 0 { passthrough?.start(device: device) }
        return written
    }
}
