import FileAPI
import FileServer
import Primitives

// Reading open files: the read cache, readahead and the window of READs in flight. Evicted buffers go to `deferred`, so that they are
// dropped after the slices that the same event takes of them.
extension RemoteFileClient {
    mutating func read(
        _ id: HandleID, _ offset: UInt64, _ length: UInt32, _ session: SessionContext, _ operation: FileOperation,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        var handle = try openHandle(id, session, operation)
        guard length <= NFSWindows.transfer * 4 else { throw .refusal(.invalid, operation, "the read size exceeds the 4 MiB limit") }
        guard !handle.replaces else { throw .unpublished(operation) }
        if let slice = progress.remote.slice { return try sliced(slice, id, offset, session, &node, &progress) }
        let place = Step(.call)
        let isRead = progress.hasBegun(place)
        if !isRead {
            // A handle must read its own uncommitted writes.
            if handle.isFlushing || handle.writes > 0 || handle.held != nil || handle.writesInFlight > 0 {
                _ = try flush(handle, session, operation, &node, &progress)
                handle = try openHandle(id, session, operation)
            }
            try awaitWrites(to: handle.inode, except: id, session, &node)
            try awaitChange(of: handle.inode, session, &node)
            let file = NFSReadCache.File(session.id, handle.inode)
            if let hit = readCache.find(file, offset: offset, length: length, now: node.now, lifetime: session.options.attributeCache) {
                return try sliced(hit, id, offset, session, &node, &progress)
            }
            let window = session.options.asksOnce ? NFSWindows.readsAskedAtOnce : NFSWindows.readsInFlight
            guard handle.readsInFlight < window else { try node.requests.wait(for: .handle(id)) }
            updateHandle(session.id, id) { $0.readsInFlight += 1 }
            progress.remote.beginRead(id, ticket: readCache.begin(file, change: handle.change))
        }
        let asked = isRead ? length : withReadahead(id, offset, length, session)
        let answer = try compound(place, [.read(handle.inode, offset: offset, length: asked)], session, &node, &progress)
        if case .failed(let failure)? = answer.results.last { throw .failure(failure.about(operation)) }
        guard case .data(let count, let end)? = answer.results.last else { throw .unexpected(operation) }
        return try fetched(answer.data, count, endOfFile: end, id, offset, length, session, &node, &progress)
    }

    /// The length of a READ. A sequential read, or one at offset 0, gets a full transfer, up to the file's known size.
    private func withReadahead(_ id: HandleID, _ offset: UInt64, _ length: UInt32, _ session: SessionContext) -> UInt32 {
        guard let handle = clients[session.id]?.handles[id], session.options.attributeCache > .zero,
            length < NFSWindows.transfer, offset == 0 || offset == handle.nextRead, offset < handle.size
        else { return length }
        return max(length, UInt32(min(UInt64(NFSWindows.transfer), handle.size - offset)))
    }

    /// Handles the reply to a READ: caches its bytes, and gives the caller its own slice.
    private mutating func fetched(
        _ data: Payload?, _ count: UInt32, endOfFile: Bool, _ id: HandleID, _ offset: UInt64, _ length: UInt32, _ session: SessionContext,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        progress.remote.consumeData()
        let given = min(length, count)
        let isKept: Bool
        // An answer without a buffer has no bytes, wherever the file ends.
        if let ticket = progress.remote.cacheTicket, session.options.attributeCache > .zero, (data?.length ?? 0) == count,
            length > 0 || count > 0
        {
            let now = node.now
            isKept = node.deferred.dropEvicted {
                readCache.keep(
                    ticket, offset: offset, length: count, buffer: count > 0 ? data?.buffer : nil, endsFile: endOfFile, now: now,
                    dropped: &$0)
            }
            if isKept, count == 0, let data { node.deferred.drop(data.buffer) }
        } else {
            isKept = false
        }
        if !isKept, given == count {
            updateHandle(session.id, id) { $0.nextRead = offset + UInt64(given) }
            progress.attachment = data
            return .data(length: count, endOfFile: endOfFile)
        }
        if !isKept, let data { node.deferred.drop(data.buffer) }
        let hit = NFSReadCache.Hit(
            buffer: given > 0 ? data?.buffer : nil, offset: 0, length: given, endOfFile: endOfFile && given == count)
        return try sliced(hit, id, offset, session, &node, &progress)
    }

    /// Makes a separate buffer of a part of a cached one, so that either can be dropped.
    private mutating func sliced(
        _ hit: NFSReadCache.Hit, _ id: HandleID, _ offset: UInt64, _ session: SessionContext, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        progress.remote.beginSlice(hit)
        if let buffer = hit.buffer, hit.length > 0 {
            let value = try node.step(Step(.buffer), &progress) { node, token in
                node.deferred.append(.sliceBuffer(buffer, offset: hit.offset, length: hit.length, token))
            }
            guard case .bytes(let payload) = value else { preconditionFailure("a slice ended as \(value)") }
            progress.attachment = payload
        }
        updateHandle(session.id, id) { $0.nextRead = offset + UInt64(hit.length) }
        return .data(length: hit.length, endOfFile: hit.endOfFile)
    }

    /// Call when a read ends, whatever its outcome. Drops the buffers that it received and did not pass on.
    mutating func releaseRead(_ progress: RequestProgress, _ node: inout NodeServices) {
        if let ticket = progress.remote.cacheTicket { readCache.end(ticket) }
        if progress.remote.reading != nil, !progress.remote.hasConsumedData, case .results(_, let data?)? = progress.result(of: Step(.call))
        {
            node.emit(.dropBuffer(data.buffer))
        }
        if progress.remote.slice != nil, progress.attachment == nil, case .bytes(let payload)? = progress.result(of: Step(.buffer)) {
            node.emit(.dropBuffer(payload.buffer))
        }
    }

    /// Revalidates or invalidates a file's cached data with attributes from the leader.
    mutating func confirmReads(_ session: SessionID, _ attributes: FileAttributes, _ node: inout NodeServices) {
        guard attributes.type == .file else { return }
        let now = node.now
        node.deferred.dropEvicted {
            readCache.confirm(NFSReadCache.File(session, attributes.inode), change: attributes.changeID, now: now, dropped: &$0)
        }
    }

    /// Invalidates a file's cached data when the session writes, locks or removes the file.
    mutating func dropReads(_ session: SessionID, _ inode: InodeID, _ node: inout NodeServices) {
        node.deferred.dropEvicted { readCache.drop(NFSReadCache.File(session, inode), dropped: &$0) }
    }

    /// The size of the read cache.
    var keptReads: (ranges: Int, buffers: Int, bytes: UInt64) {
        (readCache.count, readCache.buffers, readCache.bytes)
    }
}
