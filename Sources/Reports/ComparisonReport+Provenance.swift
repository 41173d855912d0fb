extension ComparisonReport {
    /// The first line of every form of the report: measured or simulated, and with which NFS client.
    package var provenance: String {
        let isMeasured = program != nil || results.contains { $0.world == "live" }
        let world = isMeasured ? "Measured on a running cluster" : "Simulated in virtual time"
        guard program != nil else { return "\(world), with a modelled NFS client." }
        return results.isEmpty
            ? "\(world), on real mounts." : "\(world): the command on real mounts, the workloads with a modelled NFS client."
    }
}
