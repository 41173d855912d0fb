internal import Workloads

/// The time that each kind takes for the same work: one pass of a workload in one region.
///
/// Operations count if both kinds completed them. The volume also pays for its commits and reloads, whether or not the mix names
/// them. Locks count for neither, because only NFS has them. A trace of one client has its program's run time instead.
struct PassTimes {
    private(set) var nfsMs = 0.0
    private(set) var volumeMs = 0.0

    private static let consistency = [WorkloadOperation.commit, .reload, .reloadLocal].map(\.rawValue)

    /// Nil if the kinds have no operation in common, or if every commit failed.
    init?(_ report: ComparisonReport, _ workload: ComparisonReport.WorkloadSummary, region: String, cache: String) {
        let isTrace = workload.replayed == true
        // A trace has one pass, which includes its repeated (warm) accesses.
        guard !isTrace || cache == "cold" else { return nil }
        if let times = workload.runTimes?.filter({ $0.region == region }) {
            guard let nfs = times.first(where: { $0.kind == "nfs" }), let volume = times.first(where: { $0.kind == "volume" }) else {
                return nil
            }
            (nfsMs, volumeMs) = (nfs.ms, volume.ms)
            return
        }
        let rows = report.mainRows.filter { $0.workload == workload.name && $0.region == region && (isTrace || $0.cache == cache) }
        let passes = Double(max(1, workload.repetitions * (workload.clients ?? 1)))
        /// The time of `samples` operations like those of `row`, for one pass. A trace's operations differ too much for a median.
        func time(_ row: ResultRow, _ samples: Int) -> Double? {
            (isTrace ? row.meanMs : row.typicalMs).map { $0 * Double(samples) / passes }
        }
        func twin(_ row: ResultRow) -> ResultRow? {
            rows.first { $0.kind != row.kind && $0.operation == row.operation && $0.cache == row.cache }
        }
        var hasCommonWork = false
        for row in rows where WorkloadOperation(rawValue: row.operation)?.isPreparation != true {
            if row.kind == "nfs" {
                // NFS flushes a file before it unlocks it. The volume's commit does the same work.
                if row.operation == WorkloadOperation.sync.rawValue, twin(row) == nil { nfsMs += time(row, row.samples) ?? 0 }
            } else if Self.consistency.contains(row.operation) {
                if row.operation == WorkloadOperation.commit.rawValue, row.samples == 0 { return nil }
                volumeMs += time(row, row.samples) ?? 0
            } else if let other = twin(row) {
                // If one kind was cut short, both are charged for the work that the other did.
                let most = max(row.samples, other.samples)
                guard let nfs = time(other, isTrace ? other.samples : most), let volume = time(row, isTrace ? row.samples : most) else {
                    continue
                }
                nfsMs += nfs
                volumeMs += volume
                hasCommonWork = true
            }
        }
        guard hasCommonWork else { return nil }
    }
}
