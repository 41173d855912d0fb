import Catalog
import Membership
import Primitives

// Emptying the trash without a request: when its time ends, and when the space or the catalog's records are needed.

extension NodeState {
    /// A disk is low with less than a tenth of its capacity free, and less than this many bytes.
    private static var lowDiskBytes: UInt64 { 10 << 30 }

    /// Runs every second.
    mutating func emptyTrashIfDue(into effects: inout [Effect]) {
        let (isLeader, isLow) = (groups.with(.catalog, { $0.isLeader }) == true, isDiskLow)
        guard isLeader || isLow, now.nanoseconds / 1_000_000_000 % 5 == 0, supports(.trash) else { return }
        let (trash, time) = (catalog.trash, civil)
        if isLow, empty(trash.filter(storesContent), .lowDisk, into: &effects) { upkeep.hasten(to: now + .seconds(2)) }
        guard isLeader else { return }
        _ = empty(trash.filter { $0.deletion.map { $0.expires <= time } ?? false }, .expired, into: &effects)
        _ = empty(trash.suffix(max(0, catalog.filesystems.count - CatalogLimits.filesystems / 10 * 9)), .fullCatalog, into: &effects)
    }

    /// With a bucket the disk is a cache. It runs low only while uploads fail, and the trash does not free it.
    private var isDiskLow: Bool {
        guard !settings.hasBucket, let disk = swim.member(settings.id)?.facts else { return false }
        return disk.freeBytes < min(disk.capacityBytes / 10, Self.lowDiskBytes)
    }

    private func storesContent(of record: FilesystemRecord) -> Bool {
        record.kind == .volume ? record.policy.scope.stores(settings.region) : record.plan.contains(settings.id)
    }

    /// Returns whether there was anything to propose.
    private mutating func empty(_ records: [FilesystemRecord], _ reason: TrashDisposal.Reason, into effects: inout [Effect]) -> Bool {
        guard !records.isEmpty else { return false }
        let ids = records.suffix(TrashDisposal.limit).map(\.id)
        tellCatalog(.emptyTrash(TrashDisposal(ids, asOf: catalog.appliedIndex, reason: reason)), into: &effects)
        return true
    }
}
