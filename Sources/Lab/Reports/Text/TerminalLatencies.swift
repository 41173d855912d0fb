import Primitives
internal import Workloads

/// The median and the 99th percentile on the first screen. Each workload shows the small operation that took the most time in its
/// farthest region, among those that do equal work on both kinds.
struct TerminalLatencies {
    private let pairs: [(nfs: ResultRow, volume: ResultRow)]

    init(_ report: ComparisonReport) {
        func total(_ row: ResultRow) -> Double { (row.meanMs ?? 0) * Double(row.samples) }
        pairs = report.workloads.compactMap { workload -> (nfs: ResultRow, volume: ResultRow)? in
            // An `open` is part of a bulk read or, in a trace, may stage a new file.
            let rows = report.timedRows(of: workload.name).filter { row in
                row.cache == "cold" && row.samples > 0 && !row.isBulk && !report.isStagedOnly(row.operation)
                    && row.operation != WorkloadOperation.open.rawValue
            }
            for region in report.regionsByDistance.reversed() {
                let own = rows.filter { $0.region == region.id }
                let candidates = own.filter { $0.kind == "nfs" }.compactMap { nfs -> (nfs: ResultRow, volume: ResultRow)? in
                    guard let volume = own.first(where: { $0.kind == "volume" && $0.operation == nfs.operation }) else { return nil }
                    return (nfs, volume)
                }
                let slowest = candidates.max { total($0.nfs) + total($0.volume) < total($1.nfs) + total($1.volume) }
                if let slowest { return slowest }
            }
            return nil
        }
    }

    var caption: String {
        let hasFew = pairs.contains { min($0.nfs.samples, $0.volume.samples) < 100 }
        return "Latency of single operations, cold" + (hasFew ? " (below 100 samples, the 99th percentile is close to the maximum):" : ":")
    }

    var table: TextTable {
        var table = TextTable("workload", "operation", "from", ">NFS median", ">99th", ">volume median", ">99th", ">samples")
        for (nfs, volume) in pairs {
            let times = [nfs.p50Ms, nfs.p99Ms, volume.p50Ms, volume.p99Ms].map { Figure.duration($0) }
            let samples = nfs.samples == volume.samples ? "\(nfs.samples)" : "\(nfs.samples) / \(volume.samples)"
            table.add(row: [nfs.workload, nfs.operation, nfs.region] + times + [samples])
        }
        return table
    }
}
