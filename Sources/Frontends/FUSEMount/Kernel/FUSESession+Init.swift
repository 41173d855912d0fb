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

    /// Answers INIT, the kernel's first request. Returns why this kernel cannot give a mount's guarantees, if it cannot. Every supported
    /// Linux can, but gVisor keeps locks inside its sandbox and rejects invalidations.
    func negotiate(_ session: OpaquePointer) -> MountFailure? {
        Self.amendInitReply(of: session)
        var buffer = fuse_buf()
        defer { free(buffer.mem) }
        var count = -EINTR
        while count == -EINTR { count = fuse_session_receive_buf(session, &buffer) }
        guard count > 0 else { return MountFailure("the kernel ended the mount before it had started") }
        fuse_session_process_buf(session, &buffer)
        var defects: [String] = []
        if !receivesLocks.load(ordering: .relaxed) { defects.append("locks would not exclude other hosts") }
        // No node has this id. libfuse prints any error other than ENOENT.
        let invalidation = SpokenCause.during { fuse_lowlevel_notify_inval_inode(session, fuse_ino_t.max, -1, 0) }
        if invalidation.result != -ENOENT { defects.append("cached files would stay stale") }
        guard !defects.isEmpty else { return nil }
        return MountFailure(
            "this kernel's FUSE support is incomplete, as gVisor's is: " + defects.joined(separator: ", and "),
            hint: "mount it outside the sandbox, or copy files with the commands get and put")
    }

    /// If this fails, the mount works without these features.
    private static func amendInitReply(of session: OpaquePointer) {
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
