import FileAPI
import FileServer
import Primitives

// Writing open files of a network file system: windows in flight, write-behind, COMMIT.
extension RemoteFileClient {
    /// Acknowledges a write. The first one is held back for the COMMIT. Later ones are sent in the background while the window has space.
    mutating func write(
        _ id: HandleID, _ offset: UInt64, _ payload: Payload?, _ session: SessionContext, _ operation: FileOperation,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        let handle = try openHandle(id, session, operation)
        guard handle.isWritable else { throw .refusal(.badHandle, operation, "it is open read-only") }
        guard !handle.isClosing else { throw .refusal(.badHandle, operation, "it is being closed") }
        if let failure = handle.failure { throw .failure(failure.about(operation)) }
        guard let payload, payload.length > 0 else { return .written(length: 0) }
        try awaitChange(of: handle.inode, session, &node)
        try awaitWrites(to: handle.inode, except: id, session, &node)
        let hasRoom = handle.hasRoom(for: payload, session.options, writeWindows)
        guard !handle.isFlushing, !handle.isCommitQueued, hasRoom else { try node.requests.wait(for: .handle(id)) }
        let position = offset == .max ? handle.size : offset
        let overwrites = position < handle.size
        dropReads(session.id, handle.inode, &node)
        updateHandle(session.id, id) { $0.size = max($0.size, position + UInt64(payload.length)) }
        if handle.held == nil, handle.writes == 0, handle.writesInFlight == 0 {
            updateHandle(session.id, id) { $0.held = (position, payload.buffer, payload.length, overwrites) }
            return .written(length: payload.length)
        }
        if let held = handle.held {
            updateHandle(session.id, id) { $0.held = nil }
            let earlier = Payload(buffer: held.payload, length: held.length)
            sendBehind(session, id, held.offset, earlier, overwrites: held.overwrites, &node)
        }
        sendBehind(session, id, position, payload, overwrites: overwrites, &node)
        return .written(length: payload.length)
    }

    private mutating func sendBehind(
        _ session: SessionContext, _ handle: HandleID, _ offset: UInt64, _ payload: Payload, overwrites: Bool, _ node: inout NodeServices
    ) {
        updateHandle(session.id, handle) {
            $0.underWay.append(WriteUnderWay(payload: payload.buffer, range: offset..<offset + UInt64(payload.length)))
            $0.writes += 1
        }
        writeWindows.keep(payload.buffer)
        let task = RemoteFileWork.flush(session.id, handle, offset: offset, overwrites: overwrites, payload)
        if let refusal = node.startTask(.remoteFiles(task), within: .seconds(120)) {
            finish(task, refusal, RequestProgress(), &node)
        }
    }

    /// Sends one write of the write-behind window as a compound, once it has a slot.
    mutating func performFlush(
        _ session: SessionID, _ handle: HandleID, offset: UInt64, overwrites: Bool, _ payload: Payload, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard let client = node.sessions[session]?.context else { return }
        let place = Step(.write)
        if !progress.hasBegun(place) {
            let open = clients[session]?.handles[handle]
            let limit = open?.writeLimit(for: payload.buffer) ?? NFSWindows.writesInFlight
            guard open?.maySend(payload.buffer) ?? true,
                client.options.isSmallWrite(UInt64(payload.length)) || writeWindows.beginWrite(handle, limit: limit)
            else { try node.requests.wait(for: .handle(handle)) }
            progress.remote.sentAt = node.now
        }
        let key = StageKey(session: session, handle: handle)
        let write = FileRequest.write(key, offset: offset, length: payload.length, overwrites: overwrites)
        let answer = try compound(place, [write], client, payload: payload, &node, &progress)
        if case .failed(let failure)? = answer.results.last { throw .failure(failure) }
    }

