import Catalog
import Membership
import Primitives

// Emptying the trash without a request: when its time ends, and when the disk, the memory or the catalog's records are needed.

extension NodeState {
    /// A disk is low with less than a tenth of its capacity free, and less than this many bytes.
    private static var lowDiskBytes: UInt64 { 10 << 30 }

    /// Runs every second.
    mutating func emptyTrashIfDue(into effects: inout [Effect]) {
        guard now.nanoseconds / 1_000_000_000 % 5 == 0, supports(.trash) else { return }
        let (trash, time) = (catalog.trash, civil)
        guard !trash.isEmpty else { return }
        if isDiskLow { empty(trash.filter(storesContent), .lowDisk, into: &effects) }
        empty(beyondFileLimit(trash), .fileLimit, into: &effects)
        guard groups.with(.catalog, { $0.isLeader }) == true else { return }
        empty(trash.filter { $0.deletion.map { $0.expires <= time } ?? false }, .expired, into: &effects)
        empty(trash.suffix(max(0, catalog.filesystems.count - CatalogLimits.filesystems / 10 * 9)), .fullCatalog, into: &effects)
    }

    /// With a bucket the disk is a cache. It runs low only while uploads fail, and the trash does not free it.
    private var isDiskLow: Bool {
        guard !settings.hasBucket, let disk = swim.member(settings.id)?.facts else { return false }
        return disk.freeBytes < min(disk.capacityBytes / 10, Self.lowDiskBytes)
    }

    private func storesContent(of record: FilesystemRecord) -> Bool {
        record.kind == .volume ? record.policy.scope.stores(settings.region) : record.plan.contains(settings.id)
    }

    /// Call with the records that the catalog has just changed. A periodic round would keep recently written chunks for the grace
    /// period, while writes fail.
    func collectIfLow(after changed: [FilesystemRecord], into effects: inout [Effect]) {
        guard isDiskLow, changed.contains(where: { !$0.isStored && !$0.isEphemeral && storesContent(of: $0) }) else { return }
        effects.append(.publish(.spaceNeeded))
    }

    /// The trash does not count toward the limit on files. It may use what the limit leaves, most recently deleted first.
    private func beyondFileLimit(_ trash: [FilesystemRecord]) -> [FilesystemRecord] {
        var left = filesLeft()
        return trash.filter { record in
            let files = groups.with(record.group) { max($0.inodes, 1) - 1 } ?? 0
            guard files <= left else { return true }
            left -= files
            return false
        }
    }

    private mutating func empty(_ records: [FilesystemRecord], _ reason: TrashDisposal.Reason, into effects: inout [Effect]) {
        guard !records.isEmpty else { return }
        let chosen = records.suffix(TrashDisposal.limit)
        effects.append(
            .publish(.emptyingTrash(names: chosen.prefix(20).map { subject(of: $0) }, count: chosen.count, because: reason.text)))
        tellCatalog(.emptyTrash(TrashDisposal(chosen.map(\.id), asOf: catalog.appliedIndex, reason: reason)), into: &effects)
    }
}
