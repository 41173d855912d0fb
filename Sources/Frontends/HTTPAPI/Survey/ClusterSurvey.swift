internal import APIClient
internal import APISchema
internal import Catalog
internal import FileAPI
internal import NodeAPI
internal import Primitives

/// The whole cluster as one node sees it: its catalog, its gossip state, and the reports of the nodes that respond.
struct ClusterSurvey: Sendable {
    /// How long another node may take to report.
    static let timeout = Duration.milliseconds(1_500)

    struct Node: Sendable {
        var record: NodeRecord
        /// Nil if gossip has not heard of the node.
        var member: NodeStatus.Member?
        /// Nil if the node did not respond.
        var report: NodeReport?
        /// Not asked, because the request arrived over TLS and the node has no HTTPS listener.
        var isSkipped = false

        var gossip: String { member?.status ?? "unknown" }
        /// A busy node can miss the survey's timeout, so gossip's word counts too.
        var isUp: Bool { report != nil || gossip == "alive" }
    }

    let status: NodeStatus
    let catalog: CatalogState
    /// The nodes that are not removed, by id.
    let nodes: [Node]
    /// The file systems that the caller may see, newest first.
    let filesystems: [FilesystemRecord]
    /// Newest first. Only admins see elections and moves, which name file systems.
    let timeline: [TimelineEntry]
    private let upNodes: Set<NodeID>
    private let respondingNodes: Set<NodeID>
    private let outages: [GroupID: Outage]
    private let content: [FilesystemID: ContentHealth]
    private var replicas: [GroupID: [NodeID: GroupReport]] = [:]

    init(status: NodeStatus, catalog: CatalogState, reports: [NodeReport], skipped: Set<NodeID> = [], principal: Principal) {
        self.status = status
        self.catalog = catalog
        nodes = catalog.nodes.values.filter { $0.state != .removed }.map { record in
            Node(
                record: record, member: status.members.first { $0.id == record.id }, report: reports.first { $0.node == record.id },
                isSkipped: skipped.contains(record.id))
        }
        filesystems = catalog.filesystems(of: nil, in: nil).filter { principal.allows($0, write: false) }
        timeline = [TimelineEntry](merging: reports.map(\.timeline)).filter { principal.isAdmin || !$0.kind.isOfGroups }
        let stalled = status.partialFaults.filter { $0.kind == .stalledDisk }.map(\.node)
        upNodes = Set(nodes.filter { $0.isUp && !stalled.contains($0.record.name) }.map(\.record.id))
        respondingNodes = Set(reports.map(\.node))
        outages = Dictionary((status.outages + reports.flatMap(\.outages)).map { ($0.group, $0) }) { first, other in
            other.state == .lost ? other : first
        }
        content = Dictionary(reports.flatMap(\.content).map { ($0.filesystem, $0) }) { $0.state < $1.state ? $1 : $0 }
        for report in reports {
            for group in report.groups { replicas[group.id, default: [:]][report.node] = group }
        }
    }

    /// Takes at most `timeout`, and needs no majority. Nodes that gossip has declared dead are not queried.
    static func collect(_ service: any NodeService, _ peers: Peers, _ principal: Principal) async -> ClusterSurvey {
        let status = await service.status(with: .sizes)
        let reports = await withTaskGroup(of: NodeReport?.self) { group in
            for member in status.members where member.id != status.node && ["alive", "suspect"].contains(member.status) {
                group.addTask { await peers.call(member, within: timeout) { try await $0.statusWithSizes() } }
            }
            var reports = [NodeReport(status, process: 0)]
            for await case let report? in group { reports.append(report) }
            return reports
        }
        let skipped = Set(status.members.filter(peers.skips).map(\.id))
        return ClusterSurvey(status: status, catalog: await service.catalog(), reports: reports, skipped: skipped, principal: principal)
    }

    /// In the order in which their first nodes joined.
    var regions: [RegionID] {
        nodes.reduce(into: []) { if !$0.contains($1.record.region) { $0.append($1.record.region) } }
    }

    var partialFaults: [PartialFault] {
        Set(status.partialFaults + nodes.flatMap { $0.report?.partialFaults ?? [] }).sorted { $0.condition < $1.condition }
    }

    var catalogGroup: GroupSurvey { group(.catalog, voters: catalog.catalogPlan?.voters.map(\.node) ?? []) }

    func group(of filesystem: FilesystemRecord) -> GroupSurvey { group(filesystem.group, voters: filesystem.plan.voters.map(\.node)) }

    /// Why a group cannot commit: as this node sees it, unless another knows more. It may be out of date if the group has a leader.
    func outage(of group: GroupID) -> Outage? { outages[group] }

    /// Nil unless its leader has found that it lacks copies.
    func content(of filesystem: FilesystemID) -> ContentHealth? { content[filesystem] }

    func responded(_ node: NodeID) -> Bool { respondingNodes.contains(node) }

    /// The planned voters count only if no replica has reported the present ones.
    private func group(_ id: GroupID, voters planned: [NodeID]) -> GroupSurvey {
        let reports = replicas[id] ?? [:]
        let present = reports.values.filter { !$0.voters.isEmpty }.max { $0.appliedIndex < $1.appliedIndex }?.voters
        return GroupSurvey(voters: present ?? planned, replicas: reports, up: upNodes, responding: respondingNodes)
    }
}
