import FileAPI
import FileService
import NIOCore
import Primitives
import Synchronization

// The operations of a volume's session. Each change takes a turn, is sent with a sequence number until the node replies, and is
// journaled before its turn ends.

extension SessionEndpoint {
    /// With `view`, it fails as `MountableSession` describes if the session has moved.
    func performOnVolume(_ operation: FileOperation, _ payload: ByteBuffer?, inView view: UInt64? = nil) async throws(FileFailure)
        -> FileReply
    {
        switch operation {
        case .commit(let options): return Self.reply(.receipt(try await commitInsistently(options, reportsLoss: true)))
        case .reload(let mode, let discard): return Self.reply(.session(try await reload(mode, discard: discard, until: timeoutPolicy.end)))
        default: break
        }
        let (scope, unflushed) = try state.withLock { state throws(FileFailure) in
            (try state.scope(of: operation, length: payload?.readableBytes ?? 0), state.unflushedWriters(before: operation))
        }
        for handle in unflushed { try await flushImplicitly(handle, for: operation) }
        guard let scope else {
            if operation.readsNames { try await awaitAbandonedChanges(before: operation) }
            guard let view, operation.readsView else { return try await insistently(operation, nil) }
            return try await insistently(.mount(.inView(view, operation)), nil)
        }
        let reply = try await change(operation, payload, in: scope, view: view)
        if case .write(let handle, _) = operation, isOverUnflushedLimit(handle) { try await flushImplicitly(handle, for: operation) }
        await boundJournal()
        return reply
    }

    /// A caller that saw the names from before such a change would take it for failed, and could write to a file that it then removes.
    private func awaitAbandonedChanges(before operation: FileOperation) async throws(FileFailure) {
        let end = timeoutPolicy.end
        while state.withLock({ $0.volume.abandonedInTree > 0 }) {
            guard end.map({ .now < $0 }) ?? true else { throw timedOut(operation) }
            do { try await Task.sleep(for: .milliseconds(10)) } catch { throw Self.cancelled(operation) }
        }
    }

    /// If it is refused, the handle's further writes and flushes fail too.
    private func flushImplicitly(_ handle: HandleID, for operation: FileOperation) async throws(FileFailure) {
        guard let object = state.withLock({ $0.files[handle]?.object }) else { return }
        do throws(FileFailure) { _ = try await change(.flush(handle: handle), nil, in: .file(object)) } catch {
            // It has been closed meanwhile, which has flushed it.
            guard error.code == .badHandle, operation.handle != handle else { throw error }
        }
    }

    func change(_ operation: FileOperation, _ payload: ByteBuffer?, in scope: TurnQueue.Scope, view: UInt64? = nil)
        async throws(FileFailure) -> FileReply
    {
        var (batch, closes) = (UInt64?.none, false)
        if case .batch(let changes) = operation { batch = changes.id }
        if case .close = operation { closes = true }
        // The cache that sends a batch already shows its changes.
        let isInTree = if case .tree = scope { batch == nil } else { false }
        let work: Uninterrupted<FileReply>
        if let batch, let earlier = state.withLock({ $0.volume.batch?.id == batch ? $0.volume.batch?.work : nil }) {
            work = earlier
        } else {
            // A batch holds changes that its sender has acknowledged, and no caller repeats a close.
            work = Uninterrupted(mayBeDropped: batch == nil && !closes)
            if let batch { state.withLock { $0.volume.batch = (batch, work) } }
            work.start(
                { [self] () async throws(FileFailure) in
                    try await applyInTurn(operation, payload, in: scope, work, view: view)
                }, whenAbandoned: { [self] reply in await endAbandoned(reply?.outcome.value, inTree: isInTree) })
        }
        return try await outcome(of: work, operation, until: timeoutPolicy.end, inTree: isInTree)
    }

