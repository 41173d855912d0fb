internal import Workloads

/// The time that each kind takes for the same work: one pass of a workload in one region.
///
/// Operations count if both kinds completed them. The volume also pays for its commits and reloads, whether or not the mix names
/// them. Locks count for neither, because only NFS has them.
struct PassTimes {
    private(set) var nfsMs = 0.0
    private(set) var volumeMs = 0.0

    private static let consistency = [WorkloadOperation.commit, .reload, .reloadLocal].map(\.rawValue)

    /// Nil if the kinds have no operation in common, or if every commit failed.
    init?(_ report: ComparisonReport, _ workload: ComparisonReport.WorkloadSummary, region: String, cache: String) {
        let isTrace = workload.replayed == true
        // A trace has one pass, which includes its repeated (warm) accesses.
        guard !isTrace || cache == "cold" else { return nil }
        let rows = report.mainRows.filter { $0.workload == workload.name && $0.region == region && (isTrace || $0.cache == cache) }
        func time(_ row: ResultRow) -> Double? {
            let line = isTrace ? nil : workload.mix.first { $0.operation == row.operation }
            let planned = (cache == "cold" ? line?.cold : line?.warm) ?? 0
            if planned > 0 { return row.typicalMs.map { $0 * Double(planned) } }
            return row.meanMs.map { $0 * Double(row.samples) / Double(max(1, workload.repetitions)) }
        }
        var hasCommonWork = false
        for row in rows where row.kind == "volume" && WorkloadOperation(rawValue: row.operation)?.isPreparation != true {
            if Self.consistency.contains(row.operation) {
                if row.operation == WorkloadOperation.commit.rawValue, row.samples == 0 { return nil }
                volumeMs += time(row) ?? 0
            } else if let other = rows.first(where: { $0.kind == "nfs" && $0.operation == row.operation && $0.cache == row.cache }),
                let nfs = time(other), let volume = time(row)
            {
                nfsMs += nfs
                volumeMs += volume
                hasCommonWork = true
            }
        }
        guard hasCommonWork else { return nil }
    }
}
