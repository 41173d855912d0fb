import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives

// The limit on files that keeps a node's metadata within its memory. It differs from node to node, so it is checked before a change is
// staged or proposed, and never by a state machine. Changes in flight, and those made through other nodes, can exceed it.

extension NodeState {
    /// With more room than this, the count of the last second is used. Counting visits every replica and session.
    private static var exactBelow: UInt64 { 131_072 }

    /// The files and directories in the live trees of this node's replicas, and those that its sessions have staged. The trash does
    /// not count: it is emptied when its memory is needed.
    package var fileCount: UInt64 {
        var count: UInt64 = 0
        for id in groups.keys where withRecord(of: id, { $0.isActive }) != false { count += groups.with(id) { max($0.inodes, 1) - 1 } ?? 0 }
        for id in sessions.keys { count += sessions.with(id) { stagedFiles(of: $0) } ?? 0 }
        return count
    }

    private func stagedFiles(of session: ClientSession) -> UInt64 {
        guard let volume = session.volume, !session.isDeleted else { return 0 }
        let (staged, base) = (volume.staged.statistics.inodes, volume.base.statistics.inodes)
        guard staged > base else { return 0 }
        // A commit may be applied here long before it returns. Its files must not count twice.
        let mayBeApplied =
            volume.isChangingVersion && groups.with(session.group) { ($0.version ?? volume.version) > volume.version } == true
        return mayBeApplied ? 0 : staged - base
    }

    mutating func refreshFileCount() { if settings.fileLimit > 0 { groupHost.recentFileCount = fileCount } }

    /// The files and directories that may still be created; `UInt64.max` without a limit.
    func filesLeft() -> UInt64 {
        let limit = settings.fileLimit
        guard limit > 0 else { return .max }
        if let recent = groupHost.recentFileCount, recent + Self.exactBelow < limit { return limit - recent }
        return limit - min(limit, fileCount)
    }

    func refuseBeyondFileLimit(adding count: UInt64, _ session: SessionContext, _ operation: FileOperation) throws(Interrupt) {
        guard count > 0, count > filesLeft() else { return }
        throw .failure(fileLimitFailure(operation.name, operation.object))
    }

    /// The check for an operation of a volume session, and for a clone. Call it once, before the operation changes anything.
    func checkFileLimit(for operation: FileOperation, _ session: SessionContext) throws(Interrupt) {
        guard settings.fileLimit > 0 else { return }
        if case .clone(let target, let version) = operation {
            guard catalogRecord(target)?.plan.contains(settings.id) != false,
                let source = groups.with(session.group, { $0.machine.files?.namespace }) ?? nil
            else { return }
            let tree = version.flatMap { source.history[$0]?.tree } ?? source.tree
            return try refuseBeyondFileLimit(adding: tree.statistics.inodes - 1, session, operation)
        }
        guard operation.mayCreate, let volume = sessions[session.id]?.volume else { return }
        if case .batch(let batch) = operation, sessions[session.id]?.batches.result(of: batch.id) != nil { return }
        let left = filesLeft()
        guard left < NewFiles.most(in: volume.view) else { return }
        let files = NewFiles(in: volume.view, enough: left + 1) { volume.numbers?.now($0) ?? $0 }
        try refuseBeyondFileLimit(adding: files.count(operation), session, operation)
    }

    /// The check for a change of a network file system, at its leader: the client's node may have no replica.
    func checkFileLimit(for change: NamespaceOperation, _ session: SessionContext) throws(Interrupt) {
        let left = filesLeft()
        guard left < .max, let tree = liveTree(of: session.group), left < NewFiles.most(in: tree) else { return }
        guard NewFiles(in: tree, enough: left + 1, currentNumber: { $0 }).count(change) > left else { return }
        throw .failure(fileLimitFailure("create", session.filesystem.description))
    }

    /// Clients recognise a full disk by the word "disk" in the cause, so it must not occur here.
    private func fileLimitFailure(_ operation: String, _ object: String) -> FileFailure {
        let node = settings.introduction?.name ?? "\(settings.id)"
        return FileFailure(
            .noSpace, operation: operation, object: object,
            cause: "the limit of \(settings.fileLimit) files and directories on node '\(node)' would be exceeded",
            hint: "delete files (on a volume, commit that), or add memory and raise limits.files in the node's configuration")
    }
}
