import FileAPI
import FileServer
import Namespace
import Primitives

// Open files of a volume session: everything is local, content included where this region has it.

extension NodeState {
    func volumeHandle(_ id: HandleID, _ session: SessionContext, _ operation: FileOperation) throws(Interrupt) -> VolumeHandle {
        guard let handle = sessions[session.id]?.volume?.handles[id] else {
            throw .failure(
                FileFailure(.badHandle, operation: operation.name, object: operation.object, cause: "it is not open in this session"))
        }
        return handle
    }

    /// Which file `HandleID.longestOpen` stands for is settled before the operation begins: it may wait while others are closed.
    func named(_ operation: FileOperation, in session: SessionID) -> FileOperation {
        guard case .close(HandleID.longestOpen, let abandon) = operation, let oldest = sessions[session]?.volume?.handles.first?.key else {
            return operation
        }
        return .close(handle: oldest, abandon: abandon)
    }

    mutating func updateVolume<Result>(_ id: SessionID, _ body: (inout VolumeSession) -> Result) -> Result? {
        sessions.update(id) { session -> Result? in
            guard session.volume != nil else { return nil }
            return body(&session.volume!)
        } ?? nil
    }

    /// Reads from the session's staged tree, with failures told of the operation.
    func staged<Result>(
        _ session: SessionContext, _ operation: FileOperation, _ body: (NamespaceTree) throws(FileFailure) -> Result
    ) throws(Interrupt) -> Result {
        guard let volume = sessions[session.id]?.volume else {
            throw .failure(FileFailure(.stale, operation: operation.name, object: operation.object, cause: "the session has ended"))
        }
        do { return try body(session.view ?? volume.view) } catch { throw .failure(error.about(operation)) }
    }

    /// Whose change it is, and when.
    func commandContext(_ session: SessionContext, as owner: Credentials? = nil) -> CommandContext {
        let time = session.mark?.time ?? civil
        if let asker = session.asker { return CommandContext(time: time, credentials: asker, enforcePermissions: true) }
        return CommandContext(time: time, credentials: owner ?? Credentials(user: session.options.userID, group: session.options.groupID))
    }

    /// Applies one change to the session's staged tree.
    @discardableResult
    mutating func stage(
        _ change: NamespaceOperation, as owner: Credentials? = nil, _ session: SessionContext, _ operation: FileOperation
    ) throws(Interrupt) -> FilesResult {
        let context = commandContext(session, as: owner)
        let result = updateVolume(session.id) { volume -> FilesResult in
            do throws(FileFailure) { return try volume.stage(change, context: context) } catch { return .failed(error) }
        }
        guard let result else {
            throw .failure(FileFailure(.stale, operation: operation.name, object: operation.object, cause: "the session has ended"))
        }
        if case .failed(let failure) = result { throw .failure(failure.about(operation)) }
        return result
    }

    mutating func volumeOpen(_ path: FilePath, _ mode: OpenMode, _ session: SessionContext, _ operation: FileOperation) throws(Interrupt)
        -> FileValue
    {
        try refuseIfFull(session, operation)
        let before = mode == .read ? nil : sessions[session.id]?.volume?.staged.tree
        var inode: InodeID?
        var attributes: FileAttributes?
        switch mode {
        case .read, .write:
            let found = try staged(session, operation) { (tree) throws(FileFailure) in try tree.walk(path, followLast: true) }
            inode = found.inode
            attributes = found
        case .create(let bits, let exclusive, let truncate):
            let made = try volumeCreate(path, mode: bits, exclusive: exclusive, truncate: truncate, session, operation)
            inode = made.inode
            attributes = made
        case .replace(_, let refuseExisting):
            let existing = try? staged(session, operation) { (tree) throws(FileFailure) in try tree.walk(path, followLast: false) }
            if existing != nil, refuseExisting {
                throw .failure(
                    FileFailure(
                        .exists, operation: operation.name, object: operation.object, cause: "it exists",
                        hint: "use `--force` to replace it")
                )
            }
            if existing?.type == .directory {
                throw .failure(FileFailure(.isDirectory, operation: operation.name, object: operation.object, cause: "it is a directory"))
            }
        }
        if attributes?.type == .directory {
            throw .failure(FileFailure(.isDirectory, operation: operation.name, object: operation.object, cause: "it is a directory"))
        }
        return openedVolume(path, mode, inode, attributes, before: before, session)
    }

