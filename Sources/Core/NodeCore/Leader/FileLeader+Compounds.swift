import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives

// Executes the requests of a compound.
extension FileLeader {
    mutating func execute(
        _ compound: Compound, stamp: ClientStamp?, from peer: NodeID, payload: Payload?, filesLeft: UInt64, _ node: inout NodeServices,
        _ mover: inout ContentMover, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard let group = node.group(of: compound.filesystem) else {
            throw .failure(
                FileFailure(
                    .stale, operation: "compound", object: compound.filesystem.description, cause: "the file system has been deleted",
                    hint: "a new file system with the same name is a different file system"))
        }
        // The applied state is current only after a read index.
        let index = try node.readIndex(group, Step(.readIndex), &progress)
        try node.waitApplied(group, index, Step(.applied), &progress)
        if node.isClone(compound.filesystem), let record = node.catalogRecord(compound.filesystem),
            node.groups.files(of: group)?.namespace.version == VersionID(0)
        {
            throw .failure(node.refuseUnfinished(record))
        }
        let session = ServedSession(
            group: group, node: peer, id: compound.session,
            context: SessionContext(
                id: compound.session, filesystem: compound.filesystem, group: group,
                options: SessionOptions(userID: compound.userID, groupID: compound.groupID)), stamp: stamp, groups: compound.enforcedGroups,
            client: compound.client, expectedFile: FileVersion(expectedBy: compound.requests), fence: compound.fence(from: peer),
            mark: compound.mark, conditions: compound.conditions, snapshot: compound.snapshot, filesLeft: filesLeft)
        if session.snapshot == nil { try awaitDelegations(for: compound.requests, of: group, &node, &progress) }
        // The log checks the fence of a change. A resent change must get its recorded result.
        if stamp == nil, let fence = session.fence, progress.compound.content(ofRead: 0) == nil,
            node.groups.with(group, { $0.machine.files.map { fence.holds(in: $0.locks) } }) == false
        {
            throw .failure(fence.failure)
        }
        let modifiers = [session.fence != nil, session.mark != nil, session.conditions != nil, session.snapshot != nil]
        let count = compound.requests.count - modifiers.count { $0 }
        while progress.compound.results.count < count {
            let number = progress.compound.results.count
            let result: FileResult
            do {
                result = try serve(compound.requests[number], number: number, session, payload, &node, &mover, &progress)
            } catch .failure(let failure) {
                // The new leader will execute it again, under the same stamp.
                if failure.code == .unavailable, progress.compound.isRefusedByRaft || !node.groups.leads(group) {
                    throw .failure(failure)
                }
                // A check before the proposal can fail because an earlier leader has applied this very change.
                let isChange = number == count - (compound.requests[count - 1] == DirectoryChangeQuery.request ? 2 : 1)
                let recorded =
                    isChange ? session.mark.flatMap { try? receipt(for: $0, from: session.logged, session, node) } : nil
                result = recorded ?? recordedResult(of: compound.requests[number], number, session, progress, node) ?? .failed(failure)
            }
            if session.snapshot == nil { noteUse(compound.requests[number], result, in: group, node) }
            progress.compound.append(result)
            if case .failed = result { return }
        }
    }

    /// What the log has recorded under the compound's stamp, if this request is the change that uses the stamp.
    private func recordedResult(
        of request: FileRequest, _ number: Int, _ session: ServedSession, _ progress: RequestProgress, _ node: NodeServices
    ) -> FileResult? {
        switch request {
        case .commit, .replace, .make, .copyRange, .allocate: break
        default: return nil
        }
        guard let stamp = session.stamp, !(0..<number).contains(where: { progress.hasBegun(Step(.propose, $0)) }),
            let bytes = node.groups.with(session.group, { $0.machine.files?.clients.result(of: stamp) }) ?? nil,
            let result = try? FilesResult(xdr: bytes)
        else { return nil }
        return try? reply(for: result, session, node)
    }

