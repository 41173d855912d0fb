import Catalog
package import FileAPI
package import Primitives

// Dispatches sessions and their operations to the part for their kind of file system.
extension NodeState {
    /// An unknown file system may just have been created or undeleted elsewhere, so the node catches up with the catalog before it fails.
    mutating func performOpen(_ filesystem: FilesystemID, _ options: SessionOptions, _ progress: inout RequestProgress) throws(Interrupt)
        -> SessionID
    {
        if node.catalogRecord(filesystem).map({ $0.deletion != nil }) ?? true { try node.catchUp(with: .catalog, &progress) }
        if filesystem.kind == .volume, let group = node.group(of: filesystem), node.groups.isLoading(group) {
            try node.requests.wait(for: .progress(group))
        }
        switch filesystem.kind {
        case .volume: try ReplicaFreshness.catchUpIfNeeded(filesystem, options, &node, &progress)
        case .nfs: try remoteFiles.prepareSession(filesystem, options, &node, &progress)
        }
        do throws(FileFailure) {
            let (session, record) = try node.makeSession(filesystem, options)
            switch filesystem.kind {
            case .volume:
                try volumes.openSession(session, record, journal: options.journal, isConfirmed: !progress.session.isUnconfirmed, &node)
            case .nfs: try remoteFiles.openSession(session, record, node)
            }
            node.addSession(session)
            return session.id
        } catch { throw .failure(error) }
    }

    mutating func closeSession(_ id: SessionID) {
        for buffer in remoteFiles.closeSession(id, &node) { node.emit(.dropBuffer(buffer)) }
        volumes.closeSession(id, &node)
    }

    mutating func expireIdleSessions() {
        let time = node.now
        for id in node.sessions.keys(where: { $0.active == 0 && $0.lastUse + $0.options.idleLimit < time }) { closeSession(id) }
    }

    /// One run of a file operation.
    mutating func performOperation(_ operation: FileOperation, session id: SessionID, payload: Payload?, _ progress: inout RequestProgress)
        throws(Interrupt) -> FileValue
    {
        let kind = node.sessions.with(id) { $0.filesystem.kind }
        if kind == .volume { return try volumes.perform(operation, session: id, payload: payload, &node, &mover, &progress) }
        if kind == .nfs, progress.session.mark != nil { try remoteFiles.requireReceipt(for: operation) }
        let (session, isFirstRun) = try node.enter(operation, session: id, &progress)
        guard case .clone(let target, let version) = operation else {
            return try remoteFiles.perform(operation, session, payload: payload, &node, &progress)
        }
        if isFirstRun { try volumes.checkFileLimit(for: operation, session, node) }
        return try Cloner.request(of: session, at: version, into: target, &node, &progress)
    }

    /// The result of an operation, computed without a request; nil if the operation might wait, would leave state behind, or fails. It is
    /// for front ends whose clients do their own lookups and readahead, and must be called on the node's event loop.
    ///
    /// It changes nothing. It is `mutating` because a non-mutating call on a class's property would copy the state, table by table.
    package mutating func localAnswer(_ operation: FileOperation, in id: SessionID, now: Instant) -> LocalAnswer? {
        if case .asClient(let operation, let client) = operation {
            return remoteFiles.localAnswer(operation, for: client, in: id, now: now, node)
        }
        return remoteFiles.localAnswer(operation, for: nil, in: id, now: now, node)
    }

    /// Call when a local answer was used. It counts as activity of the session.
    package mutating func noteLocalAnswer(in id: SessionID, now: Instant) {
        node.counters.operations += 1
        node.counters.compoundsServed += 1
        node.sessions.noteUse(of: id, now: now)
    }
}