    /// A new open file of the session.
    func refuseIfFull(_ session: SessionContext, _ operation: FileOperation) throws(Interrupt) {
        guard let count = sessions[session.id]?.volume?.handles.count, count < settings.handleLimit else {
            throw .failure(
                FileFailure(
                    .overloaded, operation: operation.name, object: operation.object, cause: "too many open files",
                    hint: "close some and try again"))
        }
    }

    /// `before` is the session's tree before the open changed the file; nil for a new file.
    private mutating func openedVolume(
        _ path: FilePath, _ mode: OpenMode, _ inode: InodeID?, _ attributes: FileAttributes?, before: NamespaceTree?,
        _ session: SessionContext
    ) -> FileValue {
        let id = identifiers.makeHandle()
        var handle = VolumeHandle(id: id, path: path, mode: mode, inode: inode, size: attributes?.size ?? 0)
        _ = updateVolume(session.id) { volume in
            if let inode { handle.shown = volume.numbers?.first(inode) }
            volume.add(handle, before: before ?? volume.base)
        }
        return .opened(id, attributes ?? emptyAttributes)
    }

    /// What `make` makes: with the owner that it names.
    mutating func volumeMake(_ path: FilePath, _ object: NewObject, _ session: SessionContext, _ operation: FileOperation) throws(Interrupt)
        -> FileValue
    {
        if object.form == .file { try refuseIfFull(session, operation) }
        let command = try staged(session, operation) { (tree) throws(FileFailure) in try tree.change(for: operation) }
        let result = try stage(command, as: Credentials(user: object.owner, group: object.group), session, operation)
        guard case .attributes(let attributes) = result else { throw .failure(unexpected(operation)) }
        guard object.form == .file else { return .attributes(attributes) }
        return openedVolume(path, .write, attributes.inode, attributes, before: nil, session)
    }

    private mutating func volumeCreate(
        _ path: FilePath, mode: UInt32, exclusive: Bool, truncate: Bool, _ session: SessionContext, _ operation: FileOperation
    ) throws(Interrupt) -> FileAttributes {
        do throws(Interrupt) {
            // O_CREAT follows a symlink at the end, O_EXCL none, wherever it leads (open(2)).
            let found = try staged(session, operation) { (tree) throws(FileFailure) in try tree.walk(path, followLast: !exclusive) }
            guard !exclusive else {
                throw Interrupt.failure(FileFailure(.exists, operation: operation.name, object: operation.object, cause: "it exists"))
            }
            guard truncate, found.type == .file else { return found }
            let result = try stage(.changing(found.inode, AttributeChanges(size: 0)), session, operation)
            guard case .attributes(let attributes) = result else { throw Interrupt.failure(unexpected(operation)) }
            return attributes
        } catch .failure(let failure) where failure.code == .notFound {
            guard let name = path.name else { throw .failure(failure) }
            // What such a link names is there, or this is refused.
            let link =
                exclusive ? nil : try? staged(session, operation) { (tree) throws(FileFailure) in try tree.walk(path, followLast: false) }
            guard link == nil else { throw .failure(failure) }
            let parent = try staged(session, operation) { (tree) throws(FileFailure) in try tree.walk(path.parent, followLast: true) }
            let result = try stage(.creating(name, in: parent.inode, mode: mode, exclusive: exclusive), session, operation)
            guard case .attributes(let attributes) = result else { throw .failure(unexpected(operation)) }
            return attributes
        }
    }

    mutating func volumeRead(
        _ id: HandleID, _ offset: UInt64, _ length: UInt32, _ session: SessionContext, _ operation: FileOperation,
        _ progress: inout RequestProgress, into effects: inout [Effect]
    ) throws(Interrupt) -> FileValue {
        let handle = try volumeHandle(id, session, operation)
        guard length <= 4 << 20 else {
            throw .failure(
                FileFailure(.invalid, operation: operation.name, object: operation.object, cause: "the read size exceeds the 4 MiB limit"))
        }
        guard !handle.replaces else { throw .failure(unpublished(operation)) }
        // The next flush reports it too.
        if handle.failures.count > handle.failures.reported, let failure = handle.failures.last { throw .failure(failure) }
        guard let inode = handle.inode else { return .data(length: 0, endOfFile: true) }
        if progress.session.readAheadOnce() {
            readAhead(id, inode, offset: offset, length: length, session, into: &effects)
        }
        let content: ReadContent
        if let pinned = handle.pinned {
            do throws(FileFailure) { content = try pinned.content(of: inode, offset: offset, length: length) } catch {
                throw .failure(error.about(operation))
            }
        } else {
            content = try staged(session, operation) { (tree) throws(FileFailure) in
                try tree.content(of: inode, offset: offset, length: length)
            }
        }
        if session.options.warms, case .extents(let extents, _, _, _) = content {
            try warmGateways(extents.map(\.chunk), of: session.group, &progress)
        }
        return try deliver(content, offset: offset, of: session.group, &progress, into: &effects)
    }

