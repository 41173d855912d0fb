package import FileAPI
package import Primitives

/// `POST /v1/replicas/check`. A replica that differs halts, and appears in its own node's status.
package struct ReplicaCheckReport: Sendable, Hashable, JSONEncodable {
    /// The groups that this node leads whose replicas were not all compared, because some are down, halted or behind.
    package let unchecked: [GroupID]

    package init(unchecked: [GroupID]) { self.unchecked = unchecked }

    package func write(to writer: inout JSONWriter) {
        writer.object {
            $0.key("unchecked")
            $0.array { for group in unchecked { $0.value(group.rawValue) } }
        }
    }

    package init(json: JSON) throws(FileFailure) { unchecked = try json.array("unchecked").compactMap { $0.uint64.map { GroupID($0) } } }
}
