import FileAPI
import FileServer
import Namespace
import Primitives

// `batch` and `readFiles` in a volume session. Both take the inode numbers that the client was shown, and translate them path by path,
// so that one retired number does not fail the whole request.
extension VolumeSessions {
    /// Stores the content, then stages all changes in one event, so that no commit or reload can fall between two of them. A batch that is
    /// stored while a commit runs waits for that commit. The chunks that the applied changes use are pushed as one placement.
    mutating func applyBatch(
        _ batch: ChangeBatch, _ session: SessionContext, payload: Payload?, _ node: inout NodeServices, _ mover: inout ContentMover,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        if let result = clients.with(session.id, { $0.batches.result(of: batch.id) }) ?? nil { return .batch(result) }
        let limit: Int
        if let known = progress.session.batchInlineLimit {
            limit = known
        } else {
            if let failure = batch.refusal(ofPayload: Int(payload?.length ?? 0)) { throw .failure(failure) }
            let files = batch.changes.count { $0.action.length > 0 }
            let inodes = clients.update(session.id) { client -> UInt64 in
                client.batches.begin(batch.id, files: files)
                return client.volume.staged.statistics.inodes + UInt64(client.batches.filesInFlight)
            }
            limit = Int(inlineLimit(ofVolumeWith: inodes ?? 0, node))
            progress.session.batchInlineLimit = limit
        }
        let content = try mover.storeContent(
            of: batch.changes, payload, inlineLimit: limit, isAcknowledged: session.mark != nil, &node, &progress)
        try prefetch(batch.changes.flatMap(\.action.paths), session, &node, &progress)
        guard update(session.id, { $0.isChangingVersion }) != true else { try node.requests.wait(for: .version(session.id)) }
        try awaitWrites(before: .batch(batch), session, &node, &progress)
        refreshQuota(of: session, node)
        let openFiles = update(session.id) { $0.handles.count } ?? 0
        var run = BatchRun(content: content, context: node.commandContext(session), handlesLeft: node.settings.handleLimit - openFiles)
        _ = update(session.id) { run.apply(batch.changes, to: &$0) }
        placeEarly(run.chunks, session, &node, &mover)
        var result = run.result
        result.handles = run.opened.map { _ in node.identifiers.makeHandle() }
        result.hasRoom = hasRoom(session, node)
        _ = clients.update(session.id) { client in
            client.volume.updateHandles(after: run, opening: result.handles)
            client.batches.record(result, of: batch.id)
        }
        return .batch(result)
    }

    mutating func readFiles(
        _ paths: [FilePath], _ session: SessionContext, _ node: inout NodeServices, _ mover: inout ContentMover,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        // The layout is made once: the tree may change while the chunks are read.
        if progress.session.packedRead == nil {
            try prefetch(paths, session, &node, &progress)
            try awaitWrites(before: .readFiles(paths), session, &node, &progress)
            progress.session.packedRead = update(session.id) { PackedRead($0.current(paths), in: $0.view, fileLimit: $0.smallFileLimit) }
        }
        guard let read = progress.session.packedRead else { throw .unexpected(.readFiles(paths)) }
        if read.length > 0 {
            progress.attachment = try mover.readBytes(
                read.extents, under: read.under, offset: 0, length: read.length, of: session.group, number: 0, &node, &progress)
        }
        return .slices(read.slices)
    }

    /// Reads the cold leaves of paths that have the client's inode numbers.
    func prefetch(
        _ paths: @autoclosure () -> [FilePath], _ session: SessionContext, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard node.memory.hasColdLeaves, let volume = clients[session.id]?.volume else { return }
        let current = paths().map { FilePath(base: volume.numbers?.now($0.base) ?? $0.base, components: $0.components) }
        try node.prefetch(files: current.count, of: volume.view, &progress) { $0.readLeaves(of: current) }
    }
}

extension VolumeSession {
    /// The largest file that is read without a handle.
    var smallFileLimit: Int { numbers == nil ? ChangeBatch.fileLimit : ChangeBatch.mountFileLimit }

    /// The paths with the tree's inode numbers; nil for a path whose number is retired.
    mutating func current(_ paths: [FilePath]) -> [FilePath?] {
        paths.map { path in use(path.base) ? FilePath(base: numbers?.now(path.base) ?? path.base, components: path.components) : nil }
    }

    /// Opens the files that a batch left open.
    fileprivate mutating func updateHandles(after run: BatchRun, opening ids: [HandleID]) {
        for (id, file) in zip(ids, run.opened) {
            var handle = VolumeHandle(id: id, path: file.path, mode: .write, inode: file.inode, size: 0)
            handle.shown = numbers?.first(file.inode)
            handles[id] = handle
        }
    }
}