    /// An open that finds the node's handle table full leaves its turn, so that closes can pass it.
    private func applyInTurn(
        _ operation: FileOperation, _ payload: ByteBuffer?, in scope: TurnQueue.Scope, _ work: Uninterrupted<FileReply>, view: UInt64?
    ) async throws(FileFailure) -> FileReply {
        while true {
            guard let turn = await turns.enter(scope) else { throw Self.cancelled(operation) }
            do throws(FileFailure) {
                defer { turns.leave(turn) }
                if let view, snapshot.view != view { throw FileFailure.moved(operation) }
                return try await apply(operation, payload, work)
            } catch {
                guard error.code == .overloaded, operation.needsHandle, !work.isUnwanted else { throw error }
                delegate.willRetry(after: error)
                tell(error)
            }
            try? await Task.sleep(for: .milliseconds(200))
        }
    }

    func outcome<Value>(
        of work: Uninterrupted<Value>, _ operation: FileOperation, until end: ContinuousClock.Instant?, inTree: Bool = false
    )
        async throws(FileFailure) -> Value
    {
        let result = await work.result(until: end) {
            state.withLock { state in
                state.volume.abandoned += 1
                if inTree { state.volume.abandonedInTree += 1 }
            }
        }
        guard let result else { throw Task.isCancelled ? Self.cancelled(operation) : timedOut(operation) }
        return try result.get()
    }

    private func timedOut(_ operation: FileOperation) -> FileFailure {
        FileFailure(
            .timedOut, operation: operation.name, object: delegate.role, cause: "no node in \(nodes.region) responded in time",
            hint: "see `atoll status`")
    }

    /// Caches have not seen the change, and no caller will close the file that it may have opened.
    func endAbandoned(_ value: FileValue?, inTree: Bool = false) async {
        state.withLock { state in
            state.volume.abandoned -= 1
            if inTree { state.volume.abandonedInTree -= 1 }
            state.volume.snapshot.epoch += 1
        }
        if case .opened(let handle, _) = value { _ = try? await performOnVolume(.close(handle: handle, abandon: true), nil) }
    }

    /// Sends a change until a session that is still in use replies.
    private func apply(_ operation: FileOperation, _ payload: ByteBuffer?, _ work: Uninterrupted<FileReply>)
        async throws(FileFailure) -> FileReply
    {
        let refusal = state.withLock { state in operation.handle.flatMap { state.files[$0]?.refusal } }
        if let refusal, operation.abandoning != operation {
            _ = try await apply(operation.abandoning, nil, work)
            throw refusal
        }
        let time = WallTime.current
        var sent: (generation: UInt64, number: UInt64)?
        defer { if let sent { state.withLock { _ = $0.volume.outstanding.remove(sent.number) } } }
        var (pause, isUncertain) = (Duration.milliseconds(20), false)
        while true {
            let link = try await present(until: nil, operation)
            if sent?.generation != link.generation {
                guard work.begin(), sent == nil || !work.isUnwanted else { throw Self.cancelled(operation) }
                let known = try state.withLock { state throws(FileFailure) in try state.localResult(of: operation) }
                if let known { return Self.reply(known) }
                (sent, isUncertain) = ((link.generation, state.withLock { $0.volume.takeSequence() }), false)
            }
            let (request, isResumable) = state.withLock { state in
                let real = operation.handle.flatMap { state.files[$0]?.real }.map(operation.with) ?? operation
                return (state.volume.marked(real, sent?.number ?? 0, at: time), state.volume.isResumable)
            }
            var result: Result<FileReply, FileFailure>
            if isResumable || !isUncertain || operation.mayBeRepeated || operation.takesPayload {
                do throws(FileFailure) { result = .success(try await call(request, payload, link, nil)) } catch { result = .failure(error) }
            } else {
                state.withLock { ($0.volume.hasStaged, $0.volume.plainVersion) = (true, nil) }
                let cause = "its reply was lost while the session had no checkpoint, so its outcome is unknown"
                result = .failure(FileFailure(.ioError, operation: operation.name, object: operation.object, cause: cause))
            }
            if case .failure(let failure) = result, await mayGoOn(failure, operation, link, &isUncertain) {
                if failure.code == .overloaded, !isUncertain, operation.needsHandle { throw failure }
                delegate.willRetry(after: failure)
                tell(failure)
                if state.withLock({ $0.isPresent(link) }) { try? await Task.sleep(for: pause) }
                pause = min(pause * 2, .seconds(2))
                continue
            }

            let recorded = state.withLock { state -> Result<FileReply, FileFailure>? in
                guard state.isPresent(link) else { return nil }
                state.volume.lastJournaled = max(state.volume.lastJournaled, sent?.number ?? 0)
                return state.record(operation, payload, result, at: time)
            }
            switch recorded {
            case nil: continue
            case .success(let reply):
                if !operation.leavesContent { journalFile?.noteUnsavedChange() }
                delegate.completed(operation, reply.outcome, node: link.node.address)
                return reply
            case .failure(let failure):
                delegate.refused(operation, failure, node: link.node.address)
                explainRefusal(failure)
                throw failure
            }
        }
    }

