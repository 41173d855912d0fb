import FileAPI
import Glibc
import NIOCore
import Primitives
import Synchronization

// Open files: flushing and releasing.

/// A flush in progress. The flushes of one file take turns, so that each sees how the one before it ended.
final class Flush: Sendable {
    let isOver = Flight()
    /// Set if the node did not reply.
    let stall = Mutex<FileFailure?>(nil)
}

extension MountedFiles {
    // MARK: Bytes

    /// What was written is in the file, seen by all, or is given up: that is for those to hear who have it open (`tellLoss`).
    func flush(_ number: UInt64) async throws(FileFailure) { try await settle(number) }

    /// As `flush`, and a volume's background commit may publish it though the file stays open.
    func synchronize(_ number: UInt64, through open: UInt64) async throws(FileFailure) {
        await awaitWriterCloses()
        try await settle(number, syncs: true)
        try tellLoss(number, to: open)
    }

    /// Once; and each time for as long as what was refused could not be given up.
    private func tellLoss(_ number: UInt64, to open: UInt64, isKept: Bool = false) throws(FileFailure) {
        let loss = state.withLock { state in
            guard isKept else { return state.takeLoss(of: open) }
            // Shells ignore the result of close(2), so the error stays for the next `sync` as well.
            state.spreadLoss(number)
            let loss = state.files[open]?.loss
            if loss != nil || state.nodes[number]?.refusal != nil { state.nodes.update(number) { $0.use.behind.wasReturned = true } }
            return loss
        }
        if let failure = loss ?? refusal(number) { throw failure }
    }

    /// What programs write and do not sync or close, as services write their logs, is seen by others after a while all the same, and is
    /// not lost with this process. What was refused is left to whoever syncs or closes: he is told.
    package func flushInBackground(after age: Duration = .seconds(5)) async {
        while !Task.isCancelled {
            try? await Task.sleep(for: age)
            let old = state.withLock { state in
                Set(state.files.values.filter(\.writes).map(\.node)).filter {
                    (state.nodes[$0]?.pending?.since).map { .now - $0 >= age } ?? false
                }
            }
            for number in old.sorted() where !Task.isCancelled { try? await settle(number, waits: false) }
        }
    }

    /// Flushes what is pending, or gives it up if it is refused. With `syncs`, a volume's background commit may publish the result.
    /// With `waits`, it returns once the kernel has dropped what was lost; a reader must not wait for that, because its pages are locked.
    func settle(_ number: UInt64, waits: Bool = true, syncs: Bool = false) async throws(FileFailure) {
        let marks = syncs && options.kind == .volume
        guard state.withLock({ $0.nodes[number]?.pending != nil || marks && $0.nodes[number]?.writer != nil }) else { return }
        let isLost = try await inFlushTurn(number) { () async throws(FileFailure) -> Bool in
            guard
                let (writer, count) = state.withLock({ state in
                    state.nodes[number]?.writer.map { ($0, state.nodes[number]?.pending?.count) }
                }),
                count != nil || marks
            else { return false }
            try await settleWrites(number)
            if refusal(number) == nil {
                do throws(FileFailure) { try await ask(syncs ? .sync(handle: writer) : .flush(handle: writer)) } catch {
                    // If the node did not reply, the next flush asks again.
                    guard error.isRefusal, count != nil else { throw error }
                    state.withLock { state in state.nodes.update(number) { $0.use.behind.refuse(error) } }
                }
            }
            guard let count else { return false }
            guard refusal(number) == nil else { return await giveUp(number, writer, count) }
            state.withLock { state in
                state.nodes.update(number) { if $0.pending?.count == count { $0.wasFlushed() } }
                // Others may have changed the file between: the next open asks.
                state.nodes.hasChanged(number)
            }
            return false
        }
        guard isLost, let tell = notify.function else { return }
        if waits { await tell(number, .content) } else { Task { await tell(number, .content) } }
    }

    /// Fails like an earlier flush that got no reply, instead of waiting as long again.
    private func inFlushTurn<Value>(_ number: UInt64, _ body: () async throws(FileFailure) -> Value) async throws(FileFailure) -> Value {
        let own = Flush()
        while let other = state.withLock({ state -> Flush? in
            defer { state.flushes[number] = state.flushes[number] ?? own }
            return state.flushes[number]
        }) {
            await other.isOver.wait()
            guard !Task.isCancelled else { throw .refused(.wouldBlock, "flush", "interrupted") }
            if let stall = other.stall.withLock({ $0 }) { throw stall }
        }
        defer {
            state.withLock { $0.flushes[number] = nil }
            own.isOver.end()
        }
        do throws(FileFailure) { return try await body() } catch {
            if error.isUndecided, !Task.isCancelled { own.stall.withLock { $0 = error } }
            throw error
        }
    }

