import FileAPI
import NIOCore
import Primitives
import Synchronization

// Between the numbers of the mount, of objects and open files, and those of the session of the moment; and what has to be
// remembered of an operation that was carried out.

extension SessionEndpoint {
    /// An operation as the session knows its objects, and how many writes of its file were there before.
    func translated(_ operation: FileOperation, _ link: Link, _ end: ContinuousClock.Instant?) async throws(FileFailure) -> (
        operation: FileOperation, unflushed: Int
    ) {
        if let handle = operation.handle {
            guard let file = state.withLock({ $0.files[handle] }) else {
                throw FileFailure(.badHandle, operation: operation.name, object: operation.object, cause: "the file is not open")
            }
            if let failure = try failure(of: file, operation) { throw failure }
            guard file.generation != link.generation, file.failure == nil else {
                return (operation.with(handle: file.real), file.unflushed.count)
            }
            try await reopen(handle, link)
            return state.withLock { (operation.with(handle: $0.files[handle]?.real ?? file.real), $0.files[handle]?.unflushed.count ?? 0) }
        }
        guard !state.withLock({ $0.numbers.areTheSame }) else { return (operation, 0) }
        if case .batch(let batch) = operation { state.withLock { $0.learnNumbers(of: batch) } }
        for path in operation.paths where state.withLock({ $0.numbers.real(path.base) }) == nil {
            try await find(path.base, link, end)
        }
        return state.withLock { state in (operation.rebased { state.numbers.real($0) ?? $0 }, 0) }
    }

    /// A file whose session was lost, and could not be put in place again; or under a lock that was.
    private func failure(of file: OpenFile, _ operation: FileOperation) throws(FileFailure) -> FileFailure? {
        switch operation {
        case .close, .unlock: return nil
        case .flush, .sync: if file.failure == nil, file.unflushed.isEmpty, !file.hasLostWrites { return nil }
        default: break
        }
        if let failure = file.failure { return failure }
        guard file.hasLostWrites || state.withLock({ $0.hasLostLocks(on: file.object) }) else { return nil }
        return FileFailure(
            .ioError, operation: operation.name, object: "open file", cause: "its lock was lost with the session",
            hint: "close the file, and lock it again")
    }

    /// Finds an object that an earlier session created: by the number that its commit gave it, or else by its name.
    private func find(_ number: InodeID, _ link: Link, _ end: ContinuousClock.Instant?) async throws(FileFailure) {
        if number.committed != number {
            do throws(FileFailure) {
                _ = try await call(.stat(path: FilePath(base: number.committed, components: []), followLinks: false), nil, link, end)
                return state.withLock { if $0.isPresent(link) { $0.numbers.learn(number, is: number.committed) } }
            } catch { guard error.code == .stale else { throw error } }
        }
        guard let path = delegate.path(of: number) else {
            throw FileFailure(.stale, operation: "use", object: "\(number)", cause: "its path is no longer known")
        }
        let answer: FileValue
        do throws(FileFailure) { answer = try await call(.stat(path: path, followLinks: false), nil, link, end).outcome.value } catch {
            guard error.code == .notFound else { throw error }
            throw FileFailure(.stale, operation: "use", object: path.description, cause: "it no longer exists")
        }
        guard case .attributes(let found) = answer else { return }
        state.withLock { if $0.isPresent(link) { $0.numbers.learn(number, is: found.inode) } }
    }

    /// Where an object is by now, from the root.
    func place(of number: InodeID) -> FilePath? { delegate.path(of: number) }

    // MARK: What was done

