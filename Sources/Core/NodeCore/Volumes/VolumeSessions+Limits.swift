import Catalog
import FileAPI
import Membership
import Namespace
import Primitives

// The limit on files that keeps a node's metadata within its memory. It differs from node to node, so it is checked before a change is
// staged or proposed, and never by a state machine. Changes in flight, and those made through other nodes, can exceed it.
extension VolumeSessions {
    /// With more files left than this, the count of the last second is used. Counting visits every replica and session.
    private static var exactBelow: UInt64 { 131_072 }

    /// The files and directories in the live trees of this node's replicas, and those that its sessions have staged. The trash does
    /// not count: it is emptied when its memory is needed. Of replicas that share pages, only the largest counts.
    func fileCount(_ node: NodeServices) -> UInt64 {
        var count = stagedFiles(node)
        var largest = OrderedTable<UInt64, UInt64>()
        for id in node.groups.keys where node.withRecord(of: id, { $0.isActive }) != false {
            let files = node.groups.with(id) { max($0.inodes, 1) - 1 } ?? 0
            if let family = node.pageFamily(of: id) { largest[family] = max(largest[family] ?? 0, files) } else { count += files }
        }
        return largest.values.reduce(count, +)
    }

    private func stagedFiles(_ node: NodeServices) -> UInt64 {
        clients.keys.reduce(0) { sum, id in sum + (clients.with(id) { stagedFiles(of: $0, node) } ?? 0) }
    }

    /// Whether a session has changes that only this node knows, and that it could not commit without its replica.
    func hasUnsharedChanges(in group: GroupID) -> Bool {
        !clients.keys { $0.group == group && ($0.volume.journal != nil || $0.resume == nil && $0.volume.changes > 0) }.isEmpty
    }

    private func stagedFiles(of session: VolumeClient, _ node: NodeServices) -> UInt64 {
        guard !node.isDeleted(session.id) else { return 0 }
        let volume = session.volume
        let (staged, base) = (volume.staged.statistics.inodes, volume.base.statistics.inodes)
        guard staged > base else { return 0 }
        // A commit may be applied here long before it returns. Its files must not count twice.
        let mayBeApplied =
            volume.isChangingVersion && node.groups.with(session.group) { ($0.version ?? volume.version) > volume.version } == true
        return mayBeApplied ? 0 : staged - base
    }

    mutating func refreshFileCount(_ node: inout NodeServices) {
        guard node.settings.fileLimit > 0 else { return }
        let count = fileCount(node)
        recentFileCount = count
        guard node.memory.isMeasured else { return }
        let (staged, limit) = (stagedFiles(node), node.settings.fileLimit)
        node.memory.update(staged: staged, belowLimit: limit - min(limit, count))
    }

    /// `fileCount` as of the last second; nil without a limit.
    var lastFileCount: UInt64? { recentFileCount }

    /// The files and directories that may still be created; `UInt64.max` without a limit.
    func filesLeft(_ node: NodeServices) -> UInt64 {
        // A large commit that has just ended must not count against the next one.
        let mayMatter = node.memory.staged > node.memory.filesLeft / 16
        return min(filesBelowLimit(node), mayMatter ? node.memory.filesLeft(staged: stagedFiles(node)) : node.memory.filesLeft)
    }

    /// Like `filesLeft`, however much memory other programs take.
    func filesBelowLimit(_ node: NodeServices) -> UInt64 {
        let limit = node.settings.fileLimit
        guard limit > 0 else { return .max }
        if let recent = recentFileCount, recent + Self.exactBelow < limit { return limit - recent }
        return limit - min(limit, fileCount(node))
    }

    private func refuseBeyondFileLimit(adding count: UInt64, _ session: SessionContext, _ operation: FileOperation, _ node: NodeServices)
        throws(Interrupt)
    {
        guard count > 0, count > filesLeft(node) else { return }
        throw .failure(node.fileLimitFailure(operation.name, operation.object))
    }

