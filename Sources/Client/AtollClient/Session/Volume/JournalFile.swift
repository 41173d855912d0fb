import CLinux
package import FileAPI
import Foundation
import Primitives
import Synchronization

/// The copy of a volume session's checkpoint and journal on the local disk: a private directory with a log and a spool.
///
/// The log is empty until something is synced, and again once a commit has published that. Its owner holds a lock on the directory. A
/// later process that gets the lock can rebuild the session from it on any node.
package final class JournalFile: Sendable {
    /// How far the log follows the journal.
    struct Position: Sendable {
        let journal: UInt64
        let serial: UInt64
    }

    enum Update: Sendable {
        case clear(hasUnsavedChanges: Bool)
        /// With a checkpoint, it replaces the log.
        case append(JournalLog, Position, hasUnsavedChanges: Bool)
        /// The log keeps its prefix of the changes. It must still name a commit, so that they are not published twice.
        case incomplete(attempt: UInt64?, sequence: UInt64)
    }

    private struct State {
        var log: Int32
        var length = JournalLog.headerBytes
        /// The disk has blocks for the log up to here.
        var allocated = 0
        var position: Position?
        /// The spool must keep these for as long as the log references them.
        var referenced: [KeptWrite] = []
        /// What an earlier process has left, until the log is replaced.
        var left: Result<JournalLog, FileFailure> = .success(JournalLog())
        /// The directory's entries are on the disk.
        var isLinked = false
        var isClosed = false
        var namesCommit = false
        /// The log has changes after its checkpoint.
        var hasEntries = false
        /// This process has saved to it, so `left` no longer describes the file.
        var isUsed = false

        var isSaved: Bool { length > JournalLog.headerBytes }
    }

    /// Larger writes go to the spool. That frees their memory, and they are written only once.
    private static let inlineLimit = 64 << 10

    /// Content leaves this much of the disk free, for the checkpoint that then has to take its place.
    private static let reserve = 1 << 20

    /// The log has at least this many bytes allocated beyond its end, so that it can name a commit when the disk is full.
    private static let attemptRoom = 16 << 10

    package let path: String
    package let spool: JournalSpool
    /// Files are opened relative to it, because a mount may cover the path.
    private let directory: Int32
    private let queue = DispatchQueue(label: "atoll.mount.journal")
    private let state: Mutex<State>
    private let hasUnsaved = Atomic(false)

    /// Opens the journal in an existing directory, and creates its files if they are missing. Nil if another process owns it.
    package init?(at path: String, spoolLimit: UInt64, checksum: @escaping JournalSpool.Checksum) throws(FileFailure) {
        let directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW)
        guard directory >= 0 else { throw Self.failure("open", path) }
        guard flock(directory, LOCK_EX | LOCK_NB) == 0 else {
            Foundation.close(directory)
            return nil
        }
        let isNew = ["log", "spool"].allSatisfy { (name: String) in faccessat(directory, name, F_OK, 0) != 0 }
        let files = ["log", "spool"].map { (name: String) in openat(directory, name, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0o600) }
        guard files.allSatisfy({ $0 >= 0 }) else {
            defer { for file in files + [directory] where file >= 0 { Foundation.close(file) } }
            throw Self.failure("open", path)
        }
        (self.path, self.directory) = (path, directory)
        spool = JournalSpool(file: files[1], limit: spoolLimit, checksum: checksum)
        state = Mutex(State(log: files[0]))
        try state.withLock { state throws(FileFailure) in try isNew ? begin(state) : load(&state) }
    }

    deinit {
        spool.freeze()
        Foundation.close(state.withLock { $0.log })
        Foundation.close(directory)
    }

    /// Whether the journal at `path` has changes, and whether its session had others. It takes no lock.
    package static func changes(at path: String) -> (hasSaved: Bool, hasUnsaved: Bool) {
        let bytes = Array((try? FileHandle(forReadingAtPath: path + "/log")?.read(upToCount: JournalLog.headerBytes + 1)) ?? Data())
        // What a damaged log had is unknown.
        guard let header = try? JournalLog.header(of: bytes) else { return (true, true) }
        return (max(bytes.count, header.length) > JournalLog.headerBytes, header.hasUnsavedChanges)
    }

    /// Whether a session of this process has taken it over. Only another process can then rebuild a session from it.
    package var isUsed: Bool { state.withLock { $0.isUsed } }

    /// Whether a recovery would look up the outcome of a commit.
    var namesCommit: Bool { state.withLock { $0.namesCommit } }

    package var hasSavedChanges: Bool { state.withLock { $0.isSaved } }

    /// Whether the log has changes that the checkpoint of that journal lacks.
    func hasChanges(afterCheckpointOf journal: UInt64) -> Bool { state.withLock { $0.hasEntries && $0.position?.journal == journal } }

    /// Whether the session had acknowledged changes that the log lacks.
    package var hasUnsavedChanges: Bool { hasUnsaved.load(ordering: .relaxed) }

    /// The header is synced, so that a log without one is known to be damaged.
    private func begin(_ state: State) throws(FileFailure) {
        try writeHeader(state)
        guard fdatasync(state.log) == 0 else { throw Self.failure("write", path) }
    }

    // MARK: Recovery

    private func load(_ state: inout State) throws(FileFailure) {
        let handle = FileHandle(fileDescriptor: state.log)
        guard let bytes = try? Array(handle.readToEnd() ?? Data()) else { throw Self.failure("read", path) }
        do throws(XDRError) {
            let (log, length) = try JournalLog.decode(bytes, spool: spool)
            (state.left, state.length, state.referenced) = (.success(log), length, log.writes)
            state.namesCommit = log.namesCommit
            hasUnsaved.store(try JournalLog.header(of: bytes).hasUnsavedChanges, ordering: .relaxed)
        } catch {
            state.length = max(bytes.count, JournalLog.headerBytes + 1)
            state.left = .failure(FileFailure(.corrupt, operation: "read", object: path, cause: "invalid journal: \(error)"))
        }
    }

    /// What an earlier process has saved here.
    func savedLog() throws(FileFailure) -> JournalLog {
        let (left, isUsed) = state.withLock { ($0.left, $0.isUsed) }
        guard !isUsed else { throw FileFailure(.busy, operation: "recover", object: path, cause: "a session of this process has used it") }
        return try left.get()
    }

    // MARK: Saving

    func noteUnsavedChange() {
        guard !hasUnsaved.exchange(true, ordering: .relaxed) else { return }
        queue.async { [self] in try? state.withLock { state throws(FileFailure) in try writeHeader(state) } }
    }

    /// Brings the log up to date, and syncs it. `update` runs when the earlier saves are done, so concurrent callers share one sync.
    /// Returns false if the update was incomplete.
    func save(_ update: @escaping @Sendable (Position?) -> Update) async throws(FileFailure) -> Bool {
        let result: Result<Bool, FileFailure> = await withCheckedContinuation { done in
            queue.async { [self] in
                done.resume(returning: state.withLock { state in Result { () throws(FileFailure) in try save(update, &state) } })
            }
        }
        return try result.get()
    }

    private func save(_ update: (Position?) -> Update, _ state: inout State) throws(FileFailure) -> Bool {
        guard !state.isClosed else { throw FileFailure(.ioError, operation: "write", object: path, cause: "the mount has ended") }
        state.isUsed = true
        let wasUnsaved = hasUnsaved.exchange(false, ordering: .relaxed)
        var isUnsaved = true
        defer {
            if isUnsaved { hasUnsaved.store(true, ordering: .relaxed) }
            if isUnsaved || wasUnsaved || state.position != nil { try? writeHeader(state) }
        }
        switch update(state.position) {
        case .clear(let hasUnsavedChanges):
            try clear(&state)
            isUnsaved = hasUnsavedChanges
        case .append(let log, let position, let hasUnsavedChanges):
            try requireName(&state)
            do throws(FileFailure) { if !log.checkpoint.isEmpty || !log.entries.isEmpty { try write(log, &state) } } catch {
                // What the log has is a prefix of what this commit publishes.
                let attempts = JournalLog(entries: log.entries.filter(\.isAttempt), sequence: log.sequence)
                if attempts.namesCommit, state.isSaved { try? write(attempts, &state) }
                throw error
            }
            state.hasEntries = state.hasEntries && log.checkpoint.isEmpty || log.entries.contains(where: \.isChange)
            (state.position, isUnsaved) = (position, hasUnsavedChanges)
        case .incomplete(let attempt, let sequence):
            let entries = attempt.map { [SessionJournal.Entry(operation: .resume(.attempt(commit: $0)), time: .current)] }
            if let entries { try write(JournalLog(entries: entries, sequence: sequence), &state) }
            return false
        }
        return true
    }

    /// No recovery can find a log that has been deleted, so nothing counts as saved in it.
    private func requireName(_ state: inout State) throws(FileFailure) {
        var status = stat()
        guard fstat(state.log, &status) == 0, status.st_nlink == 0 else { return }
        (state.namesCommit, state.hasEntries) = (false, false)
        throw FileFailure(.ioError, operation: "write", object: "the journal \(path)", cause: "it has been deleted", hint: "mount again")
    }

    private func clear(_ state: inout State) throws(FileFailure) {
        guard state.isSaved else { return }
        // The header comes first: it must never promise more than the file has.
        let header = JournalLog.header(length: JournalLog.headerBytes, hasUnsavedChanges: false)
        try write(header, to: state.log, at: 0)
        guard ftruncate(state.log, off_t(header.count)) == 0, fdatasync(state.log) == 0 else { throw Self.failure("write", path) }
        (state.length, state.position, state.referenced, state.left) = (header.count, nil, [], .success(JournalLog()))
        (state.namesCommit, state.allocated) = (false, 0)
    }

    private func write(_ log: JournalLog, _ state: inout State) throws(FileFailure) {
        let writes = log.writes
        spool.takeWhatFits(writes.filter { $0.length > Self.inlineLimit })
        let bytes = log.encoded(checksum: spool.checksum)
        // After encoding, because other tasks move writes to the spool too.
        let spooled = writes.filter { !$0.isInMemory }
        guard spooled.isEmpty || spool.sync() else { throw Self.failure("write", path) }
        var disk = statvfs()
        if log.entries.contains(where: { !$0.content.isEmpty }), fstatvfs(directory, &disk) == 0,
            disk.f_bavail * disk.f_frsize < bytes.count + Self.reserve
        {
            errno = ENOSPC
            throw Self.failure("write", path)
        }
        if log.checkpoint.isEmpty || !state.isSaved {
            guard allocate(bytes.count, &state) || log.checkpoint.isEmpty && log.entries.allSatisfy(\.isAttempt) else {
                throw Self.failure("write", path)
            }
            do throws(FileFailure) { try write(bytes, to: state.log, at: state.length) } catch {
                _ = ftruncate(state.log, off_t(state.length))
                state.allocated = 0
                throw error
            }
            state.namesCommit = state.namesCommit || log.namesCommit
            guard fdatasync(state.log) == 0 else { throw Self.failure("write", path) }
            (state.length, state.referenced) = (state.length + bytes.count, state.referenced + spooled)
        } else {
            let new = try replace("log", with: JournalLog.header(length: 0, hasUnsavedChanges: false) + bytes)
            Foundation.close(exchange(&state.log, with: new))
            state.namesCommit = log.namesCommit
            (state.length, state.referenced, state.left) = (JournalLog.headerBytes + bytes.count, spooled, .success(JournalLog()))
            state.allocated = 0
            _ = allocate(0, &state)
        }
        guard !state.isLinked else { return }
        let parent = openat(directory, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        defer { Foundation.close(parent) }
        state.isLinked = fsync(directory) == 0 && fsync(parent) == 0
    }

    /// Returns false, with errno set, if the disk lacks room for `count` more bytes and `attemptRoom`.
    private func allocate(_ count: Int, _ state: inout State) -> Bool {
        guard state.length + count + Self.attemptRoom > state.allocated else { return true }
        let (length, keepSize) = (count + 4 * Self.attemptRoom, Int32(1))
        guard atoll_fallocate(state.log, keepSize, Int64(state.length), Int64(length)) == 0 || errno != ENOSPC && errno != EDQUOT else {
            return false
        }
        state.allocated = state.length + length
        return true
    }

    // MARK: Files

    /// Stores the owner's description of the journal under `name`.
    package func describe(_ bytes: [UInt8], as name: String) throws(FileFailure) { Foundation.close(try replace(name, with: bytes)) }

    /// Waits for the saves in progress, and keeps the files as they are.
    package func close() {
        queue.sync { state.withLock { $0.isClosed = true } }
        spool.freeze()
    }

    /// Deletes the journal and the description `name`. The directory stays if it has other files.
    package func remove(with name: String) {
        close()
        for file in [name, name + ".new", "log", "log.new", "spool"] { unlinkat(directory, file, 0) }
        rmdir(path)
    }

    /// Returns the descriptor of the new file.
    private func replace(_ name: String, with bytes: [UInt8]) throws(FileFailure) -> Int32 {
        let file = openat(directory, name + ".new", O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0o600)
        guard file >= 0 else { throw Self.failure("write", path) }
        do throws(FileFailure) {
            try write(bytes, to: file, at: 0)
            guard fdatasync(file) == 0, renameat(directory, name + ".new", directory, name) == 0 else { throw Self.failure("write", path) }
        } catch {
            Foundation.close(file)
            unlinkat(directory, name + ".new", 0)
            throw error
        }
        _ = fsync(directory)
        return file
    }

    private func writeHeader(_ state: State) throws(FileFailure) {
        // A log that could not be read stays as it is.
        guard case .success = state.left else { return }
        try write(JournalLog.header(length: state.length, hasUnsavedChanges: hasUnsavedChanges), to: state.log, at: 0)
    }

    private func write(_ bytes: [UInt8], to file: Int32, at offset: Int) throws(FileFailure) {
        var done = 0
        while done < bytes.count {
            let count = bytes[done...].withUnsafeBytes { pwrite(file, $0.baseAddress, $0.count, off_t(offset + done)) }
            guard count > 0 || errno == EINTR else { throw Self.failure("write", path) }
            done += max(0, count)
        }
    }

    private static func failure(_ operation: String, _ path: String) -> FileFailure {
        FileFailure(
            errno == ENOSPC || errno == EDQUOT ? .noSpace : .ioError, operation: operation, object: "the journal \(path)",
            cause: String(cString: strerror(errno)), hint: "free space on that disk, or set ATOLL_MOUNT_JOURNALS")
    }
}
