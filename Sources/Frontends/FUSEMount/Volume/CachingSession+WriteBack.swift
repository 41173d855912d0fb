import FileAPI
import FileService
import NIOCore
import Primitives
import Synchronization

// Queueing changes, and the task that sends them.

extension CachingSession {
    /// The state of the task that empties the queue. It sends one batch at a time.
    struct Sender {
        var isRunning = false
        /// Ends its wait for more changes.
        var alarm = Flight()
        /// Ends with each attempt to send.
        var attempt = Flight()
        /// Why the last attempt got no answer.
        var stall: FileFailure?
        /// Acknowledged changes were dropped, and no commit has reported that yet.
        var loss: FileFailure?
    }

    /// How long changes wait for more to join their batch.
    private static let linger = Duration.milliseconds(25)
    private static let retryPause = Duration.milliseconds(100)

    /// Returns the result of a change if it was queued, and nil if it has to go to the node.
    func enqueue(_ operation: FileOperation, in snapshot: Snapshot) async throws(FileFailure) -> FileValue? {
        var (needsStatus, hasRoom, isFull) = state.withLock { ($0.burst.begin(now: .now), $0.burst.hasRoom, $0.queue.isFull) }
        if needsStatus, case .session(let status) = try await forward(.sessionStatus).outcome.value {
            hasRoom = status.hasRoom
            state.withLock { $0.burst.hasRoom = status.hasRoom }
        }
        guard hasRoom else { return nil }
        if isFull { try await drain() }
        if let value = tryToEnqueue(operation, in: snapshot) { return value }
        // The kernel may know names that this cache has evicted.
        let paths = operation.paths
        guard paths.allSatisfy({ $0.components.count <= 1 }) else { return nil }
        for path in paths.filter({ $0.name != nil }).map(\.parent) + paths {
            do throws(FileFailure) { _ = try await stat(path) } catch { guard error.code == .notFound else { throw error } }
        }
        return tryToEnqueue(operation, in: snapshot)
    }

    private func tryToEnqueue(_ operation: FileOperation, in snapshot: Snapshot) -> FileValue? {
        changeQueue { state in
            guard state.snapshot == snapshot, state.reloads == 0, state.sender.loss == nil, state.burst.hasRoom else { return nil }
            return state.enqueue(operation)
        }
    }

    /// Lets the session free an orphan. The kernel usually forgets a removed file at once, so its removal is often still in the queue,
    /// and then becomes a plain one.
    func dropOrphan(_ inode: InodeID) {
        // A session that has lost its changes has lost its orphans, and would refuse the batch.
        guard !snapshot.hasLoss else { return }
        _ = changeQueue { state in
            state.cache.invalidate(inode)
            if !state.queue.cancelOrphan(inode) { state.queue.append(.operation(.mount(.dropOrphan(inode))), at: .civil) }
            return .done
        }
    }

    /// Starts the sender unless `change` returns nil.
    private func changeQueue(_ change: (inout State) -> FileValue?) -> FileValue? {
        let (value, starts, alarm) = state.withLock { state -> (FileValue?, Bool, Flight?) in
            guard let value = change(&state) else { return (nil, false, nil) }
            return (value, !exchange(&state.sender.isRunning, with: true), state.queue.isUrgent ? state.sender.alarm : nil)
        }
        alarm?.end()
        if starts { Task.detached { await self.send() } }
        return value
    }

    /// Writes to a new file that is still in the queue. Returns false if the write has to go to the node.
    func writeLocally(_ handle: HandleID, offset: UInt64, _ bytes: ByteBuffer) -> Bool {
        guard handle.rawValue >= Self.firstLocalHandle else { return false }
        let time = WallTime.civil
        return state.withLock { state in
            guard let inode = state.files[handle]?.inode, let size = state.queue.write(bytes, at: offset, to: inode, time: time)
            else { return false }
            state.cache.change(inode, at: time) { ($0.size, $0.allocated, $0.modified) = (UInt64(size), UInt64(size), time) }
            return true
        }
    }

    /// Waits until the node has everything that was queued before this call.
    func drain() async throws(FileFailure) {
        let wanted = state.withLock { $0.queue.isEmpty ? nil : (count: $0.queue.demand(), alarm: $0.sender.alarm) }
        guard let wanted else { return }
        wanted.alarm.end()
        while let attempt = state.withLock({ $0.queue.answered < wanted.count ? $0.sender.attempt : nil }) {
            await attempt.wait()
            guard !Task.isCancelled else { throw .refused(.wouldBlock, "send changes", "interrupted") }
            if let stall = state.withLock({ $0.sender.stall }) { throw stall }
        }
        state.withLock { $0.burst.waited(until: .now) }
    }

    /// Later changes may depend on those that were dropped, so they fail until a commit or a reload has reported the loss.
    func requireNoLoss() throws(FileFailure) { if let loss = state.withLock({ $0.sender.loss }) { throw loss } }

    /// Waits until the node has the queue. Fails if changes were dropped, until a commit has reported that.
    func sendQueuedChanges() async throws(FileFailure) {
        try await drain()
        try requireNoLoss()
    }

    // MARK: The sender

