import Catalog
import FileAPI
import FileServer
import Primitives

// Dispatches a session's operations. Each becomes the compounds that Linux's NFSv4.1 client was measured to send.
extension RemoteFileClient {
    mutating func updateCaches(_ id: SessionID, _ node: NodeServices, _ body: (inout NFSCaches, Instant) -> Void) {
        let time = node.now
        _ = clients.update(id) { body(&$0.caches, time) }
    }

    mutating func noteCreated(_ name: [UInt8], in directory: InodeID, _ attributes: FileAttributes, _ id: SessionID, _ node: NodeServices) {
        updateCaches(id, node) { caches, now in
            caches.forget(directory)
            caches.learn(name, in: directory, attributes, now: now)
        }
    }

    mutating func updateHandle(_ session: SessionID, _ handle: HandleID, _ body: (inout NFSHandle) -> Void) {
        _ = clients.update(session) { $0.handles.update(handle, body) }
    }

    func openHandle(_ id: HandleID, _ session: SessionContext, _ operation: FileOperation) throws(Interrupt) -> NFSHandle {
        guard let handle = clients[session.id]?.handles[id] else { throw .refusal(.badHandle, operation, "it is not open in this session") }
        return handle
    }

    mutating func perform(
        _ operation: FileOperation, _ session: SessionContext, payload: Payload?, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        if session.options.version != nil, let granted = lockInSnapshot(operation) { return granted }
        switch operation {
        case .versions(.snapshots(let change)): return .snapshots(try snapshots(change, session, &node, &progress))
        case .versions(.writeState(let wanted)): return .writeState(try writeState(after: wanted, session, &node, &progress))
        case .versions(.restore(let wanted)): return try restore(wanted, session, &node, &progress)
        case .versions(.catchUp): return try VersionRequests.perform(.catchUp, session, &node, &progress)
        case .stat(let path, let follow): return try stat(path, follow: follow, session, operation, &node, &progress)
        case .lookup(let path, let opening): return try lookup(path, opening, session, operation, &node, &progress)
        case .list(let path, let cookie, let limit): return try list(path, cookie, limit, session, operation, &node, &progress)
        case .open(let path, let mode): return try self.open(path, mode, session, operation, &node, &progress)
        case .read(let handle, let offset, let length): return try read(handle, offset, length, session, operation, &node, &progress)
        case .write(let handle, let offset): return try write(handle, offset, payload, session, operation, &node, &progress)
        case .sync(let handle), .flush(let handle): return try sync(handle, session, operation, &node, &progress)
        case .close(let handle, let abandon): return try close(handle, abandon: abandon, session, operation, &node, &progress)
        case .lock(let handle, let range, let exclusive, let wait):
            return try lock(handle, range, exclusive: exclusive, wait: wait, session, operation, &node, &progress)
        case .mount(.reclaimLock(let handle, let range, let exclusive, let former)):
            return try reclaimLock(handle, range, exclusive: exclusive, former: former, session, operation, &node, &progress)
        case .mount(.openLockOwner(let inode)): return openLockOwner(inode, session, &node)
        case .mount(.reopenWriter(let inode)): return try reopenWriter(inode, session, operation, &node, &progress)
        case .mount(.receipt(let sender, let mark)): return try receipt(for: mark, from: sender, session, operation, &node, &progress)
        case .mount(.ifNamed(let conditions, let change)):
            var session = session
            session.conditions = conditions
            return try performOnName(change, session, &node, &progress)
        case .unlock(let handle, let range): return try unlock(handle, range, session, operation, &node, &progress)
        case .testLock(let handle, let range, let exclusive):
            let open = try openHandle(handle, session, operation)
            let answer = try compoundOrFail(
                Step(.call), [.testLock(open.inode, range: range, exclusive: exclusive, owner: handle.rawValue)], session, operation, &node,
                &progress)
            guard case .lock(let found) = answer.results[0] else { throw .unexpected(operation) }
            return .lock(found)
        case .client(let request):
            let answer = try compoundOrFail(Step(.call), [.client(request)], session, operation, change: request.isChange, &node, &progress)
            if case .lock(let inode, _, _, _, _) = request { dropReads(session.id, inode, &node) }
            switch answer.results[0] {
            case .done: return .done
            case .client(let reply): return .client(reply)
            case .lock(let found): return .lock(found)
            case .attributes(let attributes): return .attributes(attributes)
            default: throw .unexpected(operation)
            }
        // `NodeState.handle` has normally unwrapped this already.
        case .asClient(let operation, _): return try perform(operation, session, payload: payload, &node, &progress)
        case .checked(let change, let user, let telling):
            progress.remote.beginCheck(CheckedChange(user: user, telling: telling, isQuestion: change.changesNothing))
            let value = try perform(change, session, payload: payload, &node, &progress)
            return .checked(value, progress.remote.queriedAttributes)
        case .statistics:
            let answer = try compoundOrFail(Step(.call), [.statistics], session, operation, &node, &progress)
            guard case .statistics(let statistics) = answer.results[0] else { throw .unexpected(operation) }
            return .statistics(node.withFreeSpace(statistics, of: session.group))
        case .sessionStatus:
            var status = SessionStatus(
                session: session.id, filesystem: session.filesystem, version: VersionID(0), latest: VersionID(0), staged: 0,
                openFiles: UInt32(clients[session.id]?.handles.count ?? 0), readOnly: session.options.readOnly)
            status.acceptsBatches = acceptsBatches(session)
            return .session(status)
        case .batch(let batch): return try applyBatch(batch, payload, session, operation, &node, &progress)
        case .readFiles(let paths): return try readFiles(paths, session, operation, &node, &progress)
        case .makeDirectory, .remove, .rename, .exchange, .link, .symlink, .makeNode, .make, .seek, .extents, .readLink, .setAttributes,
            .zeroRange, .copy, .copyRange, .getXattr, .setXattr, .removeXattr, .listXattrs:
            return try performOnName(operation, session, &node, &progress)
        case .allocate(let path, let offset, let length, let extend):
            return try allocate(path, offset, length, extend: extend, session, operation, &node, &progress)
        case .configureQuota(let change): return try NamespaceProposer.configureQuota(change, session, operation, &node, &progress)
        case .commit, .reload, .history, .diff, .rollback, .conflicts, .resolveConflict, .clone, .configureRetention, .prune, .versions,
            .sequenced, .resume, .mount, .locate:
            throw .refusal(.notSupported, operation, "only volumes support this operation")
        }
    }

