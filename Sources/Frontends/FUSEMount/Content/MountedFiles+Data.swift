import FileAPI
import Glibc
import NIOCore
import Primitives
import Synchronization

// Open files: flushing and releasing.

extension MountedFiles {
    // MARK: Bytes

    /// What was written is in the file, seen by all, or is given up: that is for those to hear who have it open (`tellLoss`).
    func flush(_ number: UInt64) async throws(FileFailure) { try await settle(number) { .flush(handle: $0) } }

    /// As `flush`, and a volume's background commit may publish it though the file stays open.
    func synchronize(_ number: UInt64, through open: UInt64) async throws(FileFailure) {
        let writer = state.withLock { state in state.nodes[number].flatMap { $0.pending == nil ? $0.writer : nil } }
        // Nothing is to be written, and what a volume has staged of it may be published from now on.
        if let writer, options.kind == .volume { try await ask(.sync(handle: writer)) }
        try await settle(number) { .sync(handle: $0) }
        try tellLoss(number, to: open)
    }

    /// Once; and each time for as long as what was refused could not be given up.
    private func tellLoss(_ number: UInt64, to open: UInt64, isKept: Bool = false) throws(FileFailure) {
        let loss = state.withLock { state in
            let loss = state.takeLoss(of: open)
            if isKept { state.files[open]?.loss = loss }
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
            for number in old.sorted() where !Task.isCancelled { try? await settle(number, waits: false) { .flush(handle: $0) } }
        }
    }

    /// What is pending is flushed as `make` says, or given up where it is refused. `waits` as for `giveUp`.
    func settle(_ number: UInt64, waits: Bool = true, _ make: (HandleID) -> FileOperation) async throws(FileFailure) {
        let found = state.withLock { state -> (HandleID, UInt64)? in
            guard let node = state.nodes[number], let writer = node.writer, let pending = node.pending else { return nil }
            return (writer, pending.count)
        }
        if let (writer, count) = found {
            try await settleWrites(number)
            if refusal(number) == nil {
                do throws(FileFailure) { try await ask(make(writer)) } catch {
                    // Where the node did not answer it is asked again by the next one.
                    guard error.isRefusal else { throw error }
                    state.withLock { state in state.nodes.update(number) { $0.use.behind.refuse(error) } }
                }
            }
            if refusal(number) != nil {
                await giveUp(number, writer, count, waits: waits)
            } else {
                state.withLock { state in
                    state.nodes.update(number) { if $0.pending?.count == count { $0.wasFlushed() } }
                    // Others may have changed the file between: the next open asks.
                    state.nodes.hasChanged(number)
                }
            }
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
            state.closing[open] = Closing(node: file.node, writes: file.writes, hiddenIn: state.nodes[file.node]?.hidden?.directory)
        }
    }

    /// What was open is closed.
    func release(_ open: UInt64) async {
        await end(open: open)
        state.withLock { $0.closing.removeValue(forKey: open) }?.isOver.end()
    }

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
        if file.writes {
            // Those of mappings may come after the last close(2).
            try? await settleWrites(file.node)
            let writer = state.withLock { state in
                state.nodes.update(file.node) { node -> HandleID? in
                    node.use.writers -= 1
                    guard node.use.writers == 0 else { return nil }
                    // Nobody is left who could be told.
                    node.use.behind.beginAnew()
                    _ = node.use.behind.takeFailure()
                    defer { node.use.writer = nil }
                    node.cachedChange = nil
                    return node.writer
                } ?? nil
            }
            if let writer {
                _ = try? await ask(.close(handle: writer, abandon: false))
                state.withLock { state in
                    // Usually close(2) has flushed everything, and this must not make the reply to a concurrent open look outdated.
                    guard state.nodes[file.node]?.pending != nil else { return }
                    state.nodes.update(file.node) { if $0.writer == nil { $0.use.pending = nil } }
                    state.nodes.hasChanged(file.node)
                }
            }
        }
        await end(file.node, closing: open)
    }

    /// An open file is over; what was removed meanwhile goes with the last one.
    func end(_ number: UInt64, closing open: UInt64? = nil) async {
        let hidden = state.withLock { state -> FilePath? in
            let hidden =
                state.nodes.update(number) { node -> FilePath? in
                    node.use.opens -= 1
                    guard node.opens == 0, let hidden = node.hidden else { return nil }
                    node.use.hidden = nil
                    return FilePath(base: hidden.directory, components: [hidden.name])
                } ?? nil
            if let open, let hidden {
                state.closing[open]?.removes = true
                state.closing[open]?.hiddenIn = hidden.base
            }
            state.nodes.endIfUnused(number)
            return hidden
        }
        await endSharedMemory(number)
        if let hidden { _ = try? await ask(.remove(path: hidden, recursive: false)) }
    }

    // MARK: Ranges

    /// lseek(2) with SEEK_DATA or SEEK_HOLE.
    func seek(_ number: UInt64, from offset: UInt64, hole: Bool) async throws(FileFailure) -> UInt64 {
        try await flush(number)
        let operation = FileOperation.seek(path: try path(number), offset: offset, hole: hole)
        guard case .position(let found) = try await ask(operation) else { throw unexpected(operation) }
        return found
    }

    /// copy_file_range(2), without moving a byte. Returns how far it came.
    func copy(_ source: UInt64, to target: UInt64, _ copy: RangeCopy) async throws(FileFailure) -> UInt64 {
        try await flush(source)
        if target != source { try await flush(target) }
        let operation = FileOperation.copyRange(from: try path(source), to: try path(target), copy)
        let value: FileValue
        do throws(FileFailure) { value = try await ask(operation) } catch {
            // The source is being written to: the kernel reads and writes instead, as it does where a file system can not copy.
            guard error.code == .busy else { throw error }
            throw .refused(.notSupported, "copy", error.cause)
        }
        guard case .copied(let length) = value else { throw unexpected(operation) }
        state.withLock { $0.nodes.hasChanged(target, until: copy.target + length) }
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
        state.withLock { $0.nodes.hasChanged(number, until: extends ? offset + length : 0) }
    }
}
