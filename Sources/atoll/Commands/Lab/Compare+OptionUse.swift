import ArgumentParser

extension Compare {
    /// Refuses an option that would have no effect on this kind of run.
    func refuseUnusedOptions() throws {
        let runsWorkloads = !planning.advise && (!workload.isEmpty || trace == nil && command.isEmpty)
        let (liveCluster, workloads) = ("a running cluster; remove --simulated", "workloads; add --workload")
        let uses: [(option: String, isGiven: Bool, isUsed: Bool, needs: String)] = [
            ("--data-dir", cluster.dataDirectory != nil, !simulated, liveCluster),
            ("--token-file", cluster.tokenFile != nil, !simulated, liveCluster),
            ("--ca-file", cluster.caFile != nil, cluster.endpoint != nil, "--endpoint"),
            ("--workspace", scope.workspace != nil, !simulated, liveCluster),
            ("--keep", keep, !simulated, liveCluster),
            ("--seconds", seconds != nil, !simulated, liveCluster),
            ("--seconds", seconds != nil, runsWorkloads, workloads),
            ("--record", record != nil, runsWorkloads, workloads),
            ("--trace", trace != nil, !planning.advise, "a comparison; remove --advise"),
            ("--primary", primary != nil, !planning.advise, "a comparison; --advise chooses the home region itself"),
            ("--input", input != nil, runsWorkloads || !command.isEmpty, "workloads or a command"),
            (
                "--fault-seconds", faultSeconds != nil, !planning.advise && planning.sweep.isEmpty,
                "a run with faults; a sweep and --advise have none"
            ),
        ]
        if let unused = uses.first(where: { $0.isGiven && !$0.isUsed }) { throw ValidationError("\(unused.option) needs \(unused.needs)") }
    }
}
