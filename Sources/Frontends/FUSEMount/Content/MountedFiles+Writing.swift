import FileAPI
import FileService
import NIOCore
import Primitives
import Synchronization

// Writing open files, behind the programs that write them.

extension MountedFiles {
    /// What is appended (O_APPEND) goes to the end of the file as its last open, its last lock or whatever came later told it. The kernel has put it at the
    /// size that it was told last, which does not change when it opens the file: it may be seconds old, and others' bytes may lie there by
    /// now. Where the two differ its pages hold the wrong place; `perform` invalidates them.
    func write(_ open: UInt64, offset: UInt64, _ bytes: ByteBuffer, appends: Bool = false) async throws(FileFailure) -> UInt32 {
        guard bytes.readableBytes > 0 else { return 0 }
        // Who writes without a pause would add to what is lost already, again and again.
        if let number = state.withLock({ $0.files[open]?.node }), refusal(number) != nil {
            try? await settle(number, waits: false)
            if options.kind == .volume, let refusal = refusal(number), refusal.code == .stale { throw refusal }
        }
        if appends { try await learnSize(open) }
        while true {
            let (next, full, node, isLocked, range) = try state.withLock {
                state throws(FileFailure) -> (WriteBehind.Next, WriteBehind.Outgoing?, UInt64, Bool, Range<UInt64>) in
                guard let file = state.files[open], file.writes, state.nodes[file.node]?.writer != nil else {
                    throw .refused(.badHandle, "write", "the file is not open for writing")
                }
                state.files[open]?.hasWritten = true
                let isLocked = state.lockers.keys.contains { $0.node == file.node }
                return state.nodes.update(file.node) { node in
                    let start = appends ? node.size : offset
                    let range = start..<start + UInt64(bytes.readableBytes)
                    let next = node.use.behind.take(start, bytes)
                    if case .done = next { node.hasWritten(bytes, at: start) }
                    return (next, node.use.behind.full(), file.node, isLocked, range)
                }!
            }
            if let full { send(full, node) }
            switch next {
            case .done:
                // Who holds a lock is told at once where it was lost.
                do throws(FileFailure) { if isLocked { try await confirmWrites(node, to: open) } } catch {
                    if appends { state.withLock { state in state.nodes.update(node) { $0.hasNotAppended(range) } } }
                    throw error
                }
                return UInt32(bytes.readableBytes)
            case .send(let outgoing): send(outgoing, node)
            case .wait(let flight): try await wait(flight, "write")
            }
        }
    }

    private func confirmWrites(_ number: UInt64, to open: UInt64) async throws(FileFailure) {
        try await settleWrites(number)
        if let loss = state.withLock({ $0.takeLoss(of: open) }) { throw loss }
    }

    /// Until the node has all that was written so far, or has refused it. That is not told here.
    func settleWrites(_ number: UInt64) async throws(FileFailure) {
        while true {
            let next = state.withLock { state -> WriteBehind.Next in state.nodes.update(number) { $0.use.behind.settle() } ?? .done }
            switch next {
            case .done: return
            case .send(let outgoing): send(outgoing, number)
            case .wait(let flight): try await wait(flight, "flush")
            }
        }
    }

    /// What was written since the last flush is lost, for a part of it was refused: a node refuses the rest as well, and a handle that has failed
    /// to write goes on to fail. The file is opened anew for those who have it open, who see it as its file system has it. Where that can
    /// not be done, or more was written meanwhile, the next flush comes here again. Returns true if the kernel has to drop its pages.
    func giveUp(_ number: UInt64, _ writer: HandleID, _ count: UInt64) async -> Bool {
        guard let file = try? path(number), case .opened(let fresh, let attributes)? = try? await ask(.open(path: file, mode: .write))
        else { return false }
        let surplus = state.withLock { state -> HandleID in
            guard let node = state.nodes[number], node.writer == writer, node.pending?.count == count else { return fresh }
            state.nodes.update(number) { $0.wasRefused(writing: fresh) }
            // Nothing that was learned while those writes were pending is newer.
            state.nodes.learn(number, attributes, asked: state.nodes.tick())
            return writer
        }
        _ = try? await ask(.close(handle: surplus, abandon: true))
        return true
    }

    /// What is gathered does not wait long for more: once the node has it, it outlives this process.
    package func sendInBackground() async {
        while (try? await Task.sleep(for: .milliseconds(100))) != nil {
            // In any order: each file stands for itself.
            let dirty = state.withLock { state in state.files.values.filter { $0.writes && state.nodes[$0.node]?.pending != nil } }
            for file in dirty {
                let outgoing = state.withLock { state in state.nodes.update(file.node) { $0.use.behind.ready() } ?? nil }
                if let outgoing { send(outgoing, file.node) }
            }
        }
    }

    private func wait(_ flight: Flight, _ operation: String) async throws(FileFailure) {
        await flight.wait()
        if Task.isCancelled { throw .refused(.wouldBlock, operation, "interrupted") }
    }

    /// Whoever wrote has its answer: this is a request of its own.
    private func send(_ outgoing: WriteBehind.Outgoing, _ number: UInt64) {
        let trace = RequestTrace()
        let writer = state.withLock { $0.nodes[number]?.writer }
        Task {
            var failure: FileFailure?
            await RequestTrace.$current.withValue(trace) {
                do throws(FileFailure) { try await write(outgoing, writer) } catch { failure = error }
            }
            trace.moved(outgoing.bytes.readableBytes)
            let waiting = state.withLock { [failure] state in state.nodes.update(number) { $0.use.behind.ended(outgoing, failure) } }
            didByItself.function?(.writebehind, number, trace)
            waiting?.end()
        }
    }

    private func write(_ outgoing: WriteBehind.Outgoing, _ writer: HandleID?) async throws(FileFailure) {
        guard let writer else { throw .refused(.badHandle, "write", "the file is not open for writing") }
        let operation = FileOperation.write(handle: writer, offset: outgoing.offset)
        guard case .written(let length) = try await endpoint.perform(operation, payload: outgoing.bytes).outcome.value,
            length == UInt32(outgoing.bytes.readableBytes)
        else { throw unexpected(operation) }
    }
}

// As Linux tells of what it could not write back (lib/errseq.c): each file that was open at the time hears of it once, whoever else has.

extension MountedFiles.State {
    /// To be called before an open file is asked what it has lost, and before one is added: that has lost nothing.
    mutating func spreadLoss(_ number: UInt64) {
        let news = nodes.update(number) { $0.use.behind.takeNews() } ?? nil
        guard let news else { return }
        for (open, file) in files where file.node == number && file.loss == nil { files[open]?.loss = news }
    }

    /// For a change of content that the kernel does not attribute to one open file.
    mutating func noteWritten(_ number: UInt64) {
        guard nodes[number]?.writer != nil else { return }
        for (open, file) in files where file.node == number { files[open]?.hasWritten = true }
    }

    mutating func takeLoss(of open: UInt64) -> FileFailure? {
        guard let number = files[open]?.node else { return nil }
        spreadLoss(number)
        guard let loss = files[open]?.loss else { return nil }
        files[open]?.loss = nil
        // A program knows: it is no news for whoever syncs or ends the whole mount.
        nodes.update(number) { _ = $0.use.behind.takeFailure() }
        return loss
    }
}
