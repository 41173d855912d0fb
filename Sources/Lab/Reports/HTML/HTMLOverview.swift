internal import Workloads

/// The first screen of `report.html`: a short answer, and the pictures that support it.
struct HTMLOverview {
    let report: ComparisonReport
    init(_ report: ComparisonReport) { self.report = report }

    private enum Picture {
        case figure(String)
        /// A sentence that says why there is none.
        case missing(String)
    }

    func html() -> String {
        var (figures, reasons) = ("", [String]())
        for picture in [bars(.latency), bars(.throughput), replication(), availability()] {
            if case .figure(let html)? = picture { figures += html }
            if case .missing(let reason)? = picture { reasons.append(reason) }
        }
        let pictures = figures.isEmpty ? "" : "\(key)<div class=\"pictures\">\n\(figures)</div>\n"
        let note = reasons.isEmpty ? "" : "<p class=\"note\" id=\"missing\">\(escape(reasons.joined(separator: " ")))</p>\n"
        return "<p class=\"answer\" id=\"answer\"><b>\(escape(thesis))</b> \(escape(evidence.joined(separator: " ")))</p>\n"
            + lostWrites() + pictures + note
    }

    var key: String {
        let placement = hasRemoteRegions ? "replicated across regions" : "also in that region, the only one"
        return """
            <p class="key"><span><i class="swatch nfs"></i><b>NFS</b>: stored in \(escape(report.map.primary)) only</span>
            <span><i class="swatch volume"></i><b>Volume</b>: \(placement)</span></p>

            """
    }

    private func escape(_ text: String) -> String { HTMLReport.escape(text) }

    private func passes(inPrimary: Bool) -> [Verdict.Pass] {
        report.verdict.passes.filter { $0.cache == "cold" && ($0.region == report.map.primary) == inPrimary }
    }

    private var hasRemoteRegions: Bool { report.map.regions.count > 1 }

    /// The kind that won more than half of the passes.
    private func winner(inPrimary: Bool) -> Verdict.Pass.Faster? {
        let all = passes(inPrimary: inPrimary)
        return [.nfs, .volume].first { kind in all.count { $0.faster == kind } * 2 > all.count }
    }

    /// Asks why NFS was superseded only if the remote clients' results answer that.
    var heading: String {
        let isLocal = passes(inPrimary: false).isEmpty
        let place = "\(isLocal ? "in" : "outside") \(report.map.primary)"
        return switch winner(inPrimary: isLocal) {
        case .volume: isLocal ? "The volume was faster \(place)" : "Why was single-region NFS superseded?"
        case .nfs: "NFS was faster \(place)"
        default: report.verdict.passes.isEmpty ? "NFS or volume?" : "Neither kind was faster overall \(place)"
        }
    }

    /// Gives a reason only if this run shows it.
    private var thesis: String {
        let remote = passes(inPrimary: false)
        let isLessAvailable = AvailabilityChart(report).map { $0.downtimeMs("nfs") > max($0.faultMs / 2, 2 * $0.downtimeMs("volume")) }
        let slow = "NFS is slower \(remote.allSatisfy { $0.faster == .volume } ? "" : "in most cases ")outside its region"
        return switch (winner(inPrimary: false), isLessAvailable ?? false) {
        case (.volume, true): "\(slow), and it goes down with that region."
        case (.volume, false): "\(slow)."
        case (.nfs, true): "The volume’s advantage here is availability: NFS goes down with its region."
        case (_, true): "NFS goes down with its region."
        case (_, false):
            remote.isEmpty ? "This run has no workload results from other regions." : "This run shows no overall advantage for the volume."
        }
    }

