import APIClient
package import APISchema
import Console
package import FileAPI
import LocalCluster
import Primitives

/// The output of `atoll node list`.
package enum NodeListing {
    package static func show(_ nodes: [CatalogNodeReport], members: [MemberReport], faults: [PartialFault], json: Bool) {
        func status(_ node: CatalogNodeReport) -> String { members.first { $0.id == node.id }?.status ?? "-" }
        if json {
            Show.json { writer in
                writer.object { writer in
                    writer.key("nodes")
                    writer.array { writer in
                        for node in nodes {
                            writer.object {
                                node.writeFields(to: &$0)
                                // Null where the node that was asked has not heard of it.
                                $0.field("seen", members.first { $0.id == node.id }?.status)
                            }
                        }
                    }
                }
            }
            return
        }
        var table = Table(">Id", "Node", "Region", "State", "Seen", ">Weight", ">Votes", ">Replicas", "HTTP", "Still holds")
        for node in nodes {
            table.add(
                "\(node.id.rawValue)", node.name, node.region.name + (node.zone.map { "/\($0)" } ?? ""), node.state, status(node),
                "\(node.weight)", "\(node.votes)",
                "\(node.replicas)", APIAddress.choose(from: node.endpoints, like: "") ?? "-", node.holds ?? "-")
        }
        table.show()
        StatusDisplay.warn(of: faults)
    }
}
