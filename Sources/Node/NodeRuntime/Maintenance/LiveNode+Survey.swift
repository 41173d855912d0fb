package import APISchema
import Catalog
package import FileAPI
import Namespace
import NodeAPI
import NodeCore
package import Primitives

extension LiveNode {
    package func content(of filesystem: FilesystemID, maxAge: Duration?, within: Duration) async throws(FileFailure) -> ContentHealth {
        try await findings(of: filesystem, since: maxAge.map { clock.now - $0 }, within: within).health
    }

    package func unreachable(in filesystem: FilesystemID, at version: VersionID?, within: Duration) async throws(FileFailure)
        -> UnreachableReport
    {
        let found = try await findings(of: filesystem, since: nil, within: within)
        guard let state = await loop.read({ $0.namespace(of: filesystem) }) else { throw Self.noReplica(of: filesystem) }
        guard let tree = version == nil ? state.tree : version.flatMap({ state.history[$0]?.tree }) else {
            throw FileFailure(.notFound, operation: "list", object: "\(version ?? state.version)", cause: "that version is not kept")
        }
        guard !found.lacking.isEmpty else { return UnreachableReport() }
        // Off the node's loop: this walks the whole tree.
        return await Task.detached {
            var (report, files) = (UnreachableReport(), AffectedFiles(tree, chunks: found.lacking))
            var isDone = false
            while !isDone, report.files.count <= UnreachableReport.fileLimit {
                isDone = files.advance(limit: 1_024) { inode in report.files += tree.paths(of: inode).map { [UInt8(ascii: "/")] + $0 } }
            }
            report.isComplete = report.files.count <= UnreachableReport.fileLimit && found.lacking.count == found.health.unreachableChunks
            report.files = Array(report.files.sorted { $0.lexicographicallyPrecedes($1) }.prefix(UnreachableReport.fileLimit))
            if filesystem.kind == .volume { report.versions = state.versions(referringTo: found.lacking) }
            return report
        }.value
    }

    private func findings(of filesystem: FilesystemID, since: Instant?, within: Duration) async throws(FileFailure) -> ContentFindings {
        if let refusal = await refusalBelowFloor("survey") { throw refusal }
        let group = await loop.read { $0.applied(of: filesystem) > 0 ? $0.catalogRecord(filesystem)?.group : nil }
        guard let group else { throw Self.noReplica(of: filesystem) }
        // It references no chunk yet, and would pass for intact.
        if let refusal = await loop.read({ $0.refusalOfUnfinishedClone(filesystem) }) { throw refusal }
        let start = clock.now
        var polls = 0
        while clock.now < start + within, !Task.isCancelled {
            let (found, mark) = await loop.read { ($0.contentFindings(of: group), $0.corruptionMark) }
            if let found, found.began >= since ?? (found.corruptionMark == mark ? found.began : start) { return found }
            if polls == 0 { loop.post(.chunks(.survey(group))) }
            polls += 1
            try? await Task.sleep(for: .milliseconds(min(2 * polls, 100)))
        }
        throw FileFailure(
            .timedOut, operation: FileFailure.Step.survey.rawValue, object: filesystem.description, cause: "the survey is still running",
            hint: "try again")
    }

    private static func noReplica(of filesystem: FilesystemID) -> FileFailure {
        FileFailure(
            .unavailable, operation: "survey", object: filesystem.description, cause: "no replica of the \(filesystem.kind.noun) answers",
            hint: "see `atoll status`")
    }
}

extension [ContentHealth] {
    /// As for outages, file systems appear by id, and the number of series is bounded.
    var metrics: [NodeStatus.Metric] {
        prefix(100).flatMap { health -> [NodeStatus.Metric] in
            let labels = [("kind", health.filesystem.kind.word), ("filesystem", health.filesystem.description)]
            let state = NodeStatus.Metric(
                name: "atoll_content_at_risk", help: "1 for each file system led here with unreachable content or a single copy.",
                kind: .gauge, labels: labels + [("state", health.state.rawValue)], value: 1)
            let gaps = health.gaps.map { gap in
                NodeStatus.Metric(
                    name: "atoll_content_missing_bytes", help: "Content that a replicated region has on no reachable node.", kind: .gauge,
                    labels: labels + [("region", gap.region.name)], value: Double(gap.bytes))
            }
            return (health.state == .redundant ? [] : [state]) + gaps
        }
    }
}