    /// The check for an operation of a volume session, and for a clone. Call it once, before the operation changes anything.
    func checkFileLimit(for operation: FileOperation, _ session: SessionContext, _ node: NodeServices) throws(Interrupt) {
        guard node.settings.fileLimit > 0 else { return }
        if case .clone(let target, let version) = operation {
            guard node.catalogRecord(target)?.plan.contains(node.settings.id) != false,
                let source = node.groups.with(session.group, { $0.machine.files?.namespace }) ?? nil
            else { return }
            let tree = version.flatMap { source.history[$0]?.tree } ?? source.tree
            guard node.pageFamily(of: session.group) == nil || !node.isLarge(tree) else { return }
            return try refuseBeyondFileLimit(adding: tree.statistics.inodes - 1, session, operation, node)
        }
        if case .versions(.restore(let restore)) = operation, node.restore(restore, in: session.group, addsMoreThan: filesLeft(node)) {
            throw .failure(node.fileLimitFailure(operation.name, operation.object))
        }
        guard operation.mayCreate, let volume = clients[session.id]?.volume else { return }
        if case .batch(let batch) = operation, clients[session.id]?.batches.result(of: batch.id) != nil { return }
        let left = filesLeft(node)
        guard left < NewFiles.most(in: volume.view) else { return }
        let files = NewFiles(in: volume.view, enough: left + 1) { volume.numbers?.now($0) ?? $0 }
        try refuseBeyondFileLimit(adding: files.count(operation), session, operation, node)
    }

    /// A volume session stages in a copy of the state, which would otherwise keep its old quota until it commits or reloads.
    mutating func refreshQuota(of session: SessionContext, _ node: NodeServices) {
        guard var current = node.groups.with(session.group, { $0.machine.files?.namespace.settings }) ?? nil else { return }
        if session.mark?.isReplay == true { (current.maximumBytes, current.maximumInodes) = (nil, nil) }
        let unseen = current.maximumBytes == nil && current.maximumInodes == nil ? (bytes: 0, inodes: 0) : unseenUsage(of: session, node)
        let (bytes, inodes) = (
            current.maximumBytes.map { $0 - min($0, unseen.bytes) }, current.maximumInodes.map { $0 - min($0, unseen.inodes) }
        )
        _ = update(session.id) { $0.staged.setSessionQuota(bytes: bytes, inodes: inodes) }
    }

    /// What others have added since a mount's snapshot. A mount that ignored it would acknowledge writes that it can never commit.
    func unseenUsage(of session: SessionContext, _ node: NodeServices) -> (bytes: UInt64, inodes: UInt64) {
        let own = clients.with(session.id) { $0.resume != nil && $0.volume.pending == nil ? $0.volume.base.statistics : nil } ?? nil
        guard let own, let latest = node.groups.with(session.group, { $0.machine.files?.namespace.statistics }) ?? nil else {
            return (0, 0)
        }
        return (latest.allocated - min(latest.allocated, own.allocated), latest.inodes - min(latest.inodes, own.inodes))
    }

    /// Inline content saves a commit a round trip, but it enlarges each replica. So a large volume inlines only what is smaller
    /// than a reference to a chunk. The files of batches in flight count toward the volume's size.
    func inlineLimit(ofVolumeWith inodes: UInt64, _ node: NodeServices) -> UInt32 {
        inodes < 4_096 ? node.settings.inlineLimit : min(node.settings.inlineLimit, 32)
    }

    /// `SessionStatus.hasRoom`.
    func hasRoom(_ session: SessionContext, _ node: NodeServices) -> Bool {
        let (bytesNeeded, filesNeeded, diskNeeded): (UInt64, UInt64, UInt64) = (256 << 20, 50_000, 1 << 30)
        guard !session.options.readOnly, session.options.version == nil,
            let used = clients.with(session.id, { $0.volume.staged.statistics }) ?? nil,
            let quota = node.groups.with(session.group, { $0.machine.files?.namespace.settings }) ?? nil
        else { return false }
        if let disk = node.swim.member(node.settings.id)?.facts, disk.capacityBytes > 0, disk.freeBytes < diskNeeded { return false }
        guard filesLeft(node) >= filesNeeded else { return false }
        let unseen = unseenUsage(of: session, node)
        return used.allocated + unseen.bytes + bytesNeeded <= quota.maximumBytes ?? .max
            && used.inodes + unseen.inodes + filesNeeded <= quota.maximumInodes ?? .max
    }
}

extension NodeServices {
    /// Equal for large replicas that share pages because they are clones of each other. What they no longer share is not counted, so
    /// it is nil unless the host measures the memory.
    func pageFamily(of group: GroupID) -> UInt64? {
        guard memory.isMeasured, groups.with(group, { $0.records >= settings.largeChangeRecords }) == true else {
            return nil
        }
        return groups.with(group) { $0.salt } ?? nil
    }

    /// Whether another replica here, that is not in the trash, is of the same `pageFamily`.
    func sharesPages(_ group: GroupID) -> Bool {
        guard let family = pageFamily(of: group) else { return false }
        return groups.keys(where: { $0.id != group && $0.records >= settings.largeChangeRecords && $0.salt == family })
            .contains { withRecord(of: $0) { $0.isActive } == true }
    }
}
