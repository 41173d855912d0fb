import FileAPI
import Glibc
import NIOCore
import Primitives

// The events of open files: opening, writing, failing, closing, and their fate in a new snapshot.

/// What an open file may do.
struct Access {
    let reads: Bool
    private(set) var writes: Bool
    /// O_DSYNC, which O_SYNC includes.
    let syncs: Bool

    init(flags: Int32) { (reads, writes, syncs) = (flags & O_ACCMODE != O_WRONLY, flags & O_ACCMODE != O_RDONLY, flags & O_DSYNC != 0) }

    var writing: Access {
        var access = self
        access.writes = true
        return access
    }
}

struct OpenFile {
    let node: UInt64
    let access: Access
    /// Nil if it uses its node's writer.
    let reader: HandleID?
    /// When it was opened, or last grew with a new snapshot.
    var size: UInt64
    /// Whether it has changed the file's content or size.
    var hasWritten = false
    /// Its last known path before a new snapshot, which may take its names away.
    var formerPath: String?
}

/// The open files, by their FUSE handles.
struct OpenFileTable {
    /// Acknowledged bytes were dropped, and no `fsync` has returned the error.
    struct Loss {
        let failure: FileFailure
        /// Another call has returned it, whose result programs often ignore.
        var wasReturned = false
    }

    fileprivate static let lossLimit = 1_024

    fileprivate(set) var files: [UInt64: OpenFile] = [:]
    /// By node.
    fileprivate(set) var losses: [UInt64: Loss] = [:]
    fileprivate var next: UInt64 = 1

    /// The nodes that are open for writing.
    var written: Set<UInt64> { Set(files.values.filter(\.access.writes).map(\.node)) }
}

extension NodeTable {
    /// What a new snapshot has done to a node's object.
    enum Fate {
        case same
        /// Another host has appended to it, and has changed none of the content that it had.
        case grown(FileAttributes)
        /// It has other content.
        case changed(FileAttributes?)
        /// It may have changes of this mount that bypassed the kernel, and has none of another host.
        case edited(FileAttributes)
        case gone
        /// A failover has lost what its open files need. The session reports that loss itself.
        case lost
    }

    private static let replaced = FileFailure.refused(.stale, "write", "another client has changed the file; open it again")

    subscript(open open: UInt64) -> (file: OpenFile, node: Node)? {
        opens.files[open].flatMap { file in nodes[file.node].map { (file, $0) } }
    }

    // MARK: Opening

    /// The file counts as open from here on, so that a removal keeps its content. `endUse` must follow.
    mutating func beginUse(_ number: UInt64, _ access: Access) throws(FileFailure) {
        guard let node = nodes[number] else { throw .refused(.stale, "open", "unknown FUSE node id \(number)") }
        if let failure = node.failure { throw node.isRetired ? Self.replaced : failure }
        guard !node.isWithdrawn, !node.isRetired || !access.writes else { throw Self.replaced }
        update(number) { node in
            node.use.opens += 1
            if access.reads { node.use.readers += 1 }
        }
    }

    /// Returns the FUSE handle, and whether the kernel may keep its pages. `sharesPages`: they are newer than the file.
    mutating func didOpen(
        _ number: UInt64, _ access: Access, _ handle: HandleID, _ attributes: FileAttributes, asked: UInt64, now: ContinuousClock.Instant,
        sharesPages: Bool
    ) throws(FileFailure) -> (handle: UInt64, keepsCache: Bool) {
        learn(number, attributes, asked: asked)
        guard var node = nodes[number], node.failure == nil, !node.isRetired || !access.writes else {
            effects.append(.abandon(handle))
            throw Self.replaced
        }
        let keeps = !isShared || node.cachedChange == node.newest?.change && node.pending == nil || sharesPages && node.opens > 1
        if node.pending == nil { node.cached = node.newest }
        node.use.checked = (asked, now)
        // Once for each change, not for each open: an invalidation makes the kernel discard the attribute replies in flight.
        if exchange(&node.hasChangedElsewhere, with: false) { node.staleness = max(node.staleness, keeps ? .attributes : .content) }
        if isShared, keeps, node.endsInsidePage { node.limitValidPages(to: node.newest?.size ?? node.size) }
        if access.writes {
            node.use.writers += 1
            if node.writer == nil { node.use.writer = handle } else { effects.append(.abandon(handle)) }
        }
        // The kernel may have cached that the file has no blocks (`Node.visibleAttributes`).
        if access.reads, access.writes, node.size > 0, node.attributes?.allocated == 0 { node.staleness = max(node.staleness, .attributes) }
        update(number) { $0 = node }
        defer { opens.next += 1 }
        opens.files[opens.next] = OpenFile(node: number, access: access, reader: access.writes ? nil : handle, size: node.newest?.size ?? 0)
        return (opens.next, keeps)
    }

