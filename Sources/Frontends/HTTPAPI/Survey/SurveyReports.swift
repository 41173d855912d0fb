internal import APISchema
internal import Catalog
internal import FileAPI
internal import NodeAPI
internal import Primitives

/// The body of `GET /v1/cluster`.
struct ClusterReport: JSONEncodable {
    let survey: ClusterSurvey
    let places: [String: RegionPlace]
    /// Nil unless this is a local cluster.
    let faults: [RegionFault]?

    func write(to writer: inout JSONWriter) {
        let groups = survey.filesystems.map(survey.group)
        writer.object { writer in
            writer.field("cluster", survey.status.clusterName)
            writer.field("version", survey.status.version)
            writer.field("node", survey.status.node.rawValue)
            writer.field("catalog_index", survey.catalog.appliedIndex)
            writer.objects("regions", survey.regions) { region, writer in
                writer.field("name", region.name)
                writer.field("title", places[region.name]?.title)
                writer.field("latitude", places[region.name]?.latitude)
                writer.field("longitude", places[region.name]?.longitude)
            }
            writer.field("pairs", survey.status.regions.map(RegionPairReport.init))
            writer.objects("nodes", survey.nodes) { node, writer in
                write(node, leads: groups.count { $0.leader == node.record.id }, to: &writer)
            }
            writer.key("catalog")
            writer.object { writer in
                let catalog = survey.catalogGroup
                writer.field("health", catalog.health.rawValue)
                writer.field("leader", catalog.leader?.rawValue)
                writer.key("voters")
                writer.array { for voter in catalog.voters { $0.value(voter.rawValue) } }
            }
            writer.key("storage")
            writer.object {
                $0.field("volumes", survey.filesystems.count { $0.kind == .volume })
                $0.field("nfs", survey.filesystems.count { $0.kind == .nfs })
                $0.field("bytes", groups.reduce(UInt64(0)) { $0 &+ ($1.newest?.bytes ?? 0) })
            }
            writer.field("problems", ClusterProblem.all(in: survey, faults: faults ?? []))
            writer.field("partial_faults", survey.partialFaults)
            writer.field("timeline", survey.timeline)
            guard let faults else { return writer.field("faults", JSON.null) }
            writer.objects("faults", faults) { fault, writer in
                writer.field("kind", fault.kind.rawValue)
                writer.field("regions", strings: fault.regions)
                writer.field("rtt_ms", fault.roundTripMilliseconds)
            }
        }
    }

    private func write(_ node: ClusterSurvey.Node, leads: Int, to writer: inout JSONWriter) {
        writer.field("id", node.record.id.rawValue)
        writer.field("name", node.record.name)
        writer.field("region", node.record.region.name)
        writer.field("gossip", node.gossip)
        writer.field("reachable", node.report != nil)
        writer.field("state", node.report?.state)
        writer.field("membership", survey.catalog.isDrained(node.record.id) ? "drained" : node.record.state.word)
        writer.field("version", node.report?.version)
        writer.field("rtt_ms", node.member?.roundTrip?.inMilliseconds)
        writer.field("disk_bytes", node.member?.diskBytes)
        writer.field("free_bytes", node.member?.freeBytes)
        writer.field("http", node.member?.endpoint("http"))
        writer.field("https", node.member?.endpoint("https"))
        writer.field("leads", leads)
    }
}

/// The body of `GET /v1/usage`.
struct UsageReport: JSONEncodable {
    let survey: ClusterSurvey
    let filesystems: [FilesystemRecord]

    func write(to writer: inout JSONWriter) {
        writer.object { $0.objects("filesystems", filesystems, write) }
    }

    private func write(_ record: FilesystemRecord, to writer: inout JSONWriter) {
        let group = survey.group(of: record)
        writer.field("id", record.id.description)
        writer.field("bytes", group.newest?.bytes)
        writer.field("files", group.newest?.files)
        writer.field("health", group.health.rawValue)
        if group.leader == nil, let outage = survey.outage(of: record.group) { writer.field("outage", outage) }
        if let content = survey.content(of: record.id) { writer.field("content", content) }
        writer.field("leader", group.leader?.rawValue)
        writer.key("voters")
        writer.array { for voter in group.voters { $0.value(voter.rawValue) } }
        writer.field("version", group.newest?.version.rawValue)
        writer.objects("replicas", record.plan.replicas) { replica, writer in
            writer.field("node", replica.node.rawValue)
            writer.field("region", replica.region.name)
            writer.field("voter", group.voters.contains(replica.node))
            writer.field("reachable", survey.responded(replica.node))
            writer.field("version", group.replicas[replica.node]?.version.rawValue)
        }
    }
}

extension JSONWriter {
    /// An array with one object for each item.
    fileprivate mutating func objects<Item>(_ name: String, _ items: [Item], _ fields: (Item, inout JSONWriter) -> Void) {
        key(name)
        array { writer in for item in items { writer.object { fields(item, &$0) } } }
    }
}