    private var evidence: [String] {
        let primary = report.map.primary
        var out = [("Outside", false), ("In", true)].compactMap { place, inPrimary in
            score(passes(inPrimary: inPrimary)).map { "\(place) \(primary), \($0)\(exceptions(inPrimary: inPrimary))." }
        }
        if let chart = AvailabilityChart(report) {
            let parts = [("nfs", "NFS"), ("volume", "the volume")].map { kind, name in
                let outcome = chart.outcome(kind)
                let verb = outcome == "no failed requests" ? "kept serving" : outcome.hasPrefix("down") ? "was \(outcome)" : outcome
                return "\(name) \(verb)\(chart.own(kind).stallSuffix)"
            }
            out.append("When \(primary) failed, \(parts[0]) and \(parts[1]), for clients in other regions.")
        }
        return out
    }

    /// Names the cases of the kind that won fewer of them: by workload, or by region if there is one workload.
    private func exceptions(inPrimary: Bool) -> String {
        let passes = passes(inPrimary: inPrimary)
        let (nfs, volume) = (passes.filter { $0.faster == .nfs }, passes.filter { $0.faster == .volume })
        let fewer = nfs.count < volume.count ? nfs : volume
        guard nfs.count != volume.count, let kind = fewer.first?.faster else { return "" }
        var names: [String] = []
        for pass in fewer {
            let isEverywhere = passes.allSatisfy { $0.workload != pass.workload || $0.faster == kind }
            let name = report.workloads.count == 1 ? pass.region : isEverywhere ? pass.workload : "\(pass.workload) from \(pass.region)"
            if !names.contains(name) { names.append(name) }
        }
        return "; \(Verdict.name(kind)) was faster in \(names.count > 4 ? "\(fewer.count)" : Figure.joined(names))"
    }

    /// The kind that won more passes, with the range of its wins.
    private func score(_ passes: [Verdict.Pass]) -> String? {
        guard !passes.isEmpty else { return nil }
        let (nfs, volume) = (passes.filter { $0.faster == .nfs }, passes.filter { $0.faster == .volume })
        let total = "of \(passes.count) \(passes.count == 1 ? "case" : "cases")"
        guard nfs.count != volume.count else {
            return nfs.isEmpty ? "the two were about equally fast" : "each was faster in \(nfs.count) \(total)"
        }
        let (name, won) = nfs.count > volume.count ? ("NFS", nfs) : ("the volume", volume)
        let (low, high) = (Figure.factor(won.map(\.factor).min() ?? 1), Figure.factor(won.map(\.factor).max() ?? 1))
        return "\(name) was \(low == high ? low : "\(low)–\(high)")× faster in \(won.count) \(total)"
    }

    /// Data loss is never folded away.
    private func lostWrites() -> String {
        (report.faults?.mainProofs ?? []).filter { !$0.missing.isEmpty }.map { proof in
            "<p class=\"alert\" role=\"alert\">Data loss (\(HTMLReport.name(proof.kind))): \(proof.acknowledged - proof.found) of "
                + "\(proof.acknowledged) files acknowledged during faults could not be read back. See Faults below.</p>\n"
        }.joined()
    }
}

// The pictures.
extension HTMLOverview {
    private func bars(_ measure: RegionChart.Measure) -> Picture {
        let (id, title) = measure == .latency ? ("latency", "Latency by region") : ("throughput", "Throughput by region")
        guard let chart = RegionChart(report, measure), let first = chart.columns.first, let far = first.pairs.last else {
            let operation = measure == .latency ? "read or committed write" : "large read or large committed write"
            let reason = report.workloads.isEmpty ? "this run has no workloads" : "no \(operation) has results on both NFS and the volume"
            return .missing("No \(id) chart: \(reason).")
        }
        let isMean = chart.columns.contains(where: \.operation.isBulk)
        var note = measure == .latency ? "Cold \(isMean ? "time" : "median"); lower is better." : "Cold, in MiB/s; higher is better."
        if chart.columns.contains(where: \.operation.writes) { note += " Volume writes include the commit." }
        if !first.operation.writes {
            note += first.operation == .readLatest ? " Volume reads include the reload." : " Volume reads use a snapshot."
        }
        let workloads = report.workloads.map(\.name).filter { name in chart.columns.contains { $0.workload == name } }
        note += " Single operations of \(Figure.joined(workloads)), not whole passes."
        return figure(
            id, title, nfs: measure.text(far.nfs), volume: measure.text(far.volume), subject: "\(first.title) from \(far.region)",
            svg: chart.svg(), note: note)
    }

