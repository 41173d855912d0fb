import CFuse
import FileAPI
import Glibc
import NIOCore

/// One request of the kernel, to be answered exactly once, from any thread (libfuse allows that).
struct FUSERequest: @unchecked Sendable {
    let request: fuse_req_t
    let session: FUSESession
    let number: UInt64

    /// Only for requests that create an object; others use `credentials`.
    var caller: Caller {
        guard let context = fuse_req_ctx(request) else { return Caller(user: 0, group: 0, umask: 0) }
        return Caller(user: context.pointee.uid, group: context.pointee.gid, umask: context.pointee.umask)
    }

    /// The thread that made the system call; 0 if it is outside the mount's PID namespace.
    var thread: Int32 { fuse_req_ctx(request)?.pointee.pid ?? 0 }

    var credentials: CallerCredentials { CallerCredentials(caller, thread: thread) }

    func isRootOrMember(of group: UInt32) -> Bool { credentials.isRootOrMember(of: group) }

    private var files: MountedFiles { session.files }

    /// The handle to reply with. From here on, the mount's reports wait until this request is counted.
    private var replying: fuse_req_t {
        if number != 0 { session.tasks.willReply(number) }
        return request
    }

    /// Closes what was opened for a reply that did not reach the kernel. That may take long, so reports do not wait for it.
    private func releaseUnsent(_ handle: UInt64) async {
        session.tasks.releaseReports(waitingFor: number)
        await files.opens.release(handle)
    }

    private func forget(_ number: UInt64) { files.inodes.with { $0.forget(number, 1) } }

    func fail(_ error: Int32) { fuse_reply_err(replying, error) }
    func done() { fuse_reply_err(replying, 0) }

    /// The object is the kernel's only if the answer reached it.
    func reply(_ entry: Entry) {
        var told = session.parameters(entry)
        if fuse_reply_entry(replying, &told) != 0 { forget(entry.number) }
    }

    /// There is no such name, and the kernel need not ask again for so long (seconds).
    func reply(missingFor seconds: Double) {
        var told = fuse_entry_param()
        told.entry_timeout = seconds
        fuse_reply_entry(replying, &told)
    }

    func reply(created entry: Entry, handle: UInt64) async {
        var told = session.parameters(entry)
        guard atoll_fuse_reply_create(replying, &told, handle) != 0 else { return }
        await releaseUnsent(handle)
        forget(entry.number)
    }

    func reply(_ opened: OpenFiles.Opened) async {
        let status =
            opened.backingID.map { atoll_fuse_reply_passthrough(replying, opened.handle, $0) }
            ?? atoll_fuse_reply_open(replying, opened.handle, opened.keepsCache ? 1 : 0)
        if status != 0 { await releaseUnsent(opened.handle) }
    }

    func reply(directory handle: UInt64) {
        let status = atoll_fuse_reply_opendir(replying, handle, session.shortcuts.keepsListings ? 1 : 0)
        if status != 0 { files.directories.release(handle) }
    }

    func reply(_ attributes: FileAttributes, for seconds: Double) {
        var status = attributes.shared(with: session.options.group).status
        fuse_reply_attr(replying, &status, seconds)
    }

    /// Content that was read.
    func reply(_ pieces: [ByteBuffer]) {
        let count = send(pieces)
        RequestTrace.current?.moved(count)
    }

    /// How many bytes.
    func send(_ pieces: [ByteBuffer]) -> Int {
        var places: [iovec] = []
        send(pieces[...], &places)
        return pieces.reduce(0) { $0 + $1.readableBytes }
    }

    /// Each piece stays where it is until all are sent.
    private func send(_ pieces: ArraySlice<ByteBuffer>, _ places: inout [iovec]) {
        guard let first = pieces.first else {
            fuse_reply_iov(replying, places, Int32(places.count))
            return
        }
        first.withUnsafeReadableBytes { bytes in
            places.append(iovec(iov_base: UnsafeMutableRawPointer(mutating: bytes.baseAddress), iov_len: bytes.count))
            send(pieces.dropFirst(), &places)
        }
    }