    /// Takes the attributes that the file has under a new lock.
    mutating func didLock(_ number: UInt64, _ attributes: FileAttributes, asked: UInt64, now: ContinuousClock.Instant) {
        learn(number, attributes, asked: asked)
        didCheck(number, asked: asked, at: now)
        update(number) { node in
            let isCurrent = node.cachedChange == node.newest?.change && node.pending == nil
            if exchange(&node.hasChangedElsewhere, with: false) || !isCurrent { node.staleness = .content }
            if node.pending == nil { node.cached = node.newest } else { node.dropContent() }
        }
    }

    mutating func didIdentify(_ number: UInt64, as file: InodeID) { update(number) { if $0.opens > 0 { $0.use.identity = file } } }

    // MARK: Closing

    mutating func removeOpenFile(_ open: UInt64) -> OpenFile? { opens.files.removeValue(forKey: open) }

    /// Returns the shared handle after the last writer.
    mutating func endWriting(_ number: UInt64) -> HandleID? {
        update(number) { node -> HandleID? in
            node.use.writers -= 1
            guard node.use.writers == 0 else { return nil }
            (node.cached, node.use.carried) = (nil, nil)
            return node.use.writer.take()
        } ?? nil
    }

    /// The writers' handle is closed. Usually close(2) has flushed everything before.
    mutating func didCloseWriter(_ number: UInt64) {
        guard nodes[number]?.pending != nil else { return }
        update(number) { if $0.writer == nil { $0.use.pending = nil } }
        didChange(number)
    }

    mutating func endUse(_ number: UInt64, _ access: Access) {
        let last = update(number) { node -> Node.Use? in
            node.use.opens -= 1
            if access.reads { node.use.readers -= 1 }
            return node.opens == 0 ? node.use : nil
        }
        guard let use = last ?? nil else { return }
        if let handle = use.keptReader { effects.append(.abandon(handle)) }
        if use.failure != nil, nodes[number]?.isRetired == false { withdraw(number) }
        endIfUnused(number)
    }

    /// Returns false, and changes nothing, if the file is not open.
    mutating func hide(_ number: UInt64, as name: FilePath) -> Bool {
        guard nodes[number]?.opens ?? 0 > 0 else { return false }
        update(number) { $0.use.hidden = name }
        return true
    }

    mutating func unhide(_ number: UInt64) -> FilePath? {
        guard nodes[number]?.hidden != nil else { return nil }
        defer { endIfUnused(number) }
        return update(number) { $0.use.hidden.take() } ?? nil
    }

    // MARK: Writing

    /// Returns the node of an open file, and where its write goes. That is the kernel's offset, unless the kernel may have computed it
    /// from the size of an earlier version.
    mutating func beginWrite(_ open: UInt64, offset: UInt64, appends: Bool) throws(FileFailure) -> (number: UInt64, offset: UInt64) {
        guard let (file, node) = self[open: open], file.access.writes else {
            throw .refused(.badHandle, "write", "the file is not open for writing")
        }
        try requireIntact(file.node)
        guard node.writer != nil else { throw Self.replaced }
        opens.files[open]?.hasWritten = true
        guard let carried = node.use.carried else { return (file.node, offset) }
        guard offset != node.size, offset == carried.formerSize || carried.hasMisplaced && appends, appends || node.isSizeBehind else {
            if !node.isSizeBehind { update(file.node) { $0.use.carried = nil } }
            return (file.node, offset)
        }
        // FUSE does not mark a write with RWF_APPEND. And a reader would find these bytes in the page where the kernel has put them.
        guard appends, node.use.readers == 0 else { throw .refused(.stale, "write", "a reload changed the file's size during the write") }
        update(file.node) { ($0.use.carried, $0.staleness, $0.isSizeBehind, $0.isSizeSent) = ((offset, true), .content, true, false) }
        effects.append(.reconcile(file.node))
        return (file.node, node.size)
    }