    private mutating func stat(
        _ path: FilePath, follow: Bool, _ session: SessionContext, _ operation: FileOperation, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        let found = try resolve(path, followLast: follow, session, operation, &node, &progress)
        if let attributes = found.attributes { return .attributes(attributes) }
        if !progress.hasBegun(Step(.call)), let cached = clients[session.id]?.caches.attributes(of: found.inode, now: node.now) {
            return .attributes(cached)
        }
        let attributes = try requestAttributes(Step(.call), .getAttributes(found.inode), session, operation, &node, &progress)
        confirmReads(session.id, attributes, &node)
        updateCaches(session.id, node) { $0.learn(attributes, now: $1) }
        return .attributes(attributes)
    }

    /// READDIR with attributes, which saves a GETATTR for each entry.
    private mutating func list(
        _ path: FilePath, _ cookie: UInt64, _ limit: UInt32, _ session: SessionContext, _ operation: FileOperation,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        let directory = try resolve(path, followLast: true, session, operation, &node, &progress).inode
        let answer = try compoundOrFail(
            Step(.call), [.readDirectory(directory, cookie: cookie, limit: max(1, min(limit, 4_096)))], session, operation, &node, &progress
        )
        guard case .entries(let entries, let next) = answer.results[0] else { throw .unexpected(operation) }
        for entry in entries { confirmReads(session.id, entry.attributes, &node) }
        updateCaches(session.id, node) { caches, now in
            for entry in entries { caches.learn(entry.name, in: directory, entry.attributes, now: now) }
        }
        return .entries(entries, nextCookie: next)
    }