    func reply(_ bytes: [UInt8]) {
        bytes.withUnsafeBytes { _ = fuse_reply_buf(replying, $0.baseAddress?.assumingMemoryBound(to: CChar.self), $0.count) }
    }

    func reply(written count: UInt32) {
        RequestTrace.current?.moved(Int(count))
        fuse_reply_write(replying, Int(count))
    }

    func reply(copied count: UInt64) {
        RequestTrace.current?.moved(Int(count))
        fuse_reply_write(replying, Int(count))
    }

    func reply(place: UInt64) { fuse_reply_lseek(replying, Int(clamping: place)) }

    func reply(link target: [UInt8]) {
        (target + [0]).withUnsafeBytes { _ = fuse_reply_readlink(replying, $0.baseAddress?.assumingMemoryBound(to: CChar.self)) }
    }

    /// As getxattr(2) and listxattr(2): the size alone where no room was given.
    func reply(attribute value: [UInt8], room: Int) {
        if room == 0 {
            fuse_reply_xattr(replying, value.count)
        } else if value.count > room {
            fail(ERANGE)
        } else {
            reply(value)
        }
    }

    func reply(_ statistics: FilesystemStatistics) {
        let block: UInt64 = 4_096
        var told = statvfs()
        told.f_bsize = UInt(block)
        told.f_frsize = UInt(block)
        // Each rounded for itself, so that what is used is never rounded away.
        told.f_bfree = UInt(statistics.available / block)
        told.f_blocks = told.f_bfree + UInt(statistics.bytes / block) + (statistics.bytes % block > 0 ? 1 : 0)
        told.f_bavail = told.f_bfree
        told.f_files = UInt(statistics.files + statistics.directories) + (1 << 32)
        told.f_ffree = 1 << 32
        told.f_favail = 1 << 32
        told.f_namemax = 255
        fuse_reply_statfs(replying, &told)
    }

    func reply(lock: flock) {
        var lock = lock
        fuse_reply_lock(replying, &lock)
    }

    /// As many entries as fit. Names of one cookie go together, so that going on behind it misses none.
    func reply(_ items: [DirectoryItem], parent: UInt64, room: Int, withAttributes: Bool) {
        var buffer = [CChar](repeating: 0, count: room)
        var used = 0
        var given: [UInt64] = []
        var groupBegin = (used: 0, given: 0, offset: UInt64(0))
        let gives = withAttributes && files.inodes.with { $0.hasRoom }
        for item in items {
            if item.offset != groupBegin.offset { groupBegin = (used, given.count, item.offset) }
            var told = fuse_entry_param()
            // Before anything is given: what does not fit was not told.
            let size = add(item, told, at: nil, room: 0, withAttributes)
            guard size <= room - used else {
                for number in given[groupBegin.given...] { forget(number) }
                given.removeLast(given.count - groupBegin.given)
                used = groupBegin.used
                break
            }
            if gives, let entry = files.inodes.give(item, in: parent, files.kernel) {
                given.append(entry.number)
                told = session.parameters(entry)
            } else {
                // Number 0: the kernel learns of the name, and keeps what it knows of the object.
                told.attr = item.attributes.shared(with: files.options.group).status
            }
            buffer.withUnsafeMutableBufferPointer { buffer in
                _ = add(item, told, at: buffer.baseAddress?.advanced(by: used), room: room - used, withAttributes)
            }
            used += size
        }
        let sent = buffer.withUnsafeBufferPointer { fuse_reply_buf(replying, $0.baseAddress, used) }
        if sent != 0 { for number in given { forget(number) } }
    }

    /// Writes an entry to `place`, where there is one. Returns how many bytes it takes.
    private func add(
        _ item: DirectoryItem, _ told: fuse_entry_param, at place: UnsafeMutablePointer<CChar>?, room: Int, _ withAttributes: Bool
    ) -> Int {
        var told = told
        let offset = Int(bitPattern: UInt(item.offset))
        return (item.name + [0]).withUnsafeBytes { name in
            let text = name.baseAddress?.assumingMemoryBound(to: CChar.self)
            return withAttributes
                ? fuse_add_direntry_plus(request, place, room, text, &told, offset)
                : fuse_add_direntry(request, place, room, text, &told.attr, offset)
        }
    }
}
