import CFuse
import FileAPI
import Foundation
import Glibc
import NIOCore
import Primitives
import Synchronization

/// A mount: libfuse's session with the kernel. One thread reads requests, and begins them; each is a task of its own and
/// answered when that is over, in any order, so that none waits for another and nothing waits on a thread.
///
/// The low-level API of libfuse 3 rather than /dev/fuse by hand: it makes the mount, with or without root, speaks every
/// version of the kernel's protocol, and lets answers come later and from any thread.
package final class FUSESession: @unchecked Sendable {
    /// The name that a thread has while it is in the kernel for an invalidation. SIGKILL cannot end such a thread.
    package static let invalidatingThreadName = "atoll-inval"

    package let files: MountedFiles
    package let options: MountOptions
    package let mountPoint: String
    package let control = MountControl()
    /// Returns the paths within this mount that a thread sees as the roots of mounts, such as a container's `subPath`.
    package let boundPaths = Hook<@Sendable (_ thread: Int32) -> [String]>()
    let tasks = RequestTasks()
    let log: RequestLog
    let probe: SizeProbe
    let shortcuts: KernelShortcuts
    /// Set at INIT, if `shortcuts` and the kernel allow it.
    let skipsOpens = Atomic(false)
    /// Set at INIT, if the kernel can pass `flock` and `fcntl` locks to the mount.
    let receivesLocks = Atomic(false)
    /// Kept alive for the C side, which has a pointer to it.
    private var session: OpaquePointer?
    private var operations = fuse_lowlevel_ops()
    private let isOver = Mutex(false)
    /// From the kernel's INIT until it is answered.
    let isAnsweringInit = Atomic(false)

    package init(files: MountedFiles, mountPoint: String, accessLog: AccessLog? = nil, recorder: MountRecorder? = nil) {
        log = RequestLog(accessLog: accessLog, recorder: recorder)
        shortcuts = KernelShortcuts(files.options, isObserved: accessLog != nil || recorder != nil)
        self.files = files
        options = files.options
        self.mountPoint = mountPoint
        probe = SizeProbe(mountPoint: mountPoint)
    }

    /// `locate` returns a path of the mount's root, for when the mount point no longer leads there.
    package func whenMoved(_ locate: @escaping @Sendable () -> String?) { probe.locate.set(locate) }

    /// Mounts; requests wait in the kernel until `serve`.
    package func mount() throws(MountFailure) {
        var words = "fsname=\(options.source),subtype=atoll,default_permissions"
        if options.allowsOthers { words += ",allow_other" }
        if options.readOnly { words += ",ro" }
        for option in options.fuseOptions { words += "," + option.map { ",\\".contains($0) ? "\\\($0)" : "\($0)" }.joined() }
        var arguments: [UnsafeMutablePointer<CChar>?] = ["atoll", "-o", words].map { (word: String) in strdup(word) }
        defer { for argument in arguments { free(argument) } }
        let count = Int32(arguments.count)
        operations = FUSEOperations.table()
        let made = arguments.withUnsafeMutableBufferPointer { buffer -> OpaquePointer? in
            var list = fuse_args(argc: count, argv: buffer.baseAddress, allocated: 0)
            defer { fuse_opt_free_args(&list) }
            return atoll_fuse_session_new(&list, &operations, Unmanaged.passUnretained(self).toOpaque())
        }
        guard let made else { throw MountFailure("libfuse refused the mount's options") }
        let (status, cause) = SpokenCause.during { fuse_session_mount(made, mountPoint) }
        guard status == 0 else {
            fuse_session_destroy(made)
            throw MountFailure(cause ?? "the kernel refused the mount")
        }
        if let obstacle = negotiate(made) {
            fuse_session_unmount(made)
            fuse_session_destroy(made)
            throw obstacle
        }
        session = made
        files.calls.didInBackground.set { [log, weak files] request, number, trace in
            let took = ContinuousClock.now - trace.began
            let subject = RequestSubject(request, number)
            log.add(subject, process: 0, began: Date() - took / .seconds(1), took: took, error: 0, trace) {
                files?.inodes.words($0) ?? ""
            }
        }
        files.calls.volume?.didSend.set { [weak files] trace in files?.calls.didInBackground.function?(.writebehind, NodeTable.root, trace)
        }
        let invalidations = InvalidationQueue { [weak self] number, what in self?.send(what, of: number) }
        files.kernel.notify.set { number, what in await invalidations.invalidate(number, what) }
        files.kernel.probe.set { [probe] in await probe.cachedSize(of: $0) }
    }

    /// Reads requests until the file system is unmounted; blocks its thread.
    package func serve() {
        guard let session else { return }
        var (buffer, polling) = (fuse_buf(), RequestPolling())
        // On one processor the caller cannot run during a poll.
        let mayPoll = ProcessInfo.processInfo.activeProcessorCount > 1
        while fuse_session_exited(session) == 0 {
            let count = fuse_session_receive_buf(session, &buffer)
            if count == -EINTR { continue }
            if count <= 0 { break }
            fuse_session_process_buf(session, &buffer)
            guard mayPoll, polling.shouldPoll(after: buffer.thread, isIdle: tasks.count == 0) else { continue }
            if !RequestPolling.poll(fuse_session_fd(session)) { polling.didFindNothing() }
        }
        free(buffer.mem)
        isOver.withLock { $0 = true }
    }

    /// The end of the access log is written, and the chunks that were read last.
    package func endFiles() {
        log.flush()
        files.reader.disk.chunks?.flush()
    }

    /// Nothing is served any more: the mount was taken away.
    package var hasEnded: Bool { isOver.withLock { $0 } }

    /// Blocks its thread until the kernel has the lock that the invalidation needs.
    private func send(_ what: KernelCache.Staleness, of number: UInt64) {
        guard let session, !hasEnded else { return }
        atoll_name_thread(Self.invalidatingThreadName)
        defer { atoll_name_thread("atoll") }
        switch what {
        case .content: files.pages.invalidatingPages(of: number) { fuse_lowlevel_notify_inval_inode(session, number, 0, 0) }
        case .pages(let range): fuse_lowlevel_notify_inval_inode(session, number, off_t(range.lowerBound), off_t(range.count))
        // An offset below 0 leaves the pages alone.
        case .attributes: fuse_lowlevel_notify_inval_inode(session, number, -1, 0)
        case .expired(let names): for name in names { atoll_fuse_expire_entry(session, number, name, name.count) }
        case .name(let name):
            (name + [0]).withUnsafeBytes {
                _ = fuse_lowlevel_notify_inval_entry(session, number, $0.baseAddress?.assumingMemoryBound(to: CChar.self), name.count)
            }
        }
    }

    /// Whether the caller may know the directory as a mount point, so that `sync` of it is a request to commit.
    func isMountRoot(_ number: UInt64, for thread: Int32) -> Bool {
        guard number != NodeTable.root else { return true }
        guard options.kind == .volume, !options.readOnly, let path = files.inodes.with({ $0.path(number) }) else { return false }
        return boundPaths.function?(thread).contains(path) ?? false
    }

    func parameters(_ entry: Entry) -> fuse_entry_param {
        var told = fuse_entry_param()
        told.ino = entry.number
        told.attr = entry.attributes.shared(with: options.group).status
        told.attr_timeout = files.attributeSeconds(of: entry)
        told.entry_timeout = entry.cachesName ? entry.seconds : 0
        return told
    }

    /// Carries a request out. `body` answers it, or throws what the kernel is told. A signal ends `interruption` at once, and the request only
    /// where its process is to end. `isSlow` keeps work that copies much, or reads the local disk, off the thread that reads requests.
    /// Returns false, without running `body`, if too many requests are in flight (EAGAIN) or the mount is ending (EROFS).
    @discardableResult
    func carryOut(
        _ request: fuse_req_t, _ subject: RequestSubject, interruption: Flight? = nil, isRelease: Bool = false, isSlow: Bool = false,
        on executor: (any TaskExecutor)? = nil,
        _ body: @escaping @Sendable (FUSERequest) async throws(FileFailure) -> Void
    ) -> Bool {
        let gate = subject.isChange ? files.commits.gate : nil
        guard gate?.enter() != false else {
            fuse_reply_err(request, EROFS)
            return false
        }
        guard let number = tasks.begin(isRelease: isRelease) else {
            gate?.leave()
            fuse_reply_err(request, EAGAIN)
            return false
        }
        let asked = FUSERequest(request: request, session: self, number: number)
        fuse_req_interrupt_func(
            request,
            { request, data in
                guard let request, let data else { return }
                FUSESession.of(request).tasks.interrupt(UInt64(UInt(bitPattern: data)))
            }, UnsafeMutableRawPointer(bitPattern: UInt(number)))
        let process = fuse_req_ctx(request)?.pointee.pid ?? 0
        let (trace, began) = (RequestTrace(), Date())
        let work = { @Sendable [self] () async in
            await gate?.awaitResumption(subject)
            let error = await RequestTrace.$current.withValue(trace) { await self.answer(asked, interruption, body) }
            gate?.leave()
            // Before the next one begins where its number is free: what is shown does not miss what was answered.
            log.add(subject, process: process, began: began, took: .now - trace.began, error: error, trace) { files.inodes.words($0) }
            tasks.end(number)
        }
        // Most are on their way to the node before another thread would have woken.
        let task = isSlow || executor != nil ? Task(executorPreference: executor, operation: work) : Task.immediate(operation: work)
        tasks.run(number, task, interruption: interruption, for: process)
        if subject.number == NodeTable.root, subject.request == .getattr || subject.request == .statfs { tasks.limitForUmount(number) }
        return true
    }

    /// Content that is at hand, by the thread that reads requests.
    func answer(_ request: fuse_req_t, _ subject: RequestSubject, _ content: [ByteBuffer]) {
        answerAtOnce(request, subject) { FUSERequest(request: request, session: self, number: 0).send(content) }
    }

    /// A write that needed no waiting.
    func answer(_ request: fuse_req_t, _ subject: RequestSubject, written count: Int) {
        answerAtOnce(request, subject) {
            fuse_reply_write(request, count)
            return count
        }
    }

    /// `reply` returns the bytes that were moved.
    private func answerAtOnce(_ request: fuse_req_t, _ subject: RequestSubject, _ reply: () -> Int) {
        let (trace, began) = (RequestTrace(), Date())
        let process = fuse_req_ctx(request)?.pointee.pid ?? 0
        trace.moved(reply())
        log.add(subject, process: process, began: began, took: .now - trace.began, error: 0, trace) { files.inodes.words($0) }
    }

    /// What the kernel was told: an errno(3), 0 where it was done.
    private func answer(
        _ asked: FUSERequest, _ interruption: Flight?,
        _ body: @Sendable (FUSERequest) async throws(FileFailure) -> Void
    ) async -> Int32 {
        do throws(FileFailure) {
            try await body(asked)
            return 0
        } catch {
            let isInterrupted = Task.isCancelled || interruption?.isOver ?? false
            let number = isInterrupted && [.timedOut, .unavailable, .wouldBlock].contains(error.code) ? EINTR : error.number
            if number == ESTALE { await files.policy.note(.stale, of: asked.thread) }
            asked.fail(number)
            return number
        }
    }

    /// Answers a request of the `SizeProbe` from what the mount knows. Returns false if it is another caller's. `number` is nil for a lookup.
    func answerProbe(_ request: fuse_req_t, attributesOf number: UInt64?) -> Bool {
        let asked = FUSERequest(request: request, session: self, number: 0)
        guard probe.isOwn(asked.thread) else { return false }
        @Sendable func known(_ number: UInt64, _ table: inout NodeTable) -> Entry? {
            table[number]?.visibleAttributes.map { Entry(number: number, attributes: $0, seconds: 0) }
        }
        if let number {
            guard let entry = files.inodes.with({ known(number, &$0) }) else { return false }
            asked.reply(entry.attributes, for: 0)
            return true
        }
        Task.immediate { [files, probe] in
            guard let number = probe.takeTarget() else { return asked.fail(ENOENT) }
            let entry = files.inodes.with { table in
                table.giveAgain(number, at: nil)
                return known(number, &table)
            }
            await files.kernel.invalidateOutgrownPages(number)
            if let entry { asked.reply(entry) } else { asked.fail(ENOENT) }
        }
        return true
    }

    /// Sends a report. It includes every request that has its reply, and does not wait for the others.
    func answer(_ request: fuse_req_t, _ report: MountReport, _ number: UInt64, _ names: [[UInt8]], room: Int) {
        let process = fuse_req_ctx(request)?.pointee.pid ?? 0
        let asked = FUSERequest(request: request, session: self, number: 0)
        tasks.afterReplied { [self] in
            guard let told = self.report(report, of: number, names, for: process) else { return asked.fail(ENODATA) }
            asked.reply(attribute: told, room: room)
        }
    }

    /// Whether this process's namespace has the users and groups that a system has. Where it has only its own, as for `atoll run` without
    /// root, the kernel would refuse every file whose access control list names another (`posix_acl_from_xattr`): there it looks at modes
    /// alone.
    static let knowsAllUsers = ["uid_map", "gid_map"].allSatisfy { name in
        // Lines of: first number within, first number outside, how many (user_namespaces(7)).
        let map = (try? String(contentsOfFile: "/proc/self/" + name, encoding: .utf8)) ?? ""
        let counts = map.split(separator: "\n").compactMap { $0.split(separator: " ").last.flatMap { UInt64($0) } }
        return counts.reduce(0, +) >= 65_536
    }

    static func of(_ request: fuse_req_t) -> FUSESession {
        Unmanaged<FUSESession>.fromOpaque(fuse_req_userdata(request)).takeUnretainedValue()
    }
}
