import APIClient
import APISchema
import Console
import FileAPI
import Foundation
import LocalCluster
import Primitives
import Workloads

/// What is known of a cluster's health, from its nodes and, where it is a local one, from its directory.
struct ClusterExamination {
    let cluster: ClusterNodes

    func findings() async -> [Finding] {
        let asked = await cluster.poll { client in try await client.status() }
        let certificates = CertificateExamination(cluster: cluster).findings(asked)
        if asked.answers.isEmpty, !asked.refused.isEmpty {
            let advice: String =
                cluster.local.map { "check that \($0.directory.tokenFile) belongs to this cluster" }
                ?? "pass a valid token with ATOLL_TOKEN, ATOLL_TOKEN_FILE or --token-file"
            return faults + [Finding(.wrong, "token", "the nodes reject the token; \(advice)")] + certificates
        }
        let reports = asked.answers
        let comparison = await ReplicaComparison(cluster, nodes: reports.map { $0.node })
        let rows: [StatusRows.Row]
        if let local = cluster.local {
            rows = await StatusRows.collect(local.file, local.directory)
        } else {
            rows = await StatusRows.collect(cluster)
        }
        let history = await HistoryExamination(cluster: cluster, nodes: reports.map { $0.node }).findings()
        let groups = await GroupExamination(cluster: cluster, rows: rows, uncompared: comparison.finding(rows)).findings()
        let slowStart: [Finding] = await slowStartFindings()
        return faults + states(rows) + (await members(rows)) + groups + versions(reports.map { ($0.node.name, $0.answer.version) })
            + certificates + history
            + (await links(isWhole: reports.count == cluster.nodes.count)) + slowStart
    }

    /// Only round trips between regions are long enough for a restart of slow start to matter.
    private func slowStartFindings() async -> [Finding] {
        guard Set(cluster.nodes.map(\.region)).count > 1 else { return [] }
        let affected = await NodeMetrics.collect(cluster).filter { $0.value("atoll_tcp_restarts_slow_start") == 1 }
        let cause = "after a pause, transfers to other regions take several extra round trips, because TCP restarts slow start"
        let remedy = "set the sysctl net.ipv4.tcp_slow_start_after_idle to 0"
        let grade: Finding.Grade = cluster.local == nil ? .doubtful : .note
        let place: String = cluster.local == nil ? "on its host, or in its pod or container" : "in its region's network namespace"
        return affected.map { Finding(grade, "TCP of \($0.node.name)", "\(cause); \(remedy) \(place)") }
    }

    /// Links that somebody has broken with `atoll fault`.
    private var faults: [Finding] {
        (cluster.local.flatMap { try? LinkFaults.read($0.directory) } ?? []).map {
            Finding(.doubtful, "fault", "injected fault: \($0.words); clear it with `atoll fault heal`")
        }
    }

    /// Nodes that run, and that others can not hear.
    private func members(_ rows: [StatusRows.Row]) async -> [Finding] {
        let running = Set(rows.filter { $0.state == "ready" }.map(\.node.id))
        var blamed: [UInt64: [String]] = [:]
        let views = await cluster.ask { client in try await client.members() }
        // Probes across a cut link raise brief suspicions. The link has a finding of its own.
        let harmless = rows.contains { $0.partialFaults.contains { $0.relay != nil } } ? ["alive", "suspect"] : ["alive"]
        for view in views {
            for member in view.answer where !harmless.contains(member.status) && running.contains(member.id.rawValue) {
                blamed[member.id.rawValue, default: []].append(view.node.name)
            }
        }
        return cluster.nodes.compactMap { node in
            blamed[node.id].map {
                Finding(.wrong, "node \(node.name)", "running, but not seen as alive by \($0.joined(separator: ", ")); see `atoll members`")
            }
        }
    }

    private func states(_ rows: [StatusRows.Row]) -> [Finding] {
        let others = rows.filter { $0.state != "ready" }
        guard !others.isEmpty else { return [Finding(.good, "nodes", "\(rows.count)/\(rows.count) nodes are ready")] }
        return others.map { row in
            let what = "node \(row.node.name)"
            let log = cluster.local.map { "see \($0.directory.log(row.node.name))" } ?? "see the journal on its host"
            return switch row.state {
            case "stopped": Finding(.wrong, what, "not running; start it with `atoll up`, and \(log)")
            case "loading": Finding(.doubtful, what, "loading its large replicas; do not restart another node yet")
            case "waiting": Finding(.wrong, what, "runs no file system: \(row.pendingUpgrade ?? "")")
            case "paused": Finding(.wrong, what, "paused by a signal (pid \(row.pid ?? 0)); resume it with `atoll fault heal`")
            // Its address may be one that only its own network knows.
            case "no answer, seen alive": Finding(.doubtful, what, "alive, but unreachable from this host")
            default: Finding(.wrong, what, "not ready (\(row.state)); \(log)")
            }
        }
    }

    private func versions(_ seen: [(node: String, version: String)]) -> [Finding] {
        let distinct = Set(seen.map(\.version) + [Release.number])
        guard distinct.count > 1 else { return [] }
        return [
            Finding(.doubtful, "versions", "this program and the nodes run mixed versions: \(distinct.sorted().joined(separator: ", "))")
        ]
    }

    /// The links must be as the map says: within 2 ms or 3 %.
    private func links(isWhole: Bool) async -> [Finding] {
        guard let local = cluster.local, local.file.map != "none", LocalFiles.exists(local.directory.map),
            let map = try? RegionMapFile.read(local.directory.map)
        else { return [] }
        guard isWhole, let measured = try? await RegionMeasurements.collect(cluster, for: "doctor", patience: .seconds(5)) else {
            return [Finding(.note, "links", "not checked against the region map: some nodes are unreachable")]
        }
        var out: [Finding] = []
        for pair in measured.pairs {
            guard let wanted = map.roundTrip(RegionID(pair.from), RegionID(pair.to))?.inMilliseconds else { continue }
            guard let median = pair.medianMilliseconds else {
                out.append(Finding(.doubtful, "link \(pair.from) – \(pair.to)", "round-trip time not measured yet"))
                continue
            }
            guard abs(median - wanted) > max(2, wanted * 0.03) else { continue }
            out.append(
                Finding(
                    .doubtful, "link \(pair.from) – \(pair.to)",
                    "round-trip time is \(Show.milliseconds(median)) ms, expected \(Show.milliseconds(wanted)) ms; "
                        + "check for injected faults or high load"))
        }
        return out.isEmpty ? [Finding(.good, "links", "\(measured.pairs.count)/\(measured.pairs.count) links match the region map")] : out
    }
}