    /// Bytes of a file beside the answer, from inline content or from chunks.
    mutating func deliver(
        _ content: ReadContent, offset: UInt64, of group: GroupID, number: Int = 0, _ progress: inout RequestProgress,
        into effects: inout [Effect]
    ) throws(Interrupt) -> FileValue {
        switch content {
        case .nothing(let end): return .data(length: 0, endOfFile: end)
        case .inline(let bytes, let end):
            let value = try step(Step(.buffer, number), &progress) { node, token in node.deferred.append(.makeBuffer(bytes, token)) }
            guard case .bytes(let payload) = value else { preconditionFailure("a buffer ended as \(value)") }
            progress.attachment = payload
            return .data(length: payload.length, endOfFile: end)
        case .extents(let extents, let under, let length, let end):
            let payload = try readBytes(extents, under: under, offset: offset, length: length, of: group, number: number, &progress)
            progress.attachment = payload
            return .data(length: payload.length, endOfFile: end)
        }
    }

    mutating func volumeWrite(
        _ id: HandleID, _ offset: UInt64, _ payload: Payload?, _ session: SessionContext, _ operation: FileOperation,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        let handle = try volumeHandle(id, session, operation)
        guard handle.isWritable else {
            throw .failure(FileFailure(.badHandle, operation: operation.name, object: operation.object, cause: "it is open read-only"))
        }
        guard let payload, payload.length > 0 else { return .written(length: 0) }
        if !progress.hasBegun(Step(.write)) {
            // Without a stage the tree has all writes, and the truncations and writes of other handles too.
            let known = handle.stage == nil ? handle.inode.flatMap { sessions[session.id]?.volume?.staged.tree.inode($0)?.size } : nil
            let size = known ?? handle.size
            let position = offset == .max ? size : offset
            let overwrites = position < size
            let stage = handle.stage ?? identifiers.makeStage()
            _ = updateVolume(session.id) { volume in
                if !volume.dirty.contains(id) { volume.dirty.append(id) }
                _ = volume.handles.update(id) {
                    $0.stage = stage
                    $0.size = max(size, position + UInt64(payload.length))
                }
            }
            _ = try? step(Step(.write), &progress) { node, token in
                node.deferred.append(.stageWrite(stage, offset: position, payload.buffer, overwrites: overwrites, token))
            }
            throw .waiting
        }
        _ = try step(Step(.write), &progress) { _, _ in }
        return .written(length: payload.length)
    }

    mutating func placeEarly(_ chunks: [ChunkReference], _ session: SessionContext, into effects: inout [Effect]) {
        var seen: Set<ChunkID> = []
        let distinct = chunks.filter { seen.insert($0.id).inserted }
        guard let placement = place(distinct, of: session.group, into: &effects) else { return }
        _ = updateVolume(session.id) { $0.placements.append(placement) }
    }

    mutating func volumeClose(
        _ id: HandleID, abandon: Bool, _ session: SessionContext, _ operation: FileOperation, _ progress: inout RequestProgress,
        into effects: inout [Effect]
    ) throws(Interrupt) -> FileValue {
        let handle = try volumeHandle(id, session, operation)
        guard !abandon else {
            if let store = handle.store { try awaitStore(store, &progress) }
            if let stage = handle.stage { effects.append(.dropStage(stage)) }
            _ = updateVolume(session.id) { $0.remove(id, settles: false) }
            return .done
        }
        do throws(Interrupt) {
            try volumeFlush(id, session, operation, &progress)
            if case .replace(let mode, let refuseExisting) = handle.mode, !handle.hasStored {
                // Nothing was written: an empty file.
                try stage(.putting(handle.path, .inline([]), mode: mode, refuseExisting: refuseExisting), session, operation)
            }
        } catch {
            guard case .failure = error else { throw error }
            if let stage = handle.stage { effects.append(.dropStage(stage)) }
            _ = updateVolume(session.id) { $0.remove(id, settles: false) }
            throw error
        }
        let settles = settings.mutant != .syncForgotten
        _ = updateVolume(session.id) { $0.remove(id, settles: settles) }
        return .done
    }
}
