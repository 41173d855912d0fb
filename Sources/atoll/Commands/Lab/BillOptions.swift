import ArgumentParser
import Comparison
import Experiments

/// The options of `atoll compare` that describe a monthly load.
struct BillOptions: ParsableArguments {
    @Option(
        help: """
            Compute a monthly bill for these writes: REGION=[COUNTx]SIZE/PERIOD,…, such as us-east-1=20GB/day. The period is hour, day, \
            week or month. Each write replaces the region's previous one. Implies --simulated.
            """)
    var writes: [String] = []
    @Option(help: "With --writes: REGION=COUNT[xSIZE]/PERIOD,…, such as eu-west-1=100/day. Without a size, a read takes all data.")
    var reads: [String] = []
    @Option(help: "With --writes: US dollars per GB-month of disk (default \(BillRun.standardStoragePrice), Amazon EBS gp3).")
    var storagePrice: Double?
    @Option(help: "With --writes: versions that a volume keeps, 1 to 100,000 (default \(BillRun.standardKeptVersions)).")
    var keepVersions: Int?

    /// Nil if no bill was requested.
    func applied(to job: ComparisonJob, _ planning: PlanningOptions) -> BillJob? {
        guard !writes.isEmpty else { return nil }
        var bill = BillJob(job, writes: writes.joined(separator: ","), reads: reads.isEmpty ? nil : reads.joined(separator: ","))
        bill.regions = planning.regions
        bill.nodesPerRegion = planning.nodesPerRegion ?? 1
        bill.storagePrice = storagePrice
        bill.keptVersions = keepVersions
        return bill
    }
}
