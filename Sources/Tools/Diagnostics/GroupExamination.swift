import APIClient
import APISchema
import FileAPI
import LocalCluster
import Primitives

/// Checks that every Raft group can commit, and that replicas at the same log index agree.
struct GroupExamination {
    private typealias Replica = (node: ClusterFile.Node, report: GroupReport)

    let cluster: ClusterNodes
    let rows: [StatusRows.Row]
    /// Set if the nodes could not compare all replicas.
    var uncompared: Finding?

    func findings() async -> [Finding] {
        var replicas: [GroupID: [Replica]] = [:]
        for row in rows { for report in row.groups { replicas[report.id, default: []].append((row.node, report)) } }
        let outages = ClusterOutages.merged(rows)
        let unavailable = Set(outages.map(\.group))
        var out = HaltedReplicas.findings(rows) + outages.map { Finding(.wrong, $0.subject, "\($0.condition); \($0.advice)") }
        out += ClusterOutages.describePartialFaults(rows).map { fault, text in
            Finding(fault.isCritical ? .wrong : .doubtful, fault.kind == .wrongClock ? "clock" : fault.peer == nil ? "disk" : "link", text)
        }
        guard !replicas.isEmpty else { return out + [Finding(.wrong, "groups", "cannot check Raft groups: no node reports any")] }

        let reporting = rows.filter { !$0.groups.isEmpty }.map(\.node)
        let lists = await cluster.ask(Array(reporting.prefix(3)), within: .seconds(6)) { client in try await client.filesystems() }
        let filesystems = Dictionary(lists.flatMap { $0.answer }.map { ($0.group, $0) }) { first, _ in first }
        if lists.isEmpty { out.append(Finding(.doubtful, "groups", "not all checked: no node returned the list of file systems")) }
        for group in Set(replicas.keys).union(filesystems.keys).sorted(by: { $0.rawValue < $1.rawValue }) {
            let members = replicas[group] ?? []
            let what =
                filesystems[group].map { "\($0.id.kind.noun) '\($0.label)'" } ?? members.first?.report.filesystem.map {
                    "file system \($0)"
                }
                ?? (group.rawValue == 0 ? "the catalog" : "group \(group.rawValue)")
            if !unavailable.contains(group), let finding = Self.leadership(what, members) { out.append(finding) }
            out += Self.agreement(what, members.filter { $0.report.halted == nil })
        }
        if out.isEmpty {
            let agreement = uncompared == nil ? "; replicas agree" : ""
            out = [Finding(.good, "groups", "\(replicas.count)/\(replicas.count) Raft groups have a leader\(agreement)")]
        }
        if let uncompared { out.append(uncompared) }
        let available = filesystems.values.filter { !unavailable.contains($0.group) }.sorted { $0.group < $1.group }
        if !lists.isEmpty, replicas.keys.contains(where: { $0.rawValue != 0 && filesystems[$0] == nil }) {
            out.append(
                Finding(.note, "content", "not checked for file systems that are deleted or in the trash, or that this token cannot read"))
        }
        let regions = await cluster.ask(Array(reporting.prefix(1)), within: .seconds(6)) { client in try await client.nodes() }
        if let nodes = regions.first?.answer {
            out += available.compactMap { Self.storage(of: $0, among: nodes) }
            let pairs = available.filter { $0.id.kind == .nfs && replicas[$0.group]?.allSatisfy { $0.report.voters.count == 2 } == true }
            out += Self.twoVoters(pairs, among: nodes)
        }
        return await out + ContentExamination(cluster: cluster, rows: rows).findings(for: available)
    }

    /// The majority of two voters is both. A region with a third node gives it a vote without the operator's help.
    private static func twoVoters(_ filesystems: [FilesystemReport], among nodes: [CatalogNodeReport]) -> [Finding] {
        Dictionary(grouping: filesystems) { $0.region.name }.sorted { $0.key < $1.key }.compactMap { region, affected in
            guard nodes.count(where: { $0.region.name == region && $0.state == "active" }) == 2 else { return nil }
            let names = affected.prefix(10).map { "'\($0.label)'" }.joined(separator: ", ")
            let rest = affected.count > 10 ? " and \(affected.count - 10) more" : ""
            return Finding(
                .doubtful, "region \(region)",
                "its network file systems have two voters, so the loss of either node stops them: \(names)\(rest); "
                    + "add a third node to \(region)")
        }
    }

    /// A recovery can rebuild a volume in an on-demand region, after its replicated regions were removed.
    private static func storage(of volume: FilesystemReport, among nodes: [CatalogNodeReport]) -> Finding? {
        let (stored, onDemand) = (volume.settings.replicateTo, volume.settings.onDemand)
        let regions = nodes.filter { $0.state != "removed" }.map(\.region.name)
        guard !regions.contains(where: { stored.isEmpty ? !onDemand.contains($0) : stored.contains($0) }) else { return nil }
        let advice = "run `atoll volume regions \(volume.id) --replicate-to REGION`"
        return Finding(.wrong, "volume '\(volume.label)'", "cannot commit: none of its replicated regions has a node; \(advice)")
    }

    /// For a group of which no node reports an outage. Gossip takes seconds to notice a failure.
    private static func leadership(_ what: String, _ members: [Replica]) -> Finding? {
        guard !members.isEmpty else { return Finding(.doubtful, what, "not checked: none of its replicas answered") }
        let voters = Set(members.flatMap { $0.report.voters.map(\.rawValue) })
        let heard = members.count { voters.contains($0.node.id) }
        if heard * 2 <= voters.count {
            return Finding(.wrong, what, "no majority: \(heard)/\(voters.count) voters are reachable; start the missing nodes")
        }
        guard members.allSatisfy({ $0.report.leader == nil }) else { return nil }
        return Finding(.wrong, what, "waiting for an election; if this lasts, check the nodes' logs")
    }

    private static func agreement(_ what: String, _ members: [Replica]) -> [Finding] {
        var out: [Finding] = []
        let digests = Dictionary(grouping: members) { $0.report.appliedIndex }.mapValues { Set($0.compactMap { $0.report.digest?.hex }) }
        for (index, found) in digests.sorted(by: { $0.key < $1.key }) where found.count > 1 {
            let advice = "stop writes, keep all data directories and run `atoll check log` on each"
            out.append(Finding(.wrong, what, "replicas diverge at entry \(index); \(advice)"))
        }
        let last = members.map(\.report.appliedIndex).max() ?? 0
        for member in members where member.report.appliedIndex + 1_000 < last {
            out.append(Finding(.doubtful, what, "\(member.node.name) is \(last - member.report.appliedIndex) log entries behind"))
        }
        return out
    }
}