    mutating func finishFlush(
        _ session: SessionID, _ handle: HandleID, _ payload: Payload, _ failure: FileFailure?, _ progress: RequestProgress,
        _ node: inout NodeServices
    ) {
        let isSmall = node.sessions[session]?.context.options.isSmallWrite(UInt64(payload.length)) ?? false
        writeWindows.endWrite(handle, payload.buffer, hadSlot: !isSmall, into: &node.effects)
        let adapts = node.sessions[session]?.context.options.asksOnce == true && !isSmall && failure == nil
        let took = progress.remote.sentAt.map { node.now - $0 }
        updateHandle(session, handle) {
            if adapts, let took { $0.window.didWrite(in: took) }
            $0.underWay.removeAll { $0.payload == payload.buffer }
            $0.behind = $0.behind + progress.cost
            if let failure, $0.failure == nil { $0.failure = failure }
        }
        node.requests.signal(.handle(handle), after: progress.account, now: node.now)
    }

    mutating func sync(
        _ id: HandleID, _ session: SessionContext, _ operation: FileOperation, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        let handle = try openHandle(id, session, operation)
        guard !handle.replaces else { throw .unpublished(operation) }
        // As fsync(2), a sync covers the writes of every handle.
        if case .sync = operation { try awaitWrites(to: handle.inode, except: id, session, &node) }
        guard let attributes = try flush(handle, session, operation, &node, &progress) else { return .done }
        return .attributes(attributes)
    }

    mutating func close(
        _ id: HandleID, abandon: Bool, _ session: SessionContext, _ operation: FileOperation, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        let handle = try openHandle(id, session, operation)
        if abandon {
            let key = StageKey(session: session.id, handle: id)
            // A write in flight would recreate the stage after it is dropped.
            guard handle.writesInFlight == 0, !handle.isFlushing, !handle.isCommitQueued else { try node.requests.wait(for: .handle(id)) }
            updateHandle(session.id, id) {
                $0.isClosing = true
                $0.failure = FileFailure(.badHandle, operation: operation.name, object: operation.object, cause: "it is being closed")
            }
            if handle.writes > 0 { _ = try compound(.dropStage, [.dropStage(key)], session, &node, &progress) }
            removeHandle(session.id, id, &node)
            return .done
        }
        var attributes: FileAttributes?
        do throws(Interrupt) {
            if let failure = handle.failure { throw Interrupt.failure(failure.about(operation)) }
            if handle.isWritable { attributes = try flush(handle, session, operation, &node, &progress) }
            if waitsForClose(handle, session.options) {
                updateHandle(session.id, id) { $0.isClosing = true }
                _ = try compound(.closeFile, [.close(handle.inode)], session, &node, &progress)
            }
        } catch .failure(let failure) {
            removeHandle(session.id, id, &node)
            throw .failure(failure)
        }
        removeHandle(session.id, id, &node)
        if let attributes { return .attributes(attributes) }
        return .done
    }

    /// Whether a separate CLOSE is sent. Linux's client waits for its reply in every open mode (`nfs_file_clear_open_context` calls
    /// `nfs4_close_sync`), but sends none for a file opened under a delegation. The leader keeps no open state, so the NFS server omits the
    /// CLOSE, and so does a reader whose round trips are not being measured.
    private func waitsForClose(_ handle: NFSHandle, _ options: SessionOptions) -> Bool {
        handle.isWritable ? !handle.replaces && !options.asksOnce : options.waitsForCloses && !handle.wasKnown
    }

    private mutating func removeHandle(_ session: SessionID, _ handle: HandleID, _ node: inout NodeServices) {
        let removed = clients.update(session) { $0.remove(handle) } ?? nil
        if let held = removed?.held { node.emit(.dropBuffer(held.payload)) }
        if let removed { forgetLock(LockRange(start: 0, length: .max), of: handle, on: removed.inode, session, node) }
        writeWindows.close(handle)
        node.requests.signal(.handle(handle), now: node.now)
    }

    /// Releases what an operation has held, whatever its outcome. A close that has failed still closes the file.
    mutating func finish(
        _ session: SessionID, _ operation: FileOperation, _ progress: RequestProgress, failed: Bool, _ node: inout NodeServices
    ) {
        releaseRead(progress, &node)
        endChange(session, progress, &node)
        if let handle = progress.remote.reading {
            updateHandle(session, handle) { $0.readsInFlight -= 1 }
            node.requests.signal(.handle(handle), after: progress.account, now: node.now)
        }
        if let handle = progress.remote.committing {
            if let inode = clients[session]?.handles[handle]?.inode { dropReads(session, inode, &node) }
            updateHandle(session, handle) {
                $0.isFlushing = false
                // Whether the server has published the stage is not known; one held write can be sent again.
                guard $0.held == nil, $0.failure == nil else { return }
                $0.failure = FileFailure(
                    .ioError, operation: operation.name, object: operation.object, cause: "an earlier commit of the file got no reply",
                    hint: "reopen the file and write it again")
            }
            node.requests.signal(.handle(handle), after: progress.account, now: node.now)
        }
        if failed, case .close(let handle, _) = operation, clients.contains(session) { removeHandle(session, handle, &node) }
    }