    private mutating func open(
        _ path: FilePath, _ mode: OpenMode, _ session: SessionContext, _ operation: FileOperation, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        if path.name == nil, path.base != .root { return try openObject(path, mode, session, operation, &node, &progress) }
        guard let name = path.name else { throw .refusal(.isDirectory, operation, "it is a directory") }
        if case .replace(_, let refuseExisting) = mode {
            // The leader is not contacted before the close, except to refuse an existing file early.
            if refuseExisting {
                do throws(Interrupt) {
                    _ = try resolve(path, followLast: true, session, operation, &node, &progress)
                    throw Interrupt.failure(FileFailure(.exists, operation: operation.name, object: operation.object, cause: "it exists"))
                } catch .failure(let failure) where failure.code == .notFound {}
            }
            return opened(path, mode, node.emptyAttributes, session, &node)
        }
        let parent = try resolve(path.parent, followLast: true, session, operation, &node, &progress).inode
        switch mode {
        case .read, .write:
            let answer = try compound(
                Step(.call), [.openName(directory: parent, name: name, write: mode == .write)], session, &node, &progress)
            guard let first = answer.results.first else { throw .unexpected(operation) }
            if case .failed(let failure) = first { throw .failure(failure.about(operation)) }
            guard case .attributes(var attributes) = first else { throw .unexpected(operation) }
            if attributes.type == .symlink {
                let target = try resolve(path, followLast: true, session, operation, in: .linkTarget, &node, &progress).inode
                let again = try compoundOrFail(
                    .openLinkTarget, [.open(target, write: mode == .write)], session, operation, &node, &progress)
                guard case .attributes(let followed) = again.results[0] else { throw .unexpected(operation) }
                attributes = followed
            }
            guard attributes.type != .directory else { throw .refusal(.isDirectory, operation, "it is a directory") }
            updateCaches(session.id, node) { $0.learn(name, in: parent, attributes, now: $1) }
            return opened(path, mode, attributes, session, &node)
        case .create(let bits, let exclusive, let truncate):
            let attributes = try create(
                name, in: parent, path, mode: bits, exclusive: exclusive, truncate: truncate, session, operation, &node, &progress)
            return opened(path, mode, attributes, session, &node)
        case .replace: preconditionFailure("handled above")
        }
    }

    /// OPEN by inode, for an object that the front end has looked up before.
    private mutating func openObject(
        _ path: FilePath, _ mode: OpenMode, _ session: SessionContext, _ operation: FileOperation, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        guard mode == .read || mode == .write else { throw .refusal(.exists, operation, "it exists") }
        let attributes = try requestAttributes(Step(.call), .open(path.base, write: mode == .write), session, operation, &node, &progress)
        guard attributes.type != .directory else { throw .refusal(.isDirectory, operation, "it is a directory") }
        updateCaches(session.id, node) { $0.learn(attributes, now: $1) }
        return opened(path, mode, attributes, session, &node)
    }

    mutating func opened(
        _ path: FilePath, _ mode: OpenMode, _ attributes: FileAttributes, _ session: SessionContext, _ node: inout NodeServices
    ) -> FileValue {
        let id = node.identifiers.makeHandle()
        var handle = NFSHandle(id: id, path: path, mode: mode, inode: attributes.inode, size: attributes.size)
        handle.change = attributes.changeID
        if !handle.replaces {
            confirmReads(session.id, attributes, &node)
            handle.wasKnown = readCache.holds(NFSReadCache.File(session.id, attributes.inode))
        }
        _ = clients.update(session.id) { $0.insert(handle) }
        return .opened(id, attributes)
    }
}
