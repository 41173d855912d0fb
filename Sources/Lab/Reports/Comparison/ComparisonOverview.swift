internal import Foundation
import Primitives
internal import Workloads

/// The content that the terminal and `report.md` both lead with. Nothing here is escaped.
struct ComparisonOverview {
    let report: ComparisonReport

    static let matrixCaption = "Faster file system by client region: total time with empty caches, including the volume's commits"
    static let programCaption = "Wall time is the median run's, with the volume's commit. Waiting, bytes and cost are between regions."
    static let stagedLegend = "†: staged only; the volume's time excludes the commit that makes the change durable and visible."

    /// A report of only the user's command has no verdict on workloads.
    var headline: String? { report.program != nil && report.workloads.isEmpty ? nil : report.verdict.headline }

    /// `volume 12×`, `NFS 1.5×`, `even` or `unclear`.
    static func winner(_ pass: Verdict.Pass) -> String {
        pass.faster == .even ? pass.tie : "\(pass.faster == .nfs ? "NFS" : "volume") \(Figure.factor(pass.factor))×"
    }

    /// A cell of a matrix, optionally with both times: `volume 12× (1.20 s / 100 ms)`.
    static func cell(_ pass: Verdict.Pass?, withTimes: Bool) -> String {
        guard let pass else { return "–" }
        return winner(pass) + (withTimes ? " (\(Figure.duration(pass.nfsMs)) / \(Figure.duration(pass.volumeMs)))" : "")
    }

    private func label(_ region: ComparisonReport.MapSummary.Region) -> String {
        "\(region.id) (\(region.id == report.map.primary ? "primary" : Figure.duration(region.rttMs) + " RTT"))"
    }

    /// Workloads by regions; nil if no workload was measured on both kinds.
    func matrix(withTimes: Bool) -> TextTable? {
        let passes = report.verdict.workloadPasses.filter { $0.cache == "cold" }
        guard !passes.isEmpty else { return nil }
        let regions = report.regionsByDistance.filter { region in passes.contains { $0.region == region.id } }
        var table = TextTable([("workload", .left)] + regions.map { (label($0), .left) })
        for workload in report.workloads {
            let own = passes.filter { $0.workload == workload.name }
            table.add(
                row: [workload.name] + regions.map { region in Self.cell(own.first { $0.region == region.id }, withTimes: withTimes) })
        }
        return table
    }

    /// The user's command as a shell would take it, with its input directory.
    var programCommand: String? {
        guard let program = report.program else { return nil }
        return "Command\(program.input.map { " (input \($0))" } ?? ""): \(program.commandLine)"
    }

    /// The regions in which the user's command ran, by distance.
    var programRegions: [ComparisonReport.MapSummary.Region] {
        report.regionsByDistance.filter { region in report.program?.runs.contains { $0.region == region.id } ?? false }
    }

    func programTable(_ regions: [ComparisonReport.MapSummary.Region]) -> TextTable {
        var table = TextTable("client region", "mount", ">wall time", ">spread", ">waiting", ">bytes", ">cost", "result")
        for region in regions {
            let pass = report.programPass(in: region.id)
            for kind in ["nfs", "volume"] {
                guard let run = report.program?.run(kind, region.id) else { continue }
                var result = run.exitCode == 0 ? "" : "FAILED (exit code \(run.exitCode))"
                if let pass, pass.faster == .even { result = "no clear difference" }
                if let pass, pass.faster.rawValue == kind { result = "\(Figure.factor(pass.factor))× faster" }
                table.add(row: [
                    label(region), kind == "nfs" ? "NFS" : "volume", Figure.duration(run.wallMs), run.spreadText,
                    Figure.duration(run.waitMs),
                    Figure.bytes(run.wanBytes), Figure.dollars(run.costUsd), result,
                ])
            }
        }
        return table
    }

    var replicationCaption: String {
        "Cost of a new \(Figure.bytes(report.mainReplication?.nfs.fileBytes ?? 0)) file in \(report.map.primary): bytes stored, "
            + "bytes sent between regions, and time until a client has read it"
    }

    func replicationTable(_ regions: [ComparisonReport.MapSummary.Region]) -> TextTable? {
        guard let (nfs, volume) = report.mainReplication else { return nil }
        var table = TextTable([("kind", .left), ("stored", .right), ("sent", .right)] + regions.map { ("in \($0.id)", .right) })
        for row in [nfs, volume] {
            let bytes = [row.storedBytes, row.wanBytes].map { $0.map(Figure.bytes) ?? "unknown" }
            table.add(row: [HTMLReport.name(row.kind)] + bytes + regions.map { Figure.duration(row.readableMs(in: $0.id)) })
        }
        return table
    }

    /// What the loss of the primary region did, or that it was not tested.
    var primaryLoss: String {
        guard let faults = report.faults, let sentence = faults.verdictSentence else {
            if report.faults?.leftOut == FaultsSection.interruption, let stopped = report.faults?.leftOutSentence { return stopped }
            return "Loss of the primary region was not tested\(report.faults?.leftOut.map { ": \($0)" } ?? "")."
        }
        let proofs = faults.mainProofs
        guard !proofs.isEmpty, proofs.allSatisfy(\.missing.isEmpty) else { return sentence }
        return sentence + " No acknowledged write was lost."
    }

    /// Reasons to distrust the results, the most serious first.
    var warnings: [String] {
        var out = (report.faults?.mainProofs ?? []).filter { !$0.missing.isEmpty }.map { FaultsSection.sentence($0) }
        // A refused `try-commit` is the contention being measured, and failures under faults have their own section.
        let failed = report.mainRows.filter { $0.errors > 0 && $0.workload != FaultProbe.workload && $0.operation != "try-commit" }
        if let first = failed.first {
            let count = failed.reduce(0) { $0 + $1.errors }
            out.append(
                "\(count) \(count == 1 ? "operation" : "operations") failed, such as \(first.operation) in \(first.workload). "
                    + "Times exclude failed operations.")
        }
        if let faults = report.faults, let reason = faults.leftOut, faults.verdictSentence != nil {
            out.append("Fault injection was incomplete: \(reason).")
        }
        for phrase in Self.incomplete { out += report.notes.filter { $0.contains(phrase) && !out.contains($0) } }
        return out
    }

    /// Phrases by which a note reports a run or an input that is incomplete, the most serious first.
    private static let incomplete = [
        "links were changed", "interrupted", "ended early", "sweep ended", "was not simulated", "cut short", "time was up", "cut to",
        "At the sweep’s point", "background traffic may distort", "locks are left out", "too few samples",
    ]
}

extension ComparisonReport {
    /// Reasons to distrust the results, except for small samples, which are the same at every point of a sweep.
    package var seriousWarnings: [String] { ComparisonOverview(report: self).warnings.filter { !$0.contains("too few samples") } }

    /// The lines of the command that repeats the run. They are not wrapped, so that they can be pasted into a shell.
    var commandLines: [String] { command.split(separator: "\n", omittingEmptySubsequences: false).map { PlainText.line(String($0)) } }
}