    private func replication() -> Picture? {
        guard let (nfs, volume) = report.mainReplication else { return nil }
        let (nfsMs, volumeMs) = (nfs.readable.map(\.ms).max() ?? 0, volume.readable.map(\.ms).max() ?? 0)
        func time(_ ms: Double?) -> BarPairs.Bar { .init(length: (ms ?? 0) / max(nfsMs, volumeMs, 1e-9), text: Figure.duration(ms)) }
        var bars = BarPairs()
        for region in report.regionsByDistance.map(\.id) {
            bars.rows.append(("Read in \(region)", time(nfs.readableMs(in: region)), time(volume.readableMs(in: region))))
        }
        let most = [nfs.storedBytes, nfs.wanBytes, volume.storedBytes, volume.wanBytes].reduce(UInt64(1)) { max($0, $1 ?? 0) }
        func size(_ bytes: UInt64) -> BarPairs.Bar { .init(length: Double(bytes) / Double(most), text: Figure.bytes(bytes)) }
        for case (let label, let first?, let second?) in [
            ("Stored on all nodes", nfs.storedBytes, volume.storedBytes), ("Sent between regions", nfs.wanBytes, volume.wanBytes),
        ] {
            bars.rows.append((label, size(first), size(second)))
        }
        return figure(
            "replication", "Cost of new data", nfs: Figure.duration(nfsMs), volume: Figure.duration(volumeMs),
            subject: hasRemoteRegions ? "Until all regions have read it" : "Until a client has read it",
            svg: bars.svg(pitch: min(72, max(48, 314 / Double(bars.rows.count)))),
            note: "One incompressible file of \(Figure.bytes(nfs.fileBytes)), written in \(report.map.primary) and read by one "
                + (hasRemoteRegions
                    ? "client in each region. NFS sends it to each remote client, and the volume once to each region." : "client there."))
    }

    private func availability() -> Picture {
        let title = "Availability"
        guard let chart = AvailabilityChart(report) else {
            let hasFault = report.faults?.mainRecords.contains { $0.fault == "primary-lost" } == true
            let reason =
                hasFault
                ? "the two kinds did not both have clients outside the primary region"
                : report.faults?.leftOut ?? "this run did not stop the primary region"
            return .missing("No availability chart: \(reason).")
        }
        func downtime(_ kind: String) -> String { chart.downtimeMs(kind) > 0 ? Figure.duration(chart.downtimeMs(kind)) : "0 s" }
        let stalls = ["nfs", "volume"].compactMap { chart.own($0).longestStall }
        return figure(
            "availability", title, nfs: downtime("nfs"), volume: downtime("volume"),
            subject: "Downtime in a \(Figure.duration(chart.faultMs)) region failure"
                + (stalls.count == 2 ? "; longest stall \(stalls[0]) vs \(stalls[1])" : ""), svg: chart.svg(),
            note: "Height is the share of clients outside \(chart.record.region) being served. Downtime is the worst client’s. "
                + "A stall is the time between two successes, even if no request failed.")
    }

    private func figure(_ id: String, _ title: String, nfs: String, volume: String, subject: String, svg: String, note: String) -> Picture {
        .figure(
            """
            <figure id="\(id)"><figcaption><b>\(title)</b>
            <span class="versus"><span class="nfs">\(nfs)</span> <span class="vs">vs</span> <span class="volume">\(volume)</span></span>
            <small>\(escape(subject))</small></figcaption>
            \(svg)
            <p class="note">\(escape(note))</p></figure>

            """)
    }
}