    /// Waits for the writes in flight, then COMMITs (or publishes) the stage; a single held write
    /// goes in the same compound.
    mutating func flush(
        _ handle: NFSHandle, _ session: SessionContext, _ operation: FileOperation, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileAttributes? {
        if let committed = progress.remote.committed { return committed }
        let place = Step.commitFile
        let key = StageKey(session: session.id, handle: handle.id)
        if !progress.hasBegun(place) {
            guard !handle.isFlushing, handle.writesInFlight == 0 else { try node.requests.wait(for: .handle(handle.id)) }
            if let failure = handle.failure { throw .failure(failure.about(operation)) }
            if handle.held == nil, handle.writes == 0, !handle.replaces { return nil }
            updateHandle(session.id, handle.id) { $0.isFlushing = true }
            progress.remote.beginCommit(handle.id)
        }
        var requests: [FileRequest] = []
        var payload: Payload?
        if let held = handle.held {
            payload = Payload(buffer: held.payload, length: held.length)
            requests.append(.write(key, offset: held.offset, length: held.length, overwrites: held.overwrites))
        }
        let writes = handle.writes + (handle.held == nil ? 0 : 1)
        if case .replace(let mode, let refuseExisting) = handle.mode {
            requests.append(
                .replace(directory: .root, path: handle.path, mode: mode, refuseExisting: refuseExisting, stage: key, writes: writes))
        } else {
            requests.append(.commit(handle.inode, stage: key, writes: writes))
        }
        let answer = try compoundOrFail(place, requests, session, operation, payload: payload, change: true, &node, &progress)
        guard case .attributes(let attributes)? = answer.results.last else { throw .unexpected(operation) }
        if let held = handle.held { node.deferred.drop(held.payload) }
        progress.cost = progress.cost + handle.behind.perWindow(of: handle.window.size)
        progress.remote.endCommit(attributes)
        updateHandle(session.id, handle.id) {
            $0.isFlushing = false
            $0.behind = OperationCost()
            $0.held = nil
            $0.writes = 0
            $0.inode = attributes.inode
            $0.size = attributes.size
            $0.change = attributes.changeID
        }
        if !handle.replaces { noteSize(of: handle.inode, session.id) { _ in attributes.size } }
        confirmReads(session.id, attributes, &node)
        updateCaches(session.id, node) { caches, now in
            if handle.replaces { caches.forget(handle.inode) }
            caches.learn(attributes, now: now)
        }
        node.requests.signal(.handle(handle.id), after: progress.account, now: node.now)
        return attributes
    }
}

extension SessionOptions {
    /// Whether a write of this length goes through the window for small writes.
    fileprivate func isSmallWrite(_ length: UInt64) -> Bool { asksOnce && length <= UInt64(NFSWindows.smallWrite) }
}

extension NFSHandle {
    /// Small and large writes are counted apart, so that neither kind can keep the other waiting.
    fileprivate func hasRoom(for payload: Payload, _ options: SessionOptions, _ windows: WriteWindows) -> Bool {
        let isSmall = options.isSmallWrite(UInt64(payload.length))
        let count = underWay.count { options.isSmallWrite($0.range.upperBound - $0.range.lowerBound) == isSmall }
        guard !isSmall else { return count < windows.smallWriteWindow }
        return count < NFSWindows.dirtyLimit + (windows.allowsWideWindows ? window.size - NFSWindows.writesInFlight : 0)
    }
}

extension OperationCost {
    /// The cost of pipelined writes, whose round trips overlap within the window.
    fileprivate func perWindow(of size: Int) -> OperationCost {
        var cost = self
        let window = UInt32(size)
        cost.wideAreaRoundTrips = (wideAreaRoundTrips + window - 1) / window
        return cost
    }
}
