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
    var writes: String?
    @Option(help: "With --writes: REGION=COUNT[xSIZE]/PERIOD,…, such as eu-west-1=100/day. Without a size, a read takes all data.")
    var reads: String?
    @Option(help: "With --writes: US dollars per GB-month of disk (default \(BillRun.standardStoragePrice), Amazon EBS gp3).")
    var storagePrice: Double?
    @Option(help: "With --writes: versions that a volume keeps, 1 to 100,000 (default \(BillRun.standardKeptVersions)).")
    var keepVersions: Int?

    /// `unused` lists the options of `compare` that have no effect on a bill.
    func check(refusing unused: [(name: String, isSet: Bool)]) throws {
        guard writes != nil else {
            let dependent = [("--reads", reads != nil), ("--storage-price", storagePrice != nil), ("--keep-versions", keepVersions != nil)]
            guard let name = dependent.first(where: \.1)?.0 else { return }
            throw ValidationError("\(name) needs --writes, such as --writes us-east-1=20GB/day")
        }
        if let name = unused.first(where: \.isSet)?.name {
            throw ValidationError("\(name) has no effect on the monthly bill of --writes; remove one of them")
        }
        if let storagePrice, !(0...100).contains(storagePrice) { throw ValidationError("--storage-price \(storagePrice): give 0 to 100") }
        if let keepVersions, !(1...100_000).contains(keepVersions) {
            throw ValidationError("--keep-versions \(keepVersions): give 1 to 100000")
        }
    }

    /// Nil if no bill was requested.
    func applied(to job: ComparisonJob, _ planning: PlanningOptions) -> BillJob? {
        guard let writes else { return nil }
        var bill = BillJob(job, writes: writes, reads: reads)
        bill.regions = planning.regions
        bill.nodesPerRegion = planning.nodesPerRegion ?? 1
        bill.storagePrice = storagePrice
        bill.keptVersions = keepVersions
        return bill
    }
}

extension Compare {
    var unusedByBill: [(name: String, isSet: Bool)] {
        let run: [(name: String, isSet: Bool)] = [
            ("--live", live), ("--both", both), ("--workload", !workload.isEmpty), ("--trace", trace != nil),
            ("--map-region", !mapRegion.isEmpty), ("--record", record != nil), ("--input", input != nil), ("--seconds", seconds != nil),
            ("--fault-seconds", faultSeconds != nil), ("--no-faults", noFaults), ("--nfs", nfs != nil), ("--volume", volume != nil),
            ("--keep", keep), ("--modelled-client", modelledClient), ("--runs", runs != nil), ("a command", !command.isEmpty),
        ]
        let simulation: [(name: String, isSet: Bool)] = [
            ("--seed", planning.seed != nil), ("--costs", planning.costs != nil), ("--sweep", !planning.sweep.isEmpty),
            ("--advise", planning.advise), ("--clients", planning.clients != nil), ("--write-size", planning.writeSize != nil),
        ]
        let connection: [(name: String, isSet: Bool)] = [
            ("--data-dir", cluster.dataDirectory != nil), ("--endpoint", cluster.endpoint != nil),
            ("--token-file", cluster.tokenFile != nil), ("--ca-file", cluster.caFile != nil), ("--env", scope.env != nil),
            ("--workspace", scope.workspace != nil),
        ]
        return run + simulation + connection
    }
}
