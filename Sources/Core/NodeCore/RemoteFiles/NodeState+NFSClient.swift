import Catalog
import FileAPI
import FileServer
import Primitives

// The client side of a network file system. A program's operation becomes the compounds that
// Linux's NFSv4.1 client was measured to send (docs/internals/nfs-client-model.md): each is one
// round trip to the leader in the primary region.

extension NodeState {
    /// One compound to the leader; its results, in order, the last perhaps a failure.
    mutating func compound(
        _ place: Step, _ requests: [FileRequest], _ session: SessionContext, payload: Payload? = nil, change: Bool = false,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> (results: [FileResult], data: Payload?) {
        var place = place
        while true {
            let answer = try compoundOnce(place, requests, session, payload: payload, change: change, &progress)
            // The session's own unlock overtook the request. Commits precede an unlock, so a commit is never repeated here.
            if case .failed(let failure)? = answer.results.last, failure.has(.lockLost),
                progress.hasBegun(place.afterRecall) || progress.remote.committing == nil && hasReleased(progress.remote.fence)
            {
                place = place.afterRecall
                continue
            }
            // Nothing of it was done: an NFS client has to give the file back first. What is being committed can not be given up for that.
            let waits = session.options.waitsForRecalls || progress.remote.committing != nil
            if case .failed(let failure)? = answer.results.last, failure.has(.recall), waits {
                progress.remote.beginRecallWait()
            } else {
                progress.remote.endRecallWait()
                return answer
            }
            place = place.afterRecall
            try backOff(place.pause, for: .milliseconds(50), &progress)
        }
    }

    private mutating func compoundOnce(
        _ place: Step, _ requests: [FileRequest], _ session: SessionContext, payload: Payload?, change: Bool,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> (results: [FileResult], data: Payload?) {
        if change, !progress.hasBegun(place), let failure = tooManyProposals(session.group, "change", session.filesystem.description) {
            throw .failure(failure)
        }
        let checked = change || progress.remote.checked?.isQuestion == true ? progress.remote.checked : nil
        let client = progress.remote.client.map { [FileRequest.asClient($0)] } ?? []
        if !progress.hasBegun(place) { progress.remote.fence = self.fence(for: requests, session.id) }
        let fence = progress.remote.fence
        let value = try step(place, &progress) { node, token in
            var compound = Compound(
                filesystem: session.filesystem, session: session.id, userID: checked?.user.user ?? session.options.userID,
                groupID: checked?.user.group ?? session.options.groupID,
                requests: client + (checked?.around(requests) ?? requests))
            if change, !session.conditions.isEmpty { compound.requests.append(.ifNamed(session.conditions)) }
            if change, let mark = session.mark { compound.requests.append(.marked(mark)) }
            if let fence { compound.requests.append(.ifLocked(fence.inode, owner: fence.owner.owner)) }
            if let version = session.options.version { compound.requests.append(.inSnapshot(version)) }
            let stamp = change ? node.makeStamp(session.group) : nil
            if let stamp { node.proposers.track(stamp, of: session.group, until: token) }
            if case .batch(let portion)? = requests.last { node.proposers.reserve(portion.stamps - 1, in: session.group) }
            node.call(session.group, .compound(compound, stamp, payload), token: token)
        }
        guard case .results(var results, let data) = value else { preconditionFailure("a compound ended as \(value)") }
        if !client.isEmpty, case .done? = results.first { results.removeFirst() }
        if let checked {
            let (own, attributes) = checked.taken(from: results, count: requests.count)
            results = own
            progress.remote.endCheck(attributes)
        }
        if change, case .failed(let failure)? = results.last {
            renewIfForgotten(session.group, failure)
            if failure.has(.sessionReplaced) {
                // A client that still uses the session must learn that it has ended.
                var effects: [Effect] = []
                closeSession(session.id, into: &effects)
                for effect in effects { deferred.append(effect) }
                throw .failure(failure)
            }
        }
        return (results, data)
    }

    /// As `compound`, and throws the failure where one of its requests failed.
    mutating func compoundOrFail(
        _ place: Step, _ requests: [FileRequest], _ session: SessionContext, _ operation: FileOperation, payload: Payload? = nil,
        change: Bool = false, _ progress: inout RequestProgress
    ) throws(Interrupt) -> (results: [FileResult], data: Payload?) {
        let answer = try conditionalCompound(place, requests, session, payload: payload, change: change, &progress)
        if case .failed(let failure)? = answer.results.last { throw .failure(failure.about(operation)) }
        guard answer.results.count == requests.count else {
            throw .failure(
                FileFailure(.ioError, operation: operation.name, object: operation.object, cause: "the server's reply is truncated"))
        }
        return answer
    }

    /// Walks a path by cached entries and LOOKUPs; symbolic links are followed up to 40 deep
    /// (RFC 8881 leaves that to the client).
    mutating func resolve(
        _ path: FilePath, followLast: Bool, _ session: SessionContext, _ operation: FileOperation, in scope: Step.Scope = .main,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> (inode: InodeID, attributes: FileAttributes?) {
        var parts = path.components
        var position = 0
        var current = path.base
        var trail: [InodeID] = []
        var attributes: FileAttributes?
        var number = 0
        var links = 0
        while position < parts.count {
            let name = parts[position]
            number += 1
            let found = try child(name, of: current, Step(.lookup, number, in: scope), session, operation, &progress)
            let isLast = position == parts.count - 1
            if found.type == .symlink, !isLast || followLast {
                links += 1
                guard links <= 40 else {
                    throw .failure(
                        FileFailure(
                            .tooManySymlinks, operation: operation.name, object: operation.object, cause: "more than 40 symbolic links"))
                }
                number += 1
                let answer = try compoundOrFail(Step(.lookup, number, in: scope), [.readLink(found.inode)], session, operation, &progress)
                guard case .bytes(let target) = answer.results[0] else { throw .failure(unexpected(operation)) }
                let rest = Array(parts[(position + 1)...])
                let pieces = target.split(separator: UInt8(ascii: "/")).map(Array.init)
                if target.first == UInt8(ascii: "/") {
                    current = .root
                    trail = []
                }
                parts = pieces + rest
                position = 0
                attributes = nil
                continue
            }
            if name.elementsEqual("..".utf8) || name.elementsEqual(".".utf8) {
                // Only the target of a link holds these.
                if name.count == 2 {
                    attributes = nil
                    // A path that starts at an inode can lead above its start.
                    let place = Step(.lookup, number, in: scope)
                    if let known = trail.popLast() {
                        current = known
                    } else if current != .root {
                        let answer = try compoundOrFail(place, [.lookup(directory: current, name: name)], session, operation, &progress)
                        guard case .attributes(let parent) = answer.results[0] else { throw .failure(unexpected(operation)) }
                        current = parent.inode
                    }
                }
                position += 1
                continue
            }
            trail.append(current)
            current = found.inode
            attributes = found.attributes
            position += 1
        }
        return (current, attributes)
    }

    private mutating func child(
        _ name: [UInt8], of directory: InodeID, _ place: Step, _ session: SessionContext, _ operation: FileOperation,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> (inode: InodeID, type: FileType, attributes: FileAttributes?) {
        if name.elementsEqual("..".utf8) || name.elementsEqual(".".utf8) { return (directory, .directory, nil) }
        if !progress.hasBegun(place), let cached = sessions[session.id]?.nfs?.caches.entry(name, in: directory, now: now) {
            return (cached.inode, cached.type, sessions[session.id]?.nfs?.caches.attributes(of: cached.inode, now: now))
        }
        let answer = try compoundOrFail(place, [.lookup(directory: directory, name: name)], session, operation, &progress)
        guard case .attributes(let found) = answer.results[0] else { throw .failure(unexpected(operation)) }
        confirmReads(session.id, found)
        updateCaches(session.id) { $0.learn(name, in: directory, found, now: $1) }
        return (found.inode, found.type, found)
    }

    mutating func updateCaches(_ id: SessionID, _ body: (inout NFSCaches, Instant) -> Void) {
        let time = now
        _ = sessions.update(id) { session in
            if session.nfs != nil { body(&session.nfs!.caches, time) }
        }
    }

    func unexpected(_ operation: FileOperation) -> FileFailure {
        FileFailure(.ioError, operation: operation.name, object: operation.object, cause: "the server sent an unexpected reply")
    }

    mutating func updateHandle(_ session: SessionID, _ handle: HandleID, _ body: (inout NFSHandle) -> Void) {
        _ = sessions.update(session) { session in
            guard session.nfs != nil else { return }
            _ = session.nfs!.handles.update(handle, body)
        }
    }

    func nfsHandle(_ id: HandleID, _ session: SessionContext, _ operation: FileOperation) throws(Interrupt) -> NFSHandle {
        guard let handle = sessions[session.id]?.nfs?.handles[id] else {
            throw .failure(
                FileFailure(.badHandle, operation: operation.name, object: operation.object, cause: "it is not open in this session"))
        }
        return handle
    }

    mutating func performNFS(
        _ operation: FileOperation, _ session: SessionContext, payload: Payload?, _ progress: inout RequestProgress,
        into effects: inout [Effect]
    ) throws(Interrupt) -> FileValue {
        if session.options.version != nil, let granted = lockInSnapshot(operation) { return granted }
        switch operation {
        case .versions(.snapshots(let change)): return .snapshots(try nfsSnapshots(change, session, &progress))
        case .stat(let path, let follow): return try nfsStat(path, follow: follow, session, operation, &progress)
        case .lookup(let path, let opening): return try nfsLookup(path, opening, session, operation, &progress)
        case .list(let path, let cookie, let limit): return try nfsList(path, cookie, limit, session, operation, &progress)
        case .open(let path, let mode): return try nfsOpen(path, mode, session, operation, &progress)
        case .read(let handle, let offset, let length): return try nfsRead(handle, offset, length, session, operation, &progress)
        case .write(let handle, let offset): return try nfsWrite(handle, offset, payload, session, operation, &progress, into: &effects)
        case .sync(let handle), .flush(let handle): return try nfsSync(handle, session, operation, &progress)
        case .close(let handle, let abandon): return try nfsClose(handle, abandon: abandon, session, operation, &progress, into: &effects)
        case .lock(let handle, let range, let exclusive, let wait):
            return try nfsLock(handle, range, exclusive: exclusive, wait: wait, session, operation, &progress)
        case .mount(.reclaimLock(let handle, let range, let exclusive, let former)):
            return try nfsReclaimLock(handle, range, exclusive: exclusive, former: former, session, operation, &progress)
        case .mount(.openLockOwner(let inode)): return nfsOpenLockOwner(inode, session)
        case .mount(.receipt(let sender, let mark)): return try nfsReceipt(for: mark, from: sender, session, operation, &progress)
        case .mount(.ifNamed(let conditions, let change)):
            // Transient, because this node's catalog may lag behind that of the client's previous node.
            guard supports(.nameConditions) else { throw refusal(.unavailable, operation, "conditions on names need feature level 13") }
            var session = session
            session.conditions = conditions
            return try nfsNameOperation(change, session, &progress)
        case .unlock(let handle, let range): return try nfsUnlock(handle, range, session, operation, &progress)
        case .testLock(let handle, let range, let exclusive):
            let open = try nfsHandle(handle, session, operation)
            let answer = try compoundOrFail(
                Step(.call), [.testLock(open.inode, range: range, exclusive: exclusive, owner: handle.rawValue)], session, operation,
                &progress)
            guard case .lock(let found) = answer.results[0] else { throw .failure(unexpected(operation)) }
            return .lock(found)
        case .client(let asked):
            let request = try readable(asked, in: session.group)
            let answer = try compoundOrFail(
                Step(.call), [.client(request)], session, operation, change: request.isChange, &progress)
            if case .lock(let inode, _, _, _, _) = request { dropReads(session.id, inode) }
            switch answer.results[0] {
            case .done: return .done
            case .client(let reply): return .client(reply)
            case .lock(let found): return .lock(found)
            case .attributes(let attributes): return .attributes(attributes)
            default: throw .failure(unexpected(operation))
            }
        // Taken apart as it came in.
        case .asClient(let operation, _): return try performNFS(operation, session, payload: payload, &progress, into: &effects)
        case .checked(let change, let user, let telling):
            progress.remote.beginCheck(CheckedChange(user: user, telling: telling, isQuestion: change.changesNothing))
            let value = try performNFS(change, session, payload: payload, &progress, into: &effects)
            return .checked(value, progress.remote.queriedAttributes)
        case .statistics:
            let answer = try compoundOrFail(Step(.call), [.statistics], session, operation, &progress)
            guard case .statistics(let statistics) = answer.results[0] else { throw .failure(unexpected(operation)) }
            return .statistics(withRoom(statistics, of: session.group))
        case .sessionStatus:
            var status = SessionStatus(
                session: session.id, filesystem: session.filesystem, version: VersionID(0), latest: VersionID(0), staged: 0,
                openFiles: UInt32(sessions[session.id]?.nfs?.handles.count ?? 0), readOnly: session.options.readOnly)
            (status.acceptsBatches, status.acceptsMountSteps) = (acceptsBatches(session), supports(.mountSteps))
            (status.keepsReceipts, status.checksNames) = (supports(.receipts), supports(.nameConditions))
            return .session(status)
        case .batch(let batch): return try nfsBatch(batch, payload, session, operation, &progress)
        case .readFiles(let paths): return try nfsReadFiles(paths, session, operation, &progress)
        case .makeDirectory, .remove, .rename, .exchange, .link, .symlink, .makeNode, .make, .seek, .extents, .readLink, .setAttributes,
            .zeroRange, .copy, .copyRange, .getXattr, .setXattr, .removeXattr, .listXattrs:
            return try nfsNameOperation(operation, session, &progress)
        case .allocate(let path, let offset, let length, let extend):
            return try nfsAllocate(path, offset, length, extend: extend, session, operation, &progress)
        case .configureQuota(let change): return try configureQuota(change, session, operation, &progress, into: &effects)
        case .commit, .reload, .history, .diff, .rollback, .conflicts, .resolveConflict, .clone, .configureRetention, .prune, .versions,
            .sequenced, .resume, .mount:
            throw .failure(
                FileFailure(
                    .notSupported, operation: operation.name, object: operation.object, cause: "only volumes support this operation"))
        }
    }

    private mutating func nfsStat(
        _ path: FilePath, follow: Bool, _ session: SessionContext, _ operation: FileOperation, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        let found = try resolve(path, followLast: follow, session, operation, &progress)
        if let attributes = found.attributes { return .attributes(attributes) }
        if !progress.hasBegun(Step(.call)), let cached = sessions[session.id]?.nfs?.caches.attributes(of: found.inode, now: now) {
            return .attributes(cached)
        }
        let answer = try compoundOrFail(Step(.call), [.getAttributes(found.inode)], session, operation, &progress)
        guard case .attributes(let attributes) = answer.results[0] else { throw .failure(unexpected(operation)) }
        confirmReads(session.id, attributes)
        updateCaches(session.id) { $0.learn(attributes, now: $1) }
        return .attributes(attributes)
    }

    /// READDIR with attributes, which then need not be asked for one by one.
    private mutating func nfsList(
        _ path: FilePath, _ cookie: UInt64, _ limit: UInt32, _ session: SessionContext, _ operation: FileOperation,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        let directory = try resolve(path, followLast: true, session, operation, &progress).inode
        let answer = try compoundOrFail(
            Step(.call), [.readDirectory(directory, cookie: cookie, limit: max(1, min(limit, 4_096)))], session, operation, &progress)
        guard case .entries(let entries, let next) = answer.results[0] else { throw .failure(unexpected(operation)) }
        for entry in entries { confirmReads(session.id, entry.attributes) }
        updateCaches(session.id) { caches, now in
            for entry in entries { caches.learn(entry.name, in: directory, entry.attributes, now: now) }
        }
        return .entries(entries, nextCookie: next)
    }

    private mutating func nfsOpen(
        _ path: FilePath, _ mode: OpenMode, _ session: SessionContext, _ operation: FileOperation, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        if path.name == nil, path.base != .root { return try nfsOpenObject(path, mode, session, operation, &progress) }
        guard let name = path.name else {
            throw .failure(FileFailure(.isDirectory, operation: operation.name, object: operation.object, cause: "it is a directory"))
        }
        if case .replace(_, let refuseExisting) = mode {
            // Nothing is asked of the server before the close; only a refusal is wanted early.
            if refuseExisting {
                do throws(Interrupt) {
                    _ = try resolve(path, followLast: true, session, operation, &progress)
                    throw Interrupt.failure(FileFailure(.exists, operation: operation.name, object: operation.object, cause: "it exists"))
                } catch .failure(let failure) where failure.code == .notFound {}
            }
            return opened(path, mode, emptyAttributes, session)
        }
        let parent = try resolve(path.parent, followLast: true, session, operation, &progress).inode
        switch mode {
        case .read, .write:
            let answer = try compound(
                Step(.call), [.openName(directory: parent, name: name, write: mode == .write)], session, &progress)
            guard let first = answer.results.first else { throw .failure(unexpected(operation)) }
            if case .failed(let failure) = first { throw .failure(failure.about(operation)) }
            guard case .attributes(var attributes) = first else { throw .failure(unexpected(operation)) }
            if attributes.type == .symlink {
                let target = try resolve(path, followLast: true, session, operation, in: .linkTarget, &progress).inode
                let again = try compoundOrFail(.openLinkTarget, [.open(target, write: mode == .write)], session, operation, &progress)
                guard case .attributes(let followed) = again.results[0] else { throw .failure(unexpected(operation)) }
                attributes = followed
            }
            guard attributes.type != .directory else {
                throw .failure(FileFailure(.isDirectory, operation: operation.name, object: operation.object, cause: "it is a directory"))
            }
            updateCaches(session.id) { $0.learn(name, in: parent, attributes, now: $1) }
            return opened(path, mode, attributes, session)
        case .create(let bits, let exclusive, let truncate):
            let attributes = try nfsCreate(
                name, in: parent, path, mode: bits, exclusive: exclusive, truncate: truncate, session, operation, &progress)
            return opened(path, mode, attributes, session)
        case .replace: preconditionFailure("handled above")
        }
    }

    /// OPEN of an object that the front end has met before.
    private mutating func nfsOpenObject(
        _ path: FilePath, _ mode: OpenMode, _ session: SessionContext, _ operation: FileOperation, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        guard mode == .read || mode == .write else {
            throw .failure(FileFailure(.exists, operation: operation.name, object: operation.object, cause: "it exists"))
        }
        let answer = try compoundOrFail(Step(.call), [.open(path.base, write: mode == .write)], session, operation, &progress)
        guard case .attributes(let attributes) = answer.results[0] else { throw .failure(unexpected(operation)) }
        guard attributes.type != .directory else {
            throw .failure(FileFailure(.isDirectory, operation: operation.name, object: operation.object, cause: "it is a directory"))
        }
        updateCaches(session.id) { $0.learn(attributes, now: $1) }
        return opened(path, mode, attributes, session)
    }

    var emptyAttributes: FileAttributes {
        FileAttributes(
            inode: InodeID(0), type: .file, mode: 0o644, links: 0, owner: 0, group: 0, size: 0, accessed: civil, modified: civil,
            changed: civil,
            changeID: 0)
    }

    mutating func opened(_ path: FilePath, _ mode: OpenMode, _ attributes: FileAttributes, _ session: SessionContext) -> FileValue {
        let id = identifiers.makeHandle()
        var handle = NFSHandle(id: id, path: path, mode: mode, inode: attributes.inode, size: attributes.size)
        handle.change = attributes.changeID
        if !handle.replaces {
            confirmReads(session.id, attributes)
            handle.wasKnown = remoteFiles.readCache.holds(NFSReadCache.File(session.id, attributes.inode))
        }
        _ = sessions.update(session.id) { $0.nfs!.insert(handle) }
        return .opened(id, attributes)
    }
}

extension FileFailure {
    /// The same failure, told of what the program asked. A recall is known by its name.
    func about(_ operation: FileOperation) -> FileFailure {
        has(.recall)
            ? self
            : FileFailure(code, operation: operation.name, object: operation.object, cause: cause, hint: hint)
    }
}