    /// `unflushed` writes were there when it was sent. Nil where another session, which knows nothing of it, has taken the
    /// place of the one that did it.
    func note(
        _ operation: FileOperation, _ payload: ByteBuffer?, _ value: FileValue, _ unflushed: Int, _ object: InodeID?, _ link: Link
    ) -> FileValue? {
        state.withLock { state in
            guard state.isPresent(link) || !operation.isOfSession(value, isVolume) else { return nil }
            let value = state.shown(value, place)
            switch (operation, value) {
            case (.open(_, let mode), .opened(let real, let attributes)):
                return state.opened(real, attributes, writes: mode != .read)
            case (.make(let path, let new), .opened(let real, let attributes)):
                if isVolume { state.stage(.made(path, new, attributes.inode), [attributes.inode], place) }
                return state.opened(real, attributes, writes: true)
            case (.make(let path, let new), .attributes(let attributes)):
                if isVolume { state.stage(.made(path, new, attributes.inode), [attributes.inode], place) }
            case (.batch(let batch), .batch(let result)): return .batch(state.staged(batch, payload ?? ByteBuffer(), result, place))
            case (.write(let handle, let offset), _):
                if let payload {
                    state.files[handle]?.unflushed.append(KeptWrite(offset: offset, bytes: payload))
                    state.files[handle]?.unflushedBytes += payload.readableBytes
                }
                state.hasStaged = true
                state.files[handle]?.isSynced = false
            case (.flush(let handle), _), (.sync(let handle), _):
                state.flushed(handle, unflushed, journals: isVolume, place)
                if case .sync = operation { state.files[handle]?.isSynced = true }
            case (.close(let handle, let abandon), _):
                if !abandon { state.flushed(handle, unflushed, journals: isVolume, place) }
                state.files[handle] = nil
            case (.lock(let handle, let range, let exclusive, _), _):
                state.files[handle]?.unlocked(range)
                state.files[handle]?.locks.append((range, exclusive))
            case (.unlock(let handle, let range), _):
                state.files[handle]?.unlocked(range)
                if range.start == 0, range.length == .max { state.files[handle]?.hasLostLocks = false }
            case (.reload, .session(let status)):
                (state.version, state.origin) = (status.version, status.origin)
                state.journal = SessionJournal()
                state.hasStaged = false
            case (.allocate(let path, _, _, _), .attributes(let attributes)):
                // What has come of it: the room that there was for it may be gone when it is staged again.
                let change = FileOperation.setAttributes(path: path, changes: AttributeChanges(size: attributes.size))
                if isVolume { state.stage(.operation(change), change.subjects(object), place) }
            default:
                if isVolume, operation.isJournaled { state.stage(.operation(operation), operation.subjects(object), place) }
            }
            return value
        }
    }

    /// Writes are not kept without end: the rest is flushed, as NFS clients do it.
    func boundUnflushed(_ handle: HandleID) async throws(FileFailure) {
        let isTooMuch = state.withLock { state in
            Self.isTooMuch(state.files[handle]?.unflushedBytes ?? 0, among: state.files.values.lazy.map(\.unflushedBytes))
        }
        if isTooMuch { _ = try await insistently(.flush(handle: handle), nil, nil) }
    }

    /// Who has written what memory does not hold waits until the spool has it.
    func boundJournal() async {
        let surplus = state.withLock { $0.journal.takeSurplus() }
        guard !surplus.isEmpty, await spool?.take(surplus) != true else { return }
        state.withLock { $0.journal.tear() }
        delegate.log("warning: staged data exceeds --spool-size or the spool's disk: a node failure before the commit would lose it")
    }

    /// Whether a file that was written to has to be flushed. Each has its share of what may be kept of `all`; those that nobody writes to
    /// may have more for the moment, from when they were fewer, and the others wait for their own flushes until then.
    static func isTooMuch(_ bytes: Int, among all: some Sequence<Int>) -> Bool {
        let (sum, count) = all.reduce((0, 0)) { ($0.0 + $1, $0.1 + ($1 > 0 ? 1 : 0)) }
        return bytes > min(unflushedLimit, unflushedLimitOfAll / max(1, count)) || sum > unflushedLimitOfAll
    }

    /// A server that lost writes which were not committed, or a commit whose answer was lost: all is written again through
    /// another handle (RFC 8881 §18.3.4).
    func canWriteAgain(_ handle: HandleID, _ link: Link) async -> Bool {
        guard let file = state.withLock({ $0.files[handle] }), file.writes, !file.unflushed.isEmpty, file.failure == nil else {
            return false
        }
        // That failure is the mount's own, and would be the same each time.
        guard !state.withLock({ $0.hasLostLocks(on: file.object) }) else { return false }
        return (try? await reopen(handle, link)) != nil
    }
}

extension SessionEndpoint.State {
    /// Whether the session of `link` is the one in use. What another has answered is in its own numbers, which stand for other objects
    /// here.
    func isPresent(_ link: SessionEndpoint.Link) -> Bool { !isRecovering && self.link.generation == link.generation }