    func refusal(_ number: UInt64) -> FileFailure? { state.withLock { $0.nodes[number]?.refusal } }

    /// close(2) of one descriptor: the program hears of what could not be written.
    func close(_ open: UInt64, owner: UInt64) async throws(FileFailure) {
        guard let file = state.withLock({ $0.files[open] }) else { return }
        var failure: FileFailure?
        if file.writes {
            do throws(FileFailure) {
                try await flush(file.node)
                // It may be a child's copy of the descriptor, which is closed by exec(2) and whose error nobody looks at.
                try tellLoss(file.node, to: open, isKept: true)
            } catch { failure = error }
        }
        // Whatever became of the bytes: close ends the locks of the process.
        await releaseLocks(file.node, ofProcess: owner)
        if let failure { throw failure }
    }

    /// The last descriptor of an open file is gone: to be told before the kernel's next request is looked at (`awaitClosing`).
    func willRelease(_ open: UInt64) {
        state.withLock { state in
            guard let file = state.files[open] else { return }
            var closing = Closing(node: file.node, writes: file.writes, hiddenIn: state.nodes[file.node]?.hidden?.directory)
            if file.writes, options.kind == .volume { closing.follows = exchange(&state.lastWriterClose, with: closing.isOver) }
            state.closing[open] = closing
        }
    }

    /// What was open is closed.
    func release(_ open: UInt64) async {
        await state.withLock { $0.closing[open]?.follows }?.wait()
        await end(open: open)
        state.withLock { $0.closing.removeValue(forKey: open) }?.isOver.end()
    }

    /// Volumes: close(2) returns before the kernel sends RELEASE. Whatever a commit may publish after a close waits for that close here,
    /// so that no version has the later change without the closed file.
    func awaitWriterCloses() async { await state.withLock { $0.lastWriterClose }?.wait() }

    /// What programs have changed in a mapping comes after their last close(2), and is in the file with the end of the last descriptor: whoever
    /// opens or reads the file meanwhile waits for that.
    func awaitWritten(_ number: UInt64) async {
        while !Task.isCancelled {
            let next = state.withLock { state -> Flight? in
                guard let node = state.nodes[number], node.pending != nil else { return nil }
                // In any order: all are waited for, where nobody else writes.
                let closing = state.closing.values.filter { $0.node == number && $0.writes }
                return node.use.writers <= closing.count ? closing.first?.isOver : nil
            }
            guard let next else { return }
            await next.wait()
        }
    }

    private func end(open: UInt64) async {
        guard let file = state.withLock({ $0.files.removeValue(forKey: open) }) else { return }
        await releaseLocks(file.node, through: open)
        if let reader = file.reader { _ = try? await ask(.close(handle: reader, abandon: false)) }
        if file.writes { await endWriter(file) }
        await end(file.node, closing: open)
    }

    private func endWriter(_ file: OpenFile) async {
        // The writes of mappings may come after the last close(2).
        try? await settle(file.node, waits: false)
        // No flush may be using the handle when it is closed.
        func leave() -> (writer: HandleID?, isAbandoned: Bool) {
            state.withLock { state in
                let left = state.nodes.update(file.node) { node -> (HandleID?, Bool, (FileFailure, Bool)?) in
                    node.use.writers -= 1
                    guard node.use.writers == 0 else { return (nil, false, nil) }
                    let isRefused = node.refusal != nil
                    node.use.behind.beginAnew()
                    node.cachedChange = nil
                    return (node.use.writer.take(), isRefused, node.use.behind.takeFailure().map { ($0, node.use.behind.wasReturned) })
                }
                if let error = left?.2, state.unreported?.wasReturned != false { state.unreported = error }
                return (left?.0, left?.1 ?? false)
            }
        }
        let (writer, isAbandoned) = (try? await inFlushTurn(file.node) { leave() }) ?? leave()
        guard let writer else {
            if file.hasWritten, options.kind == .volume { try? await settle(file.node, waits: false, syncs: true) }
            return
        }
        _ = try? await ask(.close(handle: writer, abandon: isAbandoned))
        state.withLock { state in
            // Usually close(2) has flushed everything, and this must not make the reply to a concurrent open look outdated.
            guard state.nodes[file.node]?.pending != nil else { return }
            state.nodes.update(file.node) { if $0.writer == nil { $0.use.pending = nil } }
            state.nodes.hasChanged(file.node)
        }
    }

