import CFuse
import Glibc
import Synchronization

// Unless the answer to INIT says FUSE_PARALLEL_DIROPS, the kernel has one look-up or listing of a directory under way at a time
// (`fuse_lock_inode` in fs/fuse/inode.c): the others wait for its round trip, where no signal and no time limit reaches them. libfuse 3.14 takes
// the wish, and leaves it out of the answer. So it is put in on the answer's way.

extension FUSESession {
    /// Where `flags` lies in `fuse_init_out`, and the bit (include/uapi/linux/fuse.h).
    private static let (flagsOffset, parallelBit): (Int, UInt32) = (12, 1 << 18)

    /// Where this fails, directories are looked at in turns.
    static func passParallelWish(_ session: OpaquePointer) {
        var calls = fuse_custom_io()
        calls.read = { file, buffer, length, _ in Glibc.read(file, buffer, length) }
        calls.writev = { file, parts, count, data in
            Unmanaged<FUSESession>.fromOpaque(data!).takeUnretainedValue().amend(UnsafeBufferPointer(start: parts, count: Int(count)))
            return Glibc.writev(file, parts, count)
        }
        _ = fuse_session_custom_io(session, &calls, fuse_session_fd(session))
    }

    /// The kernel asks nothing else before it has that answer.
    private func amend(_ parts: UnsafeBufferPointer<iovec>) {
        guard wishesParallel.load(ordering: .relaxed) else { return }
        wishesParallel.store(false, ordering: .relaxed)
        guard parts.count == 2, parts[1].iov_len >= Self.flagsOffset + 4 else { return }
        (parts[1].iov_base + Self.flagsOffset).assumingMemoryBound(to: UInt32.self).pointee |= Self.parallelBit
    }
}
