internal import APISchema
internal import Catalog
internal import FileAPI
internal import NodeAPI
internal import Primitives

/// Something that needs an operator's attention.
struct ClusterProblem: Sendable, JSONEncodable {
    /// A longer list ends with a count of the rest.
    private static let limit = 30

    var isCritical: Bool
    var message: String
    var hint: String
    var node: NodeID?
    var filesystem: FilesystemID?

    func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("severity", isCritical ? "critical" : "warning")
            $0.field("message", message)
            $0.field("hint", hint)
            $0.field("node", node?.rawValue)
            $0.field("filesystem", filesystem?.description)
        }
    }

    /// Critical problems come first.
    static func all(in survey: ClusterSurvey, faults: [RegionFault]) -> [ClusterProblem] {
        var found = ofCatalog(survey.catalogGroup, survey.outage(of: .catalog)).map { [$0] } ?? []
        found += survey.nodes.flatMap { [ofState($0), ofDisk($0)].compactMap { $0 } }
        found += survey.nodes.flatMap(ofCertificates)
        found += faults.compactMap(ofFault) + ofPartialFaults(survey)
        found += survey.filesystems.compactMap { ofFilesystem($0, survey.group(of: $0), survey.outage(of: $0.group)) }
        found += survey.filesystems.compactMap { record in survey.content(of: record.id).flatMap { ofContent($0, of: record) } }
        let versions = Set(survey.nodes.compactMap { $0.report?.version }).sorted()
        if versions.count > 1 {
            found.append(warning("Nodes run different versions: \(versions.joined(separator: ", ")).", "Finish the upgrade."))
        }
        found = found.filter(\.isCritical) + found.filter { !$0.isCritical }
        guard found.count > limit else { return found }
        return found.prefix(limit - 1) + [warning("\(found.count - limit + 1) more problems are not listed.", "")]
    }

    private static func critical(_ message: String, _ hint: String) -> ClusterProblem {
        ClusterProblem(isCritical: true, message: message, hint: hint)
    }

    private static func warning(_ message: String, _ hint: String) -> ClusterProblem {
        ClusterProblem(isCritical: false, message: message, hint: hint)
    }

    private static func ofCatalog(_ group: GroupSurvey, _ outage: Outage?) -> ClusterProblem? {
        switch group.health {
        case .unavailable:
            critical(
                "The catalog has no majority, so nothing can be created or deleted.",
                outage.map(explanation) ?? "Restart or reconnect the nodes that are down.")
        case .noLeader: warning("The catalog is waiting for an election.", "If this lasts more than seconds, run `atoll doctor`.")
        case .ok, .degraded, .unknown: nil
        }
    }

    private static func explanation(_ outage: Outage) -> String { "It is \(outage.condition); \(outage.advice)." }

    private static func ofState(_ node: ClusterSurvey.Node) -> ClusterProblem? {
        let name = node.record.name
        var problem: ClusterProblem?
        if node.report?.state == "halted" {
            problem = critical("Node \(name) has a halted replica.", "Run `atoll doctor` for the cause.")
        } else if node.gossip == "suspect" {
            problem = warning("Node \(name) is not responding to gossip.", "It is declared dead unless it responds within seconds.")
        } else if !node.isUp {
            problem = critical(
                "Node \(name) is \(node.gossip == "left" ? "stopped" : "down or cut off").", "Restart it, or check its network.")
        } else if node.report == nil, node.isSkipped {
            problem = warning("Node \(name) has no HTTPS listener, so its details are missing.", "Set `listen.https` on it.")
        } else if node.report == nil {
            problem = warning("Node \(name) did not report its status.", "Check its load, and that other nodes can reach its HTTP port.")
        }
        problem?.node = node.record.id
        return problem
    }

    private static func ofDisk(_ node: ClusterSurvey.Node) -> ClusterProblem? {
        guard node.isUp, let size = node.member?.diskBytes, let free = node.member?.freeBytes, free < size / 10 else { return nil }
        let isFull = free < size / 100
        return ClusterProblem(
            isCritical: isFull, message: "The disk of node \(node.record.name) is over \(isFull ? 99 : 90) % full.",
            hint: "Delete data or prune old versions, then run `atoll gc`.", node: node.record.id)
    }

    private static func ofCertificates(_ node: ClusterSurvey.Node) -> [ClusterProblem] {
        guard let expiry = node.report?.certificateExpiry else { return [] }
        return expiry.warnings(at: .now()).map {
            ClusterProblem(
                isCritical: $0.isExpired, message: "The \($0.subject) of node \(node.record.name) \($0.event).",
                hint: "Renew it \($0.remedy).", node: node.record.id)
        }
    }

    /// The links of one node share a line.
    private static func ofPartialFaults(_ survey: ClusterSurvey) -> [ClusterProblem] {
        let all = survey.partialFaults
        return survey.nodes.flatMap { node in
            PartialFault.Kind.allCases.compactMap { kind -> ClusterProblem? in
                let faults = all.filter { $0.kind == kind && $0.node == node.record.name }
                guard let first = faults.first else { return nil }
                let state = kind == .cutLink ? "cut" : "flapping"
                let more = faults.count > 1 ? "; \(faults.count - 1) more of its links \(faults.count == 2 ? "is" : "are") \(state)" : ""
                return ClusterProblem(
                    isCritical: faults.contains { $0.isCritical }, message: "Degraded: \(first.condition)\(more).",
                    hint: first.advice.prefix(1).uppercased() + first.advice.dropFirst() + ".", node: node.record.id)
            }
        }
    }

    /// A killed region shows as its nodes' problems.
    private static func ofFault(_ fault: RegionFault) -> ClusterProblem? {
        let regions = fault.regions.joined(separator: " and ")
        let effect: String
        switch fault.kind {
        case .isolate: effect = "cuts off \(regions)"
        case .partition: effect = "cuts the link between \(regions)"
        case .slow: effect = "slows the link between \(regions)"
        case .kill: return nil
        }
        return warning("An injected fault \(effect).", "Run `atoll fault heal`.")
    }

    private static func title(_ record: FilesystemRecord) -> String {
        "\(record.kind == .volume ? "Volume" : "Network file system") \(record.name ?? record.id.description)"
    }

    private static func ofContent(_ health: ContentHealth, of record: FilesystemRecord) -> ClusterProblem? {
        guard health.unreachableChunks > 0 else { return nil }
        let hint = health.advice.prefix(1).uppercased() + health.advice.dropFirst() + "."
        return ClusterProblem(isCritical: true, message: "\(title(record)) has \(health.condition).", hint: hint, filesystem: record.id)
    }

    private static func ofFilesystem(_ record: FilesystemRecord, _ group: GroupSurvey, _ outage: Outage?) -> ClusterProblem? {
        let name = title(record)
        var problem: ClusterProblem
        let cause = outage.map(explanation) ?? "It needs a majority of its voters."
        switch group.health {
        case _ where group.leader == nil && outage?.state == .lost:
            problem = critical("\(name) is \(outage?.condition ?? "lost").", "You can \(outage?.advice ?? "restore it").")
        case .unavailable where record.kind == .volume:
            problem = critical("\(name) has no majority, so it cannot commit.", "\(cause) Open mounts can still read their snapshots.")
        case .unavailable: problem = critical("\(name) is unavailable.", cause)
        case .noLeader: problem = warning("\(name) is waiting for an election.", "If this lasts more than seconds, run `atoll doctor`.")
        case .ok, .degraded, .unknown: return nil
        }
        problem.filesystem = record.id
        return problem
    }
}
