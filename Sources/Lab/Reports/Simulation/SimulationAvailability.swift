/// The clients of a run, grouped by whether their region failed. No statistic mixes the groups: clients in a region that is
/// down lose every kind of storage, which would hide the difference between the kinds.
struct SimulationAvailability {
    struct Group {
        /// Completes "Clients …": `outside the failed region`.
        let place: String
        let isInside: Bool
        let series: [SimulationSummary.Series]

        func longestGap(_ kinds: String...) -> Double? { series.filter { kinds.contains($0.kind) }.map(\.longestGap).max() }
    }

    let run: SimulationSummary
    /// Clients outside first. A group without clients is omitted.
    let groups: [Group]

    init(_ run: SimulationSummary) {
        self.run = run
        let failed = Set(run.regionFailures.map(\.region))
        let order = SimulationPage.kinds.map(\.0)
        let sorted = order.flatMap { kind in run.series.filter { $0.kind == kind } } + run.series.filter { !order.contains($0.kind) }
        let regions = failed.count == 1 ? "the failed region" : "the failed regions"
        groups = [
            Group(
                place: failed.isEmpty ? "in all regions" : "outside \(regions)", isInside: false,
                series: sorted.filter { !failed.contains($0.region) }),
            Group(place: "inside \(regions)", isInside: true, series: sorted.filter { failed.contains($0.region) }),
        ].filter { !$0.series.isEmpty }
    }

    func isOutage(_ gap: Double) -> Bool { gap > run.outageSeconds }

    /// Which regions failed, and for how long. Empty if none did.
    var failureSentence: String {
        let failures = run.regionFailures
        guard let first = failures.first else { return "" }
        guard failures.count > 1 else {
            return "\(first.region) was \(first.cause.rawValue) for \(Figure.duration((first.ended - first.began) * 1_000))."
        }
        let names = Set(failures.map(\.region)).sorted()
        return "There were \(failures.count) region failures, in \(names.count > 3 ? "\(names.count) regions" : Figure.joined(names))."
    }

    /// The worst outage of each kind of file system in one group.
    func sentence(_ group: Group) -> String {
        func outcome(_ gap: Double) -> String {
            isOutage(gap) ? "unavailable for up to \(Figure.duration(gap * 1_000))" : "available throughout"
        }
        var parts: [String] = []
        if let gap = group.longestGap("nfs") { parts.append("NFS was \(outcome(gap))") }
        if let local = group.longestGap("volume"), let commit = group.longestGap("commit"), !isOutage(local), isOutage(commit) {
            parts.append("the volume served reads and staged writes, but commits were \(outcome(commit))")
        } else if let gap = group.longestGap("volume", "commit") {
            parts.append("the volume was \(outcome(gap))")
        }
        return "For clients \(group.place), \(parts.joined(separator: "; "))."
    }
}