    /// The caller waits until the spool has the content that memory does not hold.
    private func boundJournal() async {
        let surplus = state.withLock { $0.volume.journal.takeSurplus() }
        guard !surplus.isEmpty, await spool?.take(surplus) != true else { return }
        // A checkpoint may have made these writes unnecessary meanwhile.
        let isNeeded = state.withLock { state in
            guard state.volume.journal.entries.contains(where: { $0.content.contains { $0 === surplus[0] } }) else { return false }
            state.volume.journal.tear("they exceeded the \(delegate.role)'s spool")
            // Without one, only a recovery from the journal's file could bring back what has been synced.
            if state.volume.hasSynced { state.volume.wantsCheckpoint = true }
            return true
        }
        guard isNeeded else { return }
        delegate.log("warning: staged data exceeds --spool-size or the spool's disk: a node failure before the commit would lose it")
    }
}

extension SessionEndpoint.State {
    /// Nil for an operation that leaves the session as it is.
    fileprivate func scope(of operation: FileOperation, length: Int) throws(FileFailure) -> TurnQueue.Scope? {
        if let handle = operation.handle {
            guard let file = files[handle], file.writes else { return nil }
            switch operation {
            case .write(_, let offset):
                guard offset < 1 << 63 else {
                    throw FileFailure(.tooLarge, operation: "write", object: operation.object, cause: "invalid offset")
                }
                return .write(file.object, offset..<offset + UInt64(length))
            case .flush, .sync, .close: return .file(file.object)
            default: return nil
            }
        }
        if case .open(let path, .write) = operation, path.components.isEmpty { return .file(path.base) }
        return operation.isChange ? .tree : nil
    }

    /// The handles with acknowledged writes that must be flushed before `operation`.
    fileprivate func unflushedWriters(before operation: FileOperation) -> [HandleID] {
        var objects: [InodeID] = []
        switch operation {
        case .write(let handle, let offset): return files[handle]?.isFlushDue(beforeWriteAt: offset) == true ? [handle] : []
        case .read(let handle, _, _), .locate(.range(let handle, _)): objects = files[handle].map { [$0.object] } ?? []
        default: if operation.usesContent { objects = operation.paths.filter(\.components.isEmpty).map(\.base) }
        }
        return objects.flatMap { volume.writers[$0] ?? [] }.filter { files[$0]?.unflushed.isEmpty == false }
    }

    /// The result of a change that need not or must not be sent; nil for any other.
    fileprivate mutating func localResult(of operation: FileOperation) throws(FileFailure) -> FileValue? {
        guard let handle = operation.handle else {
            if let failure = volume.lostView ?? volume.loss { throw failure }
            return nil
        }
        guard let file = files[handle] else {
            throw FileFailure(.badHandle, operation: operation.name, object: operation.object, cause: "the file is not open")
        }
        if let failure = file.failure {
            guard case .close = operation else { throw failure }
            forget(handle)
            return .done
        }
        if let refusal = file.refusal, operation.storesWrites { throw refusal }
        if case .flush = operation, file.unflushed.isEmpty { return .done }
        return nil
    }