    /// An open file is over; what was removed meanwhile goes with the last one.
    func end(_ number: UInt64, closing open: UInt64? = nil) async {
        // Hidden names are unique, whatever their directory.
        func place(of hidden: FilePath) -> Place { Place(parent: 0, name: hidden.name ?? []) }
        let hidden = state.withLock { state -> FilePath? in
            let hidden =
                state.nodes.update(number) { node -> FilePath? in
                    node.use.opens -= 1
                    guard node.opens == 0, let hidden = node.hidden else { return nil }
                    node.use.hidden = nil
                    return FilePath(base: hidden.directory, components: [hidden.name])
                } ?? nil
            if let hidden { state.leaving[place(of: hidden)] = Closing(node: number, writes: false) }
            if let open, let hidden {
                state.closing[open]?.removes = true
                state.closing[open]?.hiddenIn = hidden.base
            }
            state.nodes.endIfUnused(number)
            return hidden
        }
        await endSharedMemory(number)
        guard let hidden else { return }
        _ = try? await ask(.remove(path: hidden, recursive: false))
        hasLeft(place(of: hidden))
    }

    // MARK: Ranges

    /// lseek(2) with SEEK_DATA or SEEK_HOLE.
    func seek(_ number: UInt64, from offset: UInt64, hole: Bool) async throws(FileFailure) -> UInt64 {
        try await flush(number)
        let operation = FileOperation.seek(path: try path(number), offset: offset, hole: hole)
        do throws(FileFailure) {
            guard case .position(let found) = try await ask(operation) else { throw unexpected(operation) }
            return found
        } catch {
            guard error.code == .stale, options.kind == .volume else { throw error }
            // The node cannot seek in a file of an earlier version. lseek(2) allows reporting all of it as data.
            let size = try await status(number).size
            guard offset < size else { throw .refused(.noSuchPlace, "seek", "the offset is at or beyond the end of the file") }
            return hole ? size : offset
        }
    }

    /// copy_file_range(2), without moving a byte. Returns how far it came.
    func copy(_ source: UInt64, to target: UInt64, _ copy: RangeCopy) async throws(FileFailure) -> UInt64 {
        try await flush(source)
        if target != source { try await flush(target) }
        let operation = FileOperation.copyRange(from: try path(source), to: try path(target), copy)
        let value: FileValue
        do throws(FileFailure) { value = try await ask(operation) } catch {
            // The source is being written, or belongs to an earlier version. The kernel then reads and writes instead.
            guard error.code == .busy || error.code == .stale && options.kind == .volume else { throw error }
            throw .refused(.notSupported, "copy", error.cause)
        }
        guard case .copied(let length) = value else { throw unexpected(operation) }
        state.withLock { state in
            state.nodes.hasChanged(target, until: copy.target + length)
            state.noteWritten(target)
        }
        return length
    }

    /// fallocate(2): room, which is looked for and not set aside (docs/internals/storage.md#free-space), holes and zeros.
    func allocate(_ number: UInt64, mode: Int32, offset: UInt64, length: UInt64) async throws(FileFailure) {
        let (keepSize, punch, zero): (Int32, Int32, Int32) = (0x01, 0x02, 0x10)
        let (what, extends) = (mode & ~keepSize, mode & keepSize == 0)
        guard what == 0 || what == zero || what == punch && !extends else {
            throw .refused(.notSupported, "allocate", "only preallocation, hole punching and zeroing are supported")
        }
        try await flush(number)
        let path = try path(number)
        if what == 0 {
            do throws(FileFailure) {
                try await ask(.allocate(path: path, offset: offset, length: length, extend: extends))
            } catch {
                // A node with an older program does not know it: glibc's posix_fallocate writes instead.
                guard error.code == .invalid else { throw error }
                throw .refused(.notSupported, "allocate", error.cause)
            }
        } else {
            try await ask(.zeroRange(path: path, offset: offset, length: length, extend: extends))
        }
        state.withLock { state in
            state.nodes.hasChanged(number, until: extends ? offset + length : 0)
            state.noteWritten(number)
        }
    }
}