    func hasLostLocks(on object: InodeID) -> Bool { files.values.contains { $0.hasLostLocks && $0.object == object } }

    /// Whoever has had the lock meanwhile may have written the same bytes: older ones must not come on top of them.
    mutating func dropWritesUnderLostLocks(_ handle: HandleID) {
        guard let file = files[handle], !file.unflushed.isEmpty, hasLostLocks(on: file.object) else { return }
        _ = takeUnflushed(handle, file.unflushed.count)
        files[handle]?.hasLostWrites = true
    }

    /// A value of the present session as the mount shows it.
    mutating func shown(_ value: FileValue, _ place: (InodeID) -> FilePath?) -> FileValue {
        switch value {
        case .attributes, .opened, .entries: numbers.areTheSame ? value : value.renumbered { numbers.show($0) { place($0) != nil } }
        default: value
        }
    }

    mutating func opened(_ real: HandleID, _ attributes: FileAttributes, writes: Bool) -> FileValue {
        .opened(open(real, of: attributes.inode, writes: writes), attributes)
    }

    mutating func open(_ real: HandleID, of object: InodeID, writes: Bool) -> HandleID {
        let handle = HandleID(next)
        next += 1
        files[handle] = SessionEndpoint.OpenFile(object: object, writes: writes, real: real, generation: link.generation)
        return handle
    }

    mutating func stage(_ change: SessionJournal.Change, _ subjects: [InodeID], _ place: (InodeID) -> FilePath?) {
        hasStaged = true
        journal.append(change, subjects, place)
    }

    mutating func flushed(_ handle: HandleID, _ count: Int, journals: Bool, _ place: (InodeID) -> FilePath?) {
        let done = takeUnflushed(handle, count)
        if journals, !done.isEmpty, let file = files[handle] { stage(.content(file.object, done), [file.object], place) }
    }

    private mutating func takeUnflushed(_ handle: HandleID, _ count: Int) -> [KeptWrite] {
        guard let file = files[handle], count > 0 else { return [] }
        let done = Array(file.unflushed.prefix(count))
        files[handle]?.unflushed.removeFirst(done.count)
        files[handle]?.unflushedBytes -= done.reduce(0) { $0 + $1.length }
        return done
    }

    /// Another session is told nothing of what was refused; and a close that was has closed the file all the same.
    mutating func wasRefused(_ operation: FileOperation, _ unflushed: Int) {
        switch operation {
        case .flush(let handle), .sync(let handle): _ = takeUnflushed(handle, unflushed)
        case .close(let handle, _): files[handle] = nil
        default: break
        }
    }
}

extension SessionEndpoint.OpenFile {
    /// What was held of the range is given back; the rest of a lock stays.
    mutating func unlocked(_ range: LockRange) {
        func end(_ range: LockRange) -> UInt64 { range.length > .max - range.start ? .max : range.start + range.length }
        var left: [(range: LockRange, exclusive: Bool)] = []
        for lock in locks {
            if lock.range.start < range.start {
                let stop = min(end(lock.range), range.start)
                left.append((LockRange(start: lock.range.start, length: stop - lock.range.start), lock.exclusive))
            }
            if end(lock.range) > end(range) {
                let begin = max(lock.range.start, end(range))
                let isOpen = end(lock.range) == .max
                left.append((LockRange(start: begin, length: isOpen ? .max : end(lock.range) - begin), lock.exclusive))
            }
        }
        locks = left
    }
}

extension FileOperation {
    /// What it did is in the session, and not in the file system; or what it told is: objects of a volume by the session's numbers.
    fileprivate func isOfSession(_ value: FileValue, _ isVolume: Bool) -> Bool {
        switch value {
        case .opened: true
        case .session: self != .sessionStatus
        case .attributes, .entries, .slices: isVolume || handle != nil
        default: handle != nil || isVolume && isJournaled
        }
    }

    /// The objects whose state it makes.
    func subjects(_ object: InodeID?) -> [InodeID] {
        switch self {
        case .remove, .rename, .exchange: object.map { [$0] } ?? []
        case .copyRange(_, let to, _): to.components.isEmpty ? [to.base] : []
        default: paths.prefix(1).filter { $0.components.isEmpty }.map(\.base)
        }
    }
}