    mutating func didWrite(_ number: UInt64, _ bytes: ByteBuffer, at offset: UInt64, time: WallTime, now: ContinuousClock.Instant) {
        update(number) { $0.didWrite(bytes, at: offset, time: time, now: now) }
    }

    mutating func didWriteBack(_ number: UInt64) { update(number) { if $0.opens > 0 { $0.use.isMapped = true } } }

    /// The first `count` pending writes are in the file.
    mutating func didFlush(_ number: UInt64, count: UInt64) {
        update(number) { if $0.pending?.count == count { $0.use.pending = nil } }
        didChange(number)
    }

    /// This mount has changed the file without getting its attributes. It now reaches at least to `end`.
    mutating func didChange(_ number: UInt64, until end: UInt64 = 0) {
        let now = tick()
        update(number) { $0.didChange(until: end, at: now) }
    }

    /// As `didChange`, for a change of content that the kernel does not attribute to one open file.
    mutating func didChangeContent(_ number: UInt64, until end: UInt64 = 0) {
        didChange(number, until: end)
        guard nodes[number]?.writer != nil else { return }
        for (open, file) in opens.files where file.node == number { opens.files[open]?.hasWritten = true }
    }

    /// A handle that has failed to write keeps failing, so the writers continue with another.
    mutating func replaceWriter(_ number: UInt64, _ old: HandleID, by new: HandleID) {
        let isCurrent = nodes[number]?.writer == old
        if isCurrent { update(number) { $0.use.writer = new } }
        effects.append(.abandon(isCurrent ? old : new))
    }

    // MARK: Failures

    /// Acknowledged bytes are lost. The open files fail from now on, and the next open gets a new node.
    ///
    /// A mapped file keeps its node and its pages until its last close, and refuses opens. Dropping the pages would kill its programs
    /// with SIGBUS, and a second node would split memory that they share.
    mutating func fail(_ number: UInt64, _ failure: FileFailure, isReported: Bool = false) {
        guard let node = nodes[number], node.opens > 0, node.failure == nil else { return }
        if !isReported, opens.losses.count < OpenFileTable.lossLimit {
            let object = path(number) ?? failure.object
            let named = FileFailure(
                failure.code, operation: "write", object: object, cause: failure.cause, hint: failure.hint, reason: failure.reason)
            opens.losses[number] = OpenFileTable.Loss(failure: named)
        }
        if let writer = node.writer { effects.append(.abandon(writer)) }
        update(number) { node in
            (node.use.failure, node.use.writer, node.use.pending) = (failure, nil, nil)
            node.dropContent()
        }
        if !node.use.isMapped { withdraw(number) }
    }

    mutating func withdraw(_ number: UInt64) {
        retire(number)
        update(number) { $0.isWithdrawn = true }
        effects.append(.withdraw(number))
    }

    func requireIntact(_ number: UInt64) throws(FileFailure) { if let failure = nodes[number]?.failure { throw failure } }

    /// A call of a program returns the node's failure, if it has one. After an `fsync` it counts as reported.
    mutating func didReturnFailure(of number: UInt64, bySync: Bool = false) {
        guard nodes[number]?.failure != nil else { return }
        if bySync { opens.losses[number] = nil } else { opens.losses[number]?.wasReturned = true }
    }

    /// An open file has lost its last name. If it is mapped, its loss no longer matters: it has kept its pages and refused opens, so no
    /// program has read it without the lost bytes. SQLite removes its `-shm` file in this way.
    mutating func didRemoveOpenFile(_ number: UInt64) { if nodes[number]?.use.isMapped == true { opens.losses[number] = nil } }

    /// A loss for a commit to report, preferably one that no program has seen.
    mutating func takeLoss() -> OpenFileTable.Loss? {
        let losses = exchange(&opens.losses, with: [:]).sorted { $0.key < $1.key }.map(\.value)
        return losses.first { !$0.wasReturned } ?? losses.first
    }