    /// Journals what the node has done, and returns the result with the client's handles.
    fileprivate mutating func record(
        _ operation: FileOperation, _ payload: ByteBuffer?, _ result: Result<FileReply, FileFailure>, at time: WallTime
    ) -> Result<FileReply, FileFailure> {
        var entry = SessionJournal.Entry(operation: operation, time: time)
        var result = result
        var touched = operation.paths.filter(\.components.isEmpty).map(\.base)
        switch (operation, try? result.get()) {
        case (.write(let handle, let offset), _?):
            files[handle]?.unflushed.append(KeptWrite(offset: offset, bytes: payload ?? ByteBuffer()))
            files[handle]?.unflushedBytes += payload?.readableBytes ?? 0
            (volume.hasStaged, volume.isPristine, volume.plainVersion) = (true, false, nil)
            return result
        case (.write, nil):
            if case .failure(let failure) = result { wasRefused(operation, failure) }
            return result
        case (.flush(let handle), let reply), (.sync(let handle), let reply):
            // A store that fails drops its writes.
            entry.content = takeUnflushed(handle, .max)
            if case .failure(let failure) = result { wasRefused(operation, failure) }
            guard reply != nil else { return result }
        case (.close(let handle, let abandon), let reply):
            let writes = takeUnflushed(handle, .max)
            forget(handle)
            if reply == nil || abandon { entry.operation = .close(handle: handle, abandon: true) } else { entry.content = writes }
            // Without a sequence number, the first attempt may have closed it.
            if case .failure(let failure) = result, failure.code == .badHandle { result = .success(SessionEndpoint.reply(.done)) }
        case (.remove, nil):
            guard case .failure(let failure) = result, failure.code == .tooLarge else { return result }
            entry.isPartial = true
        case (_, nil): return result
        case (.batch(var batch), var reply?):
            guard case .batch(var outcome) = reply.outcome.value else { return result }
            batch.changes.removeLast(max(0, batch.changes.count - Int(outcome.applied)))
            var left: [InodeID] = []
            for change in batch.changes {
                if case .make(_, let object, let inode, true) = change.action, object.form == .file { left.append(inode) }
                if case .fill(let inode, _) = change.action { touched.append(inode) }
            }
            outcome.handles = zip(outcome.handles, left).map { open($0, of: $1, writes: true) }
            reply.outcome.value = .batch(outcome)
            result = .success(reply)
            guard !batch.changes.isEmpty else { return result }
            let bytes = payload.flatMap { $0.getSlice(at: $0.readerIndex, length: batch.length) } ?? ByteBuffer()
            (entry.operation, entry.content, entry.opened) = (.batch(batch), [KeptWrite(offset: 0, bytes: bytes)], outcome.handles)
        case (_, var reply?):
            if case .attributes(let attributes) = reply.outcome.value { entry.object = attributes.inode }
            guard case .opened(let real, let attributes) = reply.outcome.value else { break }
            let handle = open(real, of: attributes.inode, writes: true)
            (entry.opened, entry.object, reply.outcome.value) = ([handle], attributes.inode, .opened(handle, attributes))
            result = .success(reply)
        }
        volume.journal.append(entry, touching: touched)
        volume.isPristine = volume.isPristine && operation.leavesContent
        (volume.hasStaged, volume.plainVersion) = (!volume.isPristine, nil)
        return result
    }
}

extension FileOperation {
    /// Whether it brings no name, attribute or byte of its own.
    fileprivate var leavesContent: Bool {
        switch self {
        case .open, .flush, .sync, .close, .mount(.dropOrphan): true
        case .batch(let batch):
            batch.changes.allSatisfy { if case .operation(let change) = $0.action { change.leavesContent } else { false } }
        default: false
        }
    }

    fileprivate var readsNames: Bool {
        if case .list = self { true } else { paths.contains { !$0.components.isEmpty } }
    }
}