    private func send() async {
        while true {
            let (isDone, alarm) = state.withLock { state -> (Bool, Flight?) in
                state.sender.isRunning = !state.queue.isEmpty
                state.sender.alarm = Flight()
                return (state.queue.isEmpty, state.queue.isUrgent ? nil : state.sender.alarm)
            }
            if isDone { return }
            await alarm?.wait(atMost: Self.linger)
            let outgoing = state.withLock { state in
                let outgoing = state.queue.cut(id: UInt64.random(in: 1 ... .max), now: .now)
                for inode in outgoing?.open ?? [] { state.cache.hold(inode) }
                return outgoing
            }
            guard let outgoing else {
                // An open file holds the queue back.
                if alarm?.isOver ?? true { try? await Task.sleep(for: .milliseconds(1)) }
                continue
            }
            let trace = RequestTrace()
            let result = await RequestTrace.$current.withValue(trace) { await self.deliver(outgoing) }
            trace.moved(outgoing.payload.readableBytes)
            let (unused, loss) = state.withLock { $0.finish(outgoing, result) }
            endAttempt(stall: nil)
            didSend.function?(trace)
            if let loss { log("warning: \(loss)") }
            for handle in unused { _ = try? await inner.perform(.close(handle: handle, abandon: false)) }
        }
    }

    /// Repeats a batch until the node answers. Requests that wait for it fail with each attempt, as the mount's timeout demands.
    private func deliver(_ outgoing: ChangeQueue.Outgoing) async -> BatchResult {
        while true {
            do throws(FileFailure) {
                let value = try await inner.perform(.batch(outgoing.batch), payload: outgoing.payload).outcome.value
                guard case .batch(let result) = value else { throw .refused(.ioError, "batch", "unexpected reply from the node") }
                return result
            } catch {
                guard error.isUndecided else { return BatchResult(applied: 0, failure: error) }
                endAttempt(stall: error)
                try? await Task.sleep(for: Self.retryPause)
            }
        }
    }

    private func endAttempt(stall: FileFailure?) {
        state.withLock { state in
            state.sender.stall = stall
            return exchange(&state.sender.attempt, with: Flight())
        }.end()
    }
}

extension CachingSession.State {
    fileprivate mutating func enqueue(_ operation: FileOperation) -> FileValue? {
        guard operation.paths.allSatisfy({ $0.components.count <= 1 }) else { return nil }
        cache.evictIfFull()
        let time = WallTime.civil
        let keepsOrphan = operation.unwrapped != operation
        switch operation.unwrapped {
        case .make(let path, let object):
            guard let made = cache.make(object, at: path, inode: InodeID(nextInode), time: time) else { return nil }
            nextInode += 1
            queue.append(.make(path, object, inode: made.inode, staysOpen: false), at: time)
            return made.type == .file ? .opened(openLocally(made.inode, writes: true), made) : .attributes(made)
        case .link(let existing, let new):
            guard let file = cache.link(existing, at: new, time: time) else { return nil }
            queue.append(.operation(operation), at: time, affecting: [file.inode])
            return .attributes(file)
        case .remove(let path, recursive: false):
            guard let removed = cache.remove(path, time: time) else { return nil }
            queue.append(.operation(operation), at: time, affecting: [removed])
            if keepsOrphan { queue.noteOrphan(removed) }
            return .done
        case .rename(let from, let to, let noReplace):
            guard let affected = cache.rename(from, to: to, noReplace: noReplace, time: time) else { return nil }
            queue.append(.operation(operation), at: time, affecting: affected)
            if keepsOrphan, affected.count > 1 { queue.noteOrphan(affected[1]) }
            return .done
        case .setAttributes(let path, let changes):
            guard let changed = cache.setAttributes(path, changes, time: time) else { return nil }
            queue.append(.operation(operation), at: time, affecting: [changed.inode])
            return .attributes(changed)
        default: return nil
        }
    }

    /// Returns the node's handles for files that have been closed meanwhile, and the loss if a change failed.
    fileprivate mutating func finish(_ outgoing: ChangeQueue.Outgoing, _ result: BatchResult) -> (unused: [HandleID], loss: FileFailure?) {
        var unused: [HandleID] = []
        for (inode, real) in zip(outgoing.open, result.handles) {
            guard let local = files.first(where: { $0.value.inode == inode && $0.value.writes })?.key else {
                unused.append(real)
                continue
            }
            files[local]?.real = real
            addWriter(real, of: inode)
        }
        for inode in outgoing.open { cache.release(inode) }
        burst.hasRoom = burst.hasRoom && result.hasRoom
        guard let failure = result.failure else {
            queue.finish(outgoing)
            return (unused, nil)
        }
        // Later changes may depend on the failed one, as a rename does on its temporary file. What remains is a prefix, as after a crash.
        let loss = FileFailure(
            failure.code == .noSpace || failure.code == .quotaExceeded ? failure.code : .ioError, operation: "stage", object: "changes",
            cause: "the node refused a queued change, and the changes after it were dropped: \(failure.cause)",
            hint: "check the files written last, and write them again")
        queue.removeAll()
        burst.hasRoom = false
        sender.loss = sender.loss ?? loss
        reset(afterLoss: true)
        return (unused, loss)
    }
}
