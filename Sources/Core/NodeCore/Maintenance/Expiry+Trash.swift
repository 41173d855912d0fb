import Catalog
import Membership
import Primitives

// Emptying the trash without a request: when its time ends, and when the disk, the memory or the catalog's records are needed.
extension Expiry {
    /// A disk is low with less than a tenth of its capacity free, and less than this many bytes.
    private static var lowDiskBytes: UInt64 { 10 << 30 }

    /// Runs every second.
    mutating func emptyTrashIfDue(filesLeft: UInt64, _ node: inout NodeServices) {
        let isLow: Bool = isDiskLow(node)
        let needsTrashSpace: Bool = freeUndoHistory(isLow: isLow, &node)
        guard node.now.nanoseconds / 1_000_000_000 % 5 == 0 else { return }
        let (trash, time) = (node.catalog.trash, node.wallTime)
        let now = node.now
        if node.knowsCatalog, node.hasCheckedClock { trashTimers.follow(trash.compactMap(\.deletion), time: time, now: now) }
        if !isLow, diskSpace(node).capacity > 0 { lowDisk.hasHadFreeSpace = true }
        guard !trash.isEmpty else { return }
        if needsTrashSpace { empty(trash.filter({ takesSpace($0, node) }), .lowDisk, &node) }
        empty(beyondFileLimit(trash, filesLeft: filesLeft, node), .fileLimit, &node)
        guard node.groups.leads(.catalog) else { return }
        empty(trash.filter { $0.deletion.map { $0.expires <= time && trashTimers.hasElapsed($0, now: now) } ?? false }, .expired, &node)
        empty(trash.suffix(max(0, node.catalog.filesystems.count - CatalogLimits.filesystems / 10 * 9)), .fullCatalog, &node)
    }

    /// With a bucket the disk is a cache. It runs low only while uploads fail, and the trash does not free it.
    private func isDiskLow(_ node: NodeServices) -> Bool {
        let disk = diskSpace(node)
        return !node.settings.hasBucket && disk.free < min(disk.capacity / 10, Self.lowDiskBytes)
    }

    /// The capacity is 0 if it is unknown.
    private func diskSpace(_ node: NodeServices) -> (capacity: UInt64, free: UInt64) {
        if let measured = lowDisk.measured { return (measured.capacity, measured.free) }
        guard let facts = node.swim.member(node.settings.id)?.facts else { return (0, 0) }
        return (facts.capacityBytes, facts.freeBytes)
    }

    /// A disk that has been low since the node started may have refused all content. It counts only for a file system that had settled
    /// on the node before its deletion, so that adding a node destroys nothing.
    private func takesSpace(_ record: FilesystemRecord, _ node: NodeServices) -> Bool {
        guard Self.storesContent(of: record, node) else { return false }
        // Space may have been freed since a measurement from before the deletion.
        if let measuredAt = lowDisk.measured?.at, let deletion = record.deletion, measuredAt < deletion.at { return false }
        guard !lowDisk.hasHadFreeSpace else { return true }
        guard let joined = node.directory[node.settings.id]?.joined, let deletion = record.deletion else { return false }
        return joined <= deletion.at && !node.catalog.isUnsettled(record)
    }

    /// Whether this node would empty the trash if its disk ran low.
    static func storesTrash(_ node: NodeServices) -> Bool {
        node.catalog.filesystems.contains(where: { $0.value.deletion != nil && storesContent(of: $0.value, node) })
    }

    static func storesContent(of record: FilesystemRecord, _ node: NodeServices) -> Bool {
        record.kind == .volume ? record.policy.scope.stores(node.settings.region) : record.plan.contains(node.settings.id)
    }

    /// Call with the records that the catalog has just changed. A periodic round would keep recently written chunks for the grace
    /// period, while writes fail.
    func collectIfLow(after changed: [FilesystemRecord], _ node: inout NodeServices) {
        guard isDiskLow(node), changed.contains(where: { !$0.isStored && !$0.isEphemeral && Self.storesContent(of: $0, node) }) else {
            return
        }
        node.emit(.publish(.spaceNeeded))
    }

    /// The trash does not count toward the limit on files. It may use what the limit leaves, most recently deleted first.
    private func beyondFileLimit(_ trash: [FilesystemRecord], filesLeft: UInt64, _ node: NodeServices) -> [FilesystemRecord] {
        var left = filesLeft
        return trash.filter { record in
            let files = node.sharesPages(record.group) ? 0 : node.groups.with(record.group) { max($0.inodes, 1) - 1 } ?? 0
            guard files <= left else { return true }
            left -= files
            return false
        }
    }

    private func empty(_ records: [FilesystemRecord], _ reason: TrashDisposal.Reason, _ node: inout NodeServices) {
        guard !records.isEmpty else { return }
        let chosen = records.suffix(TrashDisposal.limit)
        node.emit(
            .publish(.emptyingTrash(names: chosen.prefix(20).map { node.subject(of: $0) }, count: chosen.count, because: reason.text)))
        node.changeCatalog(.emptyTrash(TrashDisposal(chosen.map(\.id), asOf: node.catalog.appliedIndex, reason: reason)))
    }

    /// The catalog's leader purges the records of file systems that were deleted `purgeDelay` ago. A node that was down throughout removes
    /// its replica when it applies the purge.
    static func purgeDeleted(_ node: inout NodeServices) {
        guard node.now.nanoseconds / 1_000_000_000 % 5 == 0, node.groups.leads(.catalog) else { return }
        let time = node.wallTime
        let due = node.catalog.filesystems.keys { record in
            guard case .deleting(let at, _) = record.state else { return false }
            return time.nanoseconds - at.nanoseconds >= node.settings.upkeep.purgeDelay.inNanoseconds
        }
        for id in due.prefix(64) { propose(.purgeFilesystem(id), at: node.wallTime, &node) }
    }
}