    // MARK: Snapshots

    /// As `advance`, and first notes the paths of the open files.
    mutating func beginMove(to newer: Snapshot) {
        guard newer.epoch > snapshot.epoch else { return }
        for (open, file) in opens.files { if let path = path(file.node) { opens.files[open]?.formerPath = path } }
        advance(to: newer)
    }

    /// Decides a node of `old` in `new`. `keptReader` reads its old content. Without `mayCarry`, no writer continues on changed content.
    mutating func resolve(_ number: UInt64, from old: Snapshot, to new: Snapshot, _ fate: Fate, keptReader: HandleID?, mayCarry: Bool) {
        var unused = keptReader
        defer { if let unused { effects.append(.abandon(unused)) } }
        guard let node = nodes[number], node.snapshot == old, !node.isRetired else { return }
        switch fate {
        case .same: return adopt(number, into: new)
        case .grown(let attributes) where node.writer == nil && node.pending == nil && node.failure == nil:
            return grow(number, into: new, attributes)
        case .edited(let attributes): return carry(number, into: new, attributes)
        case .changed(let attributes?) where mayCarry && node.writer != nil && node.use.readers == 0 && node.pending == nil:
            return carry(number, into: new, attributes)
        case .lost: fail(number, .refused(.ioError, "use", "a failover has lost staged changes; see the mount's log"), isReported: true)
        case .grown, .changed, .gone: if node.pending != nil { fail(number, Self.replaced) }
        }
        retire(number)
        guard let writer = nodes[number]?.writer else { return }
        effects.append(.abandon(writer))
        update(number) { ($0.use.writer, $0.use.keptReader) = (nil, unused.take()) }
    }

    /// The kernel gets the new size from `SnapshotRenewal`, once that has renewed all names.
    private mutating func grow(_ number: UInt64, into new: Snapshot, _ attributes: FileAttributes) {
        adopt(number, into: new)
        let now = tick()
        update(number) { node in
            if node.opens > 0 { node.limitValidPages(to: node.size) }
            node.learn(attributes, asked: now, at: now, .byRequest, isShared: true)
            node.dropContent()
            (node.staleness, node.hasChangedElsewhere, node.firstEpoch) = (.content, false, new.epoch)
        }
        guard nodes[number]?.opens ?? 0 > 0 else { return }
        for (open, file) in opens.files where file.node == number { opens.files[open]?.size = attributes.size }
    }

    private mutating func carry(_ number: UInt64, into new: Snapshot, _ attributes: FileAttributes) {
        adopt(number, into: new)
        let now = tick()
        update(number) { node in
            let former = node.size
            node.learn(attributes, asked: now, at: now, .byRequest, isShared: true)
            node.dropContent()
            (node.staleness, node.hasChangedElsewhere) = (.content, false)
            if node.size != former, node.writer != nil { node.use.carried = (former, node.use.carried != nil) }
        }
        effects.append(.reconcile(number))
    }

    // MARK: The kernel's cache

    /// A READ is about to be served. Its reply will reach at least to the size that the mount knows now.
    mutating func willRead(_ open: UInt64, upTo end: UInt64) {
        guard isShared, let (file, node) = self[open: open], node.endsInsidePage, end > node.size else { return }
        update(file.node) { $0.limitValidPages(to: node.size) }
    }

    func hasOutgrownPages(_ number: UInt64) -> Bool {
        guard let node = nodes[number], node.opens > 0, let end = node.use.validEnd else { return false }
        return end < node.size
    }

    /// Returns true if the caller must invalidate the pages.
    mutating func takeOutgrownPages(_ number: UInt64) -> Bool {
        guard hasOutgrownPages(number) else { return false }
        update(number) { $0.use.validEnd = nil }
        return true
    }

    mutating func takeStaleness(_ number: UInt64) -> Node.Staleness { update(number) { exchange(&$0.staleness, with: .none) } ?? .none }

    /// The kernel is known to have this size.
    mutating func didVerifySize(_ number: UInt64, _ size: UInt64) { update(number) { if $0.size == size { $0.isSizeBehind = false } } }

    mutating func beginOverlay(_ number: UInt64) -> UInt64? { update(number) { $0.beginOverlay() } }
}
