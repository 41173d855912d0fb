import Catalog
import FileAPI
import FileServer
import Membership
import Namespace
import Primitives

// `batch` and `readFiles` in a volume session. Both take the inode numbers that the client was shown, and translate them path by path,
// so that one retired number does not fail the whole request.

extension NodeState {
    /// Stores the content, then stages all changes in one event, so that no commit or reload can fall between two of them.
    mutating func volumeBatch(
        _ batch: ChangeBatch, _ session: SessionContext, payload: Payload?, _ progress: inout RequestProgress, into effects: inout [Effect]
    ) throws(Interrupt) -> FileValue {
        if let result = sessions.with(session.id, { $0.batches.result(of: batch.id) }) ?? nil { return .batch(result) }
        let limit: Int
        if let known = progress.session.batchInlineLimit {
            limit = known
        } else {
            if let failure = batch.refusal(ofPayload: Int(payload?.length ?? 0)) { throw .failure(failure) }
            let files = batch.changes.count { $0.action.length > 0 }
            let inodes = sessions.update(session.id) { client -> UInt64 in
                client.batches.begin(batch.id, files: files)
                return (client.volume?.staged.statistics.inodes ?? 0) + UInt64(client.batches.filesInFlight)
            }
            limit = Int(inlineLimit(ofVolumeWith: inodes ?? 0))
            progress.session.batchInlineLimit = limit
        }
        let content = try storeContent(of: batch.changes, payload, inlineLimit: limit, isAcknowledged: session.mark != nil, &progress)
        guard updateVolume(session.id, { $0.isChangingVersion }) != true else { try requests.wait(for: .version(session.id)) }
        try awaitWrites(before: .batch(batch), session, &progress)
        refreshQuota(of: session)
        let openFiles = updateVolume(session.id) { $0.handles.count } ?? 0
        var run = BatchRun(content: content, context: commandContext(session), handlesLeft: settings.handleLimit - openFiles)
        _ = updateVolume(session.id) { run.apply(batch.changes, to: &$0) }
        placeEarly(run.chunks, session, into: &effects)
        var result = run.result
        result.handles = run.opened.map { _ in identifiers.makeHandle() }
        result.hasRoom = hasRoom(session)
        _ = sessions.update(session.id) { client in
            client.volume?.updateHandles(after: run, opening: result.handles)
            client.batches.record(result, of: batch.id)
        }
        return .batch(result)
    }

    /// Called when a request has ended, however it ended.
    mutating func releaseBatch(_ operation: FileOperation, _ session: SessionID, _ progress: RequestProgress) {
        guard progress.session.batchInlineLimit != nil, case .batch(let batch) = operation else { return }
        _ = sessions.update(session) { $0.batches.end(batch.id) }
    }

    mutating func volumeReadFiles(_ paths: [FilePath], _ session: SessionContext, _ progress: inout RequestProgress) throws(Interrupt)
        -> FileValue
    {
        // The layout is made once: the tree may change while the chunks are read.
        if progress.session.packedRead == nil {
            try awaitWrites(before: .readFiles(paths), session, &progress)
            progress.session.packedRead = updateVolume(session.id) { volume in
                let current = paths.map { path -> FilePath? in
                    guard volume.use(path.base) else { return nil }
                    return FilePath(base: volume.numbers?.now(path.base) ?? path.base, components: path.components)
                }
                let limit = volume.numbers == nil ? ChangeBatch.fileLimit : ChangeBatch.mountFileLimit
                return PackedRead(current, in: volume.view, fileLimit: limit)
            }
        }
        guard let read = progress.session.packedRead else { throw .failure(unexpected(.readFiles(paths))) }
        if read.length > 0 {
            progress.attachment = try readBytes(
                read.extents, under: read.under, offset: 0, length: read.length, of: session.group, number: 0, &progress)
        }
        return .slices(read.slices)
    }

    /// Inline content saves a commit a round trip, but every replica keeps it in memory. So a large volume inlines only what is smaller
    /// than a reference to a chunk.
    func inlineLimit(ofVolumeWith inodes: UInt64) -> UInt32 { inodes < 4_096 ? settings.inlineLimit : min(settings.inlineLimit, 32) }

    /// `SessionStatus.hasRoom`.
    func hasRoom(_ session: SessionContext) -> Bool {
        let (bytesNeeded, filesNeeded, diskNeeded): (UInt64, UInt64, UInt64) = (256 << 20, 50_000, 1 << 30)
        // A mount relies on stable inode numbers to send its queue to another node after a failover.
        guard supports(.incrementalCommits), !session.options.readOnly, session.options.version == nil,
            let used = sessions.with(session.id, { $0.volume?.staged.statistics }) ?? nil,
            let quota = groups.with(session.group, { $0.machine.files?.namespace.settings }) ?? nil
        else { return false }
        if let disk = swim.member(settings.id)?.facts, disk.capacityBytes > 0, disk.freeBytes < diskNeeded { return false }
        guard filesLeft() >= filesNeeded else { return false }
        let unseen = unseenUsage(of: session)
        return used.allocated + unseen.bytes + bytesNeeded <= quota.maximumBytes ?? .max
            && used.inodes + unseen.inodes + filesNeeded <= quota.maximumInodes ?? .max
    }
}

extension VolumeSession {
    /// Opens the files that a batch left open.
    fileprivate mutating func updateHandles(after run: BatchRun, opening ids: [HandleID]) {
        for (id, file) in zip(ids, run.opened) {
            var handle = VolumeHandle(id: id, path: file.path, mode: .write, inode: file.inode, size: 0)
            handle.shown = numbers?.first(file.inode)
            handles[id] = handle
        }
    }
}