    private mutating func serve(
        _ request: FileRequest, number: Int, _ session: ServedSession, _ payload: Payload?, _ node: inout NodeServices,
        _ mover: inout ContentMover, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileResult {
        switch request {
        case .lookup(let directory, let name), .openName(let directory, let name, write: false):
            return .attributes(try served(session, node) { (tree) throws(FileFailure) in try tree.child(name, of: directory) })
        case .openName(let directory, let name, write: true):
            let found = try served(session, node) { (tree) throws(FileFailure) in try tree.child(name, of: directory) }
            if found.type == .file { try requireWritable(session, node) }
            return .attributes(found)
        case .open(let inode, let writes):
            if writes { try requireWritable(session, node) }
            return try serveOpen(inode, session, node)
        case .getAttributes(let inode): return .attributes(try served(session, node) { (tree) throws(FileFailure) in try tree.file(inode) })
        case .readDirectory(let inode, let cookie, let limit):
            let count = Int(min(limit, 4_096))
            try node.prefetch(files: count, of: try served(session, node) { $0 }, request: number, &progress) {
                _ = try? $0.list(inode, after: cookie, limit: count)
            }
            return try served(session, node) { (tree) throws(FileFailure) in
                let page = try tree.list(inode, after: cookie, limit: count)
                return .entries(page.entries, nextCookie: page.next)
            }
        case .read(let inode, let offset, let length):
            guard length <= 4 << 20 else {
                throw .failure(FileFailure(.invalid, operation: "read", object: "\(inode)", cause: "the read size exceeds the 4 MiB limit"))
            }
            let content = try contentOnce(inode, offset, length, number, session, node, &progress)
            let value = try mover.deliver(content, offset: offset, of: session.group, number: number, &node, &progress)
            guard case .data(let length, let end) = value else { preconditionFailure("a read delivered \(value)") }
            return .data(length: length, endOfFile: end)
        case .readLink(let inode):
            return .bytes(try served(session, node) { (tree) throws(FileFailure) in try tree.linkTarget(of: inode) })
        // The expected version is checked in the log, together with the change.
        case .getXattr where number == 0 && session.expectedFile != nil: return .done
        case .getXattr(_, ReservedXattr.changeInfo) where !progress.compound.changedDirectories.isEmpty:
            var writer = XDRWriter()
            writer.write(progress.compound.changedDirectories)
            return .bytes(writer.bytes)
        case .getXattr(let inode, ReservedXattr.hold): return try serveHold(inode, number, session, &node, &progress)
        case .getXattr(let inode, ReservedXattr.place):
            let path = try served(session, node) { (tree) throws(FileFailure) in tree.path(of: inode) }
            guard let path else {
                throw .failure(FileFailure(.notFound, operation: "find path", object: "\(inode)", cause: "no path refers to it any more"))
            }
            return .bytes([UInt8(ascii: "/")] + path)
        case .getXattr(let inode, let name):
            return .bytes(try served(session, node) { (tree) throws(FileFailure) in try tree.xattr(name, of: inode) })
        case .listXattrs(let inode):
            return .names(try served(session, node) { (tree) throws(FileFailure) in try tree.xattrList(of: inode) })
        case .seek(let inode, let offset, let hole):
            return .position(
                try served(contentOf: inode, session, node) { (tree) throws(FileFailure) in
                    try tree.position(of: inode, from: offset, hole: hole)
                })
        case .extents(let inode, let offset, let limit):
            return .extents(
                try served(contentOf: inode, session, node) { (tree) throws(FileFailure) in
                    try tree.fileExtents(of: inode, from: offset, limit: limit)
                })
        case .make(let directory, let name, let object):
            // A client that polls for a lock file must not add a log entry with each attempt.
            if !progress.hasBegun(Step(.propose, number)) {
                try served(session, node) { (tree) throws(FileFailure) in try tree.refuseTaken(name, in: directory, for: object) }
            }
            let command = try changeOnce(for: request, number, session, node, &progress)
            return try change(command, as: Credentials(user: object.owner, group: object.group), number, session, &node, &progress)
        case .statistics:
            var statistics = try served(session, node) { (tree) throws(FileFailure) in tree.fileStatistics }
            statistics.maximumBytes = node.groups.files(of: session.group)?.namespace.settings.maximumBytes
            return .statistics(statistics)
        case .close, .enforce, .asClient, .ifLocked, .marked, .ifNamed, .inSnapshot: return .done
        case .snapshots: return serveSnapshots(session, node)
        case .changeSnapshots(let wanted): return try change(.changeSnapshots(wanted), number, session, &node, &progress)
        case .writeState: return .bytes(writeState(session, node).xdrBytes)
        case .setWriteState(let wanted): return try change(.setWriteState(wanted), number, session, &node, &progress)
        case .receipt(let peer, let id, let mark):
            return try receipt(for: mark, from: LoggedSession(node: peer, session: id), session, node)
        case .write(let key, let offset, let length, let overwrites):
            return try serveWrite(key, offset, length, overwrites: overwrites, number: number, session, payload, &node, &progress)
        case .dropStage(let key):
            if let stage = stages.take(ServerStageKey(group: session.group, node: session.node, stage: key)) {
                node.emit(.dropStage(stage.id))
            }
            return .done
        case .commit(let inode, let key, let writes):
            let isInline = try served(session, node) { (tree) throws(FileFailure) in try tree.isInline(inode) }
            let content = try storeServed(
                key, writes: writes, inPlace: true, inlineLimit: isInline ? node.settings.inlineLimit : 0, number, session, &node, &mover,
                &progress)
            return try change(.writing(inode, content), number, session, &node, &progress)
        case .replace(_, let path, let mode, let refuseExisting, let key, let writes):
            var content = StoredContent.inline([])
            if writes > 0 {
                content = try storeServed(
                    key, writes: writes, inPlace: false, inlineLimit: node.settings.inlineLimit, number, session, &node, &mover, &progress)
            }
            return try change(.putting(path, content, mode: mode, refuseExisting: refuseExisting), number, session, &node, &progress)
        case .copyRange(let source, let target, let copy):
            return try serveRangeCopy(source, target, copy, number, session, &node, &mover, &progress)
        case .allocate(let inode, let offset, let length, let extend):
            return try serveAllocation(inode, offset, length, extend: extend, number, session, &node, &progress)
        case .testLock(let inode, let range, let exclusive, let owner):
            let holder = LockOwner(node: session.node, session: session.id, owner: owner)
            return .lock(
                conflictingLock(session.group, inode, range, exclusive: exclusive, holder, node).map {
                    RangeLock(range: $0.range, exclusive: $0.exclusive)
                })
        case .batch(let portion): return try serveBatch(portion, number, session, payload, &node, &mover, &progress)
        case .readFiles(let paths): return try serveReadFiles(paths, number, session, &node, &mover, &progress)
        case .client(let request): return try serveClient(request, number, session, &node, &progress)
        case .lock, .unlock, .reclaimLock, .endSession: return try serveLock(request, number, session, &node, &progress)
        default: return try change(try changeOnce(for: request, number, session, node, &progress), number, session, &node, &progress)
        }
    }

    /// Resolves a request's paths once. In the tree that the change has produced, they could resolve differently or fail.
    private func changeOnce(
        for request: FileRequest, _ number: Int, _ session: ServedSession, _ node: NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> NamespaceOperation {
        if let change = progress.compound.change, change.number == number { return change.operation }
        let operation = try served(session, node) { (tree) throws(FileFailure) in try tree.change(for: request) }
        progress.compound.change = (number, operation)
        return operation
    }

    func served<Result>(_ session: ServedSession, _ node: NodeServices, _ body: (NamespaceTree) throws(FileFailure) -> Result)
        throws(Interrupt) -> Result
    {
        // Through the box, to avoid copying the dozens of tables of the group and its machine.
        guard let machine = node.groups.with(session.group, { $0.boxedMachine }), var tree = machine.value.files?.namespace.tree else {
            throw .failure(FileFailure(.stale, operation: "use", object: "group \(session.group)", cause: "it is no longer on this node"))
        }
        if let version = session.snapshot, node.settings.mutant != .snapshotFollowsLiveTree {
            guard let past = machine.value.files?.namespace.snapshotTree(version) else {
                throw .failure(FileFailure(.stale, operation: "read", object: "snapshot", cause: "the snapshot has been deleted"))
            }
            tree = past
        }
        do { return try body(tree) } catch { throw .failure(error) }
    }

    /// Resolves a read's content once, because the file may change while its chunks are fetched.
    private func contentOnce(
        _ inode: InodeID, _ offset: UInt64, _ length: UInt32, _ number: Int, _ session: ServedSession, _ node: NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> ReadContent {
        if let content = progress.compound.content(ofRead: number) { return content }
        let content = try served(contentOf: inode, session, node) { (tree) throws(FileFailure) in
            try tree.content(of: inode, offset: offset, length: length)
        }
        progress.compound.beginRead(number, content: content)
        return content
    }

    private func writeState(_ session: ServedSession, _ node: NodeServices) -> WriteState {
        node.groups.with(session.group) { $0.boxedMachine }?.value.files?.namespace.writeState ?? WriteState()
    }

    /// Opens are not in the log. Without this check, a program would learn of a cutover only when it closes the file.
    private func requireWritable(_ session: ServedSession, _ node: NodeServices) throws(Interrupt) {
        let mode: WriteMode = writeState(session, node).mode
        if mode != .writable { throw .failure(FileFailure(mode.refusal, operation: "open")) }
    }

    private func serveSnapshots(_ session: ServedSession, _ node: NodeServices) -> FileResult {
        let listing: SnapshotListing? = node.groups.with(session.group) { $0.machine.files?.namespace.snapshotListing } ?? nil
        return .bytes((listing ?? SnapshotListing([], fullyLeased: [])).xdrBytes)
    }
}
